/** Runs `--malicious` as a user would, with a small fleet of real processes. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { type AttackOutcome } from '../src/attack/report';

const script = findShippedProgram('demo');
const runDemo = (...args: string[]) => promisify(execFile)(process.execPath, [script, ...args]);
const directory = mkdtempSync(join(tmpdir(), 'secagg-attack-spec-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('with two malicious routers', () => {
  const attackers = ['malicious-0', 'malicious-1'];
  let output: string;
  let result: Record<'without_proofs' | 'with_proofs', AttackOutcome>;
  const readRate = ({ signal }: AttackOutcome): number => signal.reward_signals['good:chat'].success_rate;

  beforeAll(async () => {
    // The success rate is 0.9 for the model `good`, and 0.6 for the model `poor`.
    const rows = Array.from({ length: 3000 }, (_, i) =>
      i < 1500 ? `good,chat,${i % 10 < 9},1` : `poor,chat,${i % 10 < 6},1`,
    );
    const [input, out] = [join(directory, 'rows.csv'), join(directory, 'result.json')];
    writeFileSync(input, ['model,task,success,latency_s', ...rows].join('\n'));
    const fleet = '--malicious 2 --routers 3 --committee 3 --min-participants 2 --epsilon 4'.split(' ');
    ({ stdout: output } = await runDemo(...fleet, '--input', input, '--out', out));
    result = JSON.parse(readFileSync(out, 'utf8')) as typeof result;
  }, 600_000);

  it('publishes a distorted result without proofs', () => {
    expect(result.without_proofs).toMatchObject({ included: attackers, named: [], problems: [] });
    expect(readRate(result.without_proofs)).toBeLessThan(0.55);
  });

  it('excludes, names and quarantines both routers with proofs', () => {
    expect(result.with_proofs).toMatchObject({ included: [], named: attackers, quarantined: attackers, problems: [] });
    expect(readRate(result.with_proofs)).toBeCloseTo(0.9, 1);
  });

  it('prints both results next to the true value', () => {
    expect(output).toMatch(/^good:chat +90\.0% +\d{1,2}\.\d% +[89]\d\.\d%$/m);
    expect(output).toMatch(/^attackers named by evidence +0 of 2 +2 of 2$/m);
  });
});

it('rejects an input with more pairs than proofs support', async () => {
  const input = join(directory, 'wide.csv');
  const rows = Array.from({ length: 513 }, (_, i) => `m${i},general,true,1`);
  writeFileSync(input, ['model,task,success,latency_s', ...rows].join('\n'));
  await expect(runDemo('--malicious', '1', '--input', input)).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining('--malicious needs proofs, which support up to 512') as string,
  });
});

it.each(['--drop=1', '--keep', '--unsafe-no-noise'])('rejects --malicious with %s', async (option) => {
  await expect(runDemo('--malicious', '1', option)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--malicious cannot be used with') as string,
  });
});
