/** Tests the measure `speed` in a fleet's policy, without a running coordinator. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describeGuarantee, summariseGuarantee } from '@secagg/protocol/internal/policy/describe-guarantee';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { readGuaranteeSettings } from '../src/joining/privacy-consent';
import { json, secagg } from './support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-speed-'));
afterAll(() => rmSync(root, { recursive: true }));

const INIT = 'fleet init acme --models m --coordinator https://coordinator.example --cluster eu --nodes a,b,c,d,e,f';
const toArguments = (name: string, command: string): string[] => [
  ...command.split(' '),
  '--json',
  '--dir',
  join(root, name),
];

it.each([
  ['--owners one', true],
  ['--owners several', true],
  ['--owners several --verified-inputs off --min-routers-per-pair 1', true],
  ['--owners several --input signals', false],
  ['--owners one --measures success,cost', false],
  ['--input requests', true],
])('a new fleet with %s has speed: %s', async (options, expected) => {
  const name = options.replaceAll(' ', '');
  await json(...toArguments(name, `${INIT} ${options}`));
  const { layout } = new FleetDirectory(join(root, name)).policy().clusters[0];
  expect(layout?.measures.includes('speed')).toBe(expected);
});

describe('an existing fleet without speed', () => {
  const run = (command: string) => json(...toArguments('existing', command));
  const readPolicy = () => new FleetDirectory(join(root, 'existing')).policy();
  const readStatements = (): string[] =>
    [describeGuarantee, summariseGuarantee].map((describeTerms) =>
      describeTerms({ policy: readPolicy() } as never, readPolicy().clusters[0], readGuaranteeSettings({})).join(' '),
    );

  it('has version 1 of the layout', async () => {
    await run(`${INIT} --owners one --measures success,latency`);
    expect(readPolicy().clusters[0].layout?.version).toBeUndefined();
    for (const statement of readStatements()) expect(statement).not.toContain('output tokens');
  });

  it('adds it with --measures, and states the consequences', async () => {
    const { warnings } = await run('fleet policy --cluster eu --measures speed,success,latency');
    expect(readPolicy().clusters[0].layout).toMatchObject({ version: 2, measures: ['success', 'latency', 'speed'] });
    expect(readPolicy().protocol_versions).toContain(5);
    for (const text of ['lengths of answers', 'cannot be pooled'])
      expect(warnings).toContainEqual(expect.stringContaining(text));
    for (const statement of readStatements()) expect(statement).toContain('output tokens per second');
  });

  it('loses speed and the version if it switches to signals', async () => {
    await run('fleet policy --cluster eu --input signals');
    const { version, measures } = readPolicy().clusters[0].layout ?? {};
    expect([version, measures]).toEqual([undefined, ['success', 'latency']]);
  });
});

it.each([' --owners one --input signals'])('rejects speed with the options "%s"', async (options) => {
  const { status, err } = await secagg(
    ...toArguments('rejected', `${INIT} --measures success,speed --dry-run${options}`),
  );
  expect([status, err]).toEqual([2, expect.stringContaining('speed requires --input requests')]);
});
