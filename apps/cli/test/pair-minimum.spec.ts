/** Tests the option `--min-routers-per-pair` without a running coordinator. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FleetDirectory } from '../src/authority/directory/fleet-directory';
import { json, secagg } from './support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-minimum-'));
afterAll(() => rmSync(root, { recursive: true }));

const INIT = 'fleet init acme --models m --coordinator http://127.0.0.1:1 --cluster eu --nodes a,b,c,d,e,f';
const toArguments = (name: string, command: string): string[] => [...command.split(' '), '--dir', join(root, name)];
const readCluster = (name: string) => new FleetDirectory(join(root, name)).policy().clusters[0];

it('signs no minimum unless the option is given', async () => {
  await json(...toArguments('plain', `${INIT} --owners several --json`));
  const { layout } = readCluster('plain');
  expect([layout?.version, layout?.pairs?.minimum]).toEqual([undefined, undefined]);
});

describe('a fleet with a minimum of three', () => {
  const run = (command: string) => json(...toArguments('three', `${command} --json`));
  const readMinimum = () => readCluster('three').layout?.pairs?.minimum;

  it('signs the minimum, and states the traffic that a pair needs', async () => {
    const { minimum } = await run(`${INIT} --owners several --min-routers-per-pair 3`);
    expect(minimum).toMatch(/more than about 1076 requests in a round, of which each router supplies at most 403/);
    expect(readMinimum()).toEqual({ routers: 3, requests: 403 });
    expect(new FleetDirectory(join(root, 'three')).policy().protocol_versions).toContain(5);
  });

  it('agrees with privacy plan', async () => {
    const options = '--epsilon 0.5 --input requests --routers 6 --min-routers-per-pair 3 --json';
    const plan = await json('privacy', 'plan', ...options.split(' '));
    expect(plan).toMatchObject({ closed_below_requests: 1076, counted_requests_per_router: 403 });
  });

  it('retains the minimum, and adapts it to more noise', async () => {
    await run('fleet policy --cluster eu --epsilon 0.25');
    expect(readMinimum()).toEqual({ routers: 3, requests: expect.closeTo(770, -2) });
  });

  it('requires an explicit 1 to turn the minimum off', async () => {
    const { err } = await secagg(...toArguments('three', 'fleet policy --cluster eu --verified-inputs off'));
    expect(err).toContain('--min-routers-per-pair 1');
    const { changes } = await run('fleet policy --cluster eu --min-routers-per-pair 1');
    expect([readMinimum(), changes]).toEqual([undefined, [expect.stringMatching(/^routers per pair: no minimum/)]]);
  });
});

it.each([
  ['--min-routers-per-pair 3', 'requires --owners'],
  ['--owners several --min-routers-per-pair 7', 'the cluster has only 6 routers'],
  ['--owners several --min-routers-per-pair 3 --requests-per-pair 100', 'the limit per pair is 100'],
  ['--owners several --min-routers-per-pair 3 --verified-inputs off', 'requires proofs'],
])('rejects %s', async (options, message) => {
  const { status, err } = await secagg(...toArguments('rejected', `${INIT} ${options} --dry-run`));
  expect([status, err]).toEqual([2, expect.stringContaining(message)]);
});

it('warns if one dishonest router can open a lone pair', async () => {
  const { warnings } = await json(
    ...toArguments('two', `${INIT} --owners several --min-routers-per-pair 2 --dry-run --json`),
  );
  expect(warnings).toContainEqual(expect.stringContaining('1 dishonest router can open the pair of a single router'));
});

it.each([1, 3])('revokes a router despite an unreadable plan, with a minimum of %i', async (routers) => {
  const name = `unreadable-${routers}`;
  const option = routers > 1 ? ` --min-routers-per-pair ${routers}` : '';
  await json(...toArguments(name, `${INIT},g --owners several${option} --json`));
  const { layout, min_participants_per_group: before } = readCluster(name);
  writeFileSync(join(root, name, 'parties', 'coordinator', 'coordinator.json'), '{');
  await json(...toArguments(name, 'fleet roster --revoke g --json'));
  expect(readCluster(name)).toMatchObject({ layout, min_participants_per_group: before - 1 });
});

it('warns if a higher threshold lets corrupt members open a lone pair', async () => {
  await json(...toArguments('raised', `${INIT},g --owners several --min-routers-per-pair 3 --json`));
  const committee = '--committee 7 --threshold 3 --candidates a,b,c,d,e,f,g';
  const { warnings } = await json(...toArguments('raised', `fleet policy ${committee} --json`));
  expect(warnings).toContainEqual(expect.stringContaining('needs --min-routers-per-pair 4'));
});
