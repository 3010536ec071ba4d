/** Tests the option `--min-routers-per-pair` without a running coordinator. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { json, secagg } from './support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-minimum-'));
afterAll(() => rmSync(root, { recursive: true }));

const INIT = 'fleet init acme --models m --coordinator https://coordinator.example --cluster eu --nodes a,b,c,d,e,f';
const toArguments = (name: string, command: string): string[] => [...command.split(' '), '--dir', join(root, name)];
const readCluster = (name: string) => new FleetDirectory(join(root, name)).policy().clusters[0];

const listNames = (count: number): string => Array.from({ length: count }, (_, i) => `n${i}`).join();
let fleets = 0;

/** Returns the signed minimum of a new fleet. */
async function create(options: string): Promise<number | undefined> {
  const name = `default-${fleets++}`;
  await json(...toArguments(name, `fleet init acme --models m ${options} --json`));
  return readCluster(name).layout?.pairs?.minimum?.routers;
}

describe('a new fleet', () => {
  it.each([
    [3, '--owners several', 3],
    [6, '--owners several --input signals', 3],
    [6, '--owners several --dev', 3],
    [20, '--owners several', 4],
    [6, '--owners several --min-routers-per-pair 5', 5],
    [6, '--owners several --min-routers-per-pair 1', undefined],
    [6, '--owners several --min-routers-per-pair 1 --verified-inputs off', undefined],
    [6, '--owners one', undefined],
    [6, '--periods', 3],
  ])('of %i nodes with %s has the minimum %s', async (nodes, options, minimum) => {
    expect(await create(`--nodes ${listNames(nodes)} ${options}`)).toBe(minimum);
  });

  it.each([
    ['--verified-inputs off', 'requires proofs'],
    ['--requests-per-pair 100', 'the limit per pair is 100'],
    ['--epsilon 0.03', 'the limit per pair is 2500'],
    ['--members a,b --min-participants 2 --assumed-colluders 0', 'only 2 routers'],
  ])('fails with %s, until the operator gives up the minimum', async (options, cause) => {
    const { status, err } = await secagg(...toArguments('failed', `${INIT} ${options}`));
    expect([status, err]).toEqual([2, expect.stringMatching(`${cause}.*--min-routers-per-pair`)]);
    expect(existsSync(join(root, 'failed'))).toBe(false);
    expect(await create(`--nodes a,b,c,d,e,f ${options} --min-routers-per-pair 1`)).toBeUndefined();
  });

  it('still has proofs for 512 pairs', async () => {
    expect(await create(`--nodes a,b,c --models ${listNames(255)} --tasks chat`)).toBe(3);
  });
});

describe('when the roster changes', () => {
  it('raises the cap of a fleet without periods that has outgrown it', async () => {
    const run = (command: string) => json(...toArguments('grown', `${command} --json`));
    await run(`${INIT} --owners several --dev`);
    for (const name of listNames(30).split(',')) await run(`fleet issue ${name} --roles router`);
    await run('fleet roster');
    expect(readCluster('grown').layout?.pairs?.minimum?.requests).toBeGreaterThan(600);
  });

  it('warns if too few routers remain to open a pair', async () => {
    await json(...toArguments('shrunk', `${INIT} --owners several --min-routers-per-pair 6 --json`));
    const { warnings } = await json(...toArguments('shrunk', 'fleet roster --revoke f --json'));
    expect(warnings).toContainEqual(expect.stringContaining('the cluster has only 5 routers'));
  });
});

describe('a default fleet of several owners', () => {
  const run = (command: string) => json(...toArguments('three', `${command} --json`));
  const readMinimum = () => readCluster('three').layout?.pairs?.minimum;

  it('signs the minimum, and states the traffic that a pair needs', async () => {
    const { minimum } = await run(`${INIT} --owners several`);
    expect(minimum).toMatch(
      /more than about 1059 requests in a round, of which each router supplies at most 400.*369 for quality/,
    );
    expect(readMinimum()).toEqual({
      routers: 3,
      requests: 400,
      measures: { quality: 250, cost: 559, speed: 645 },
      hides_counts: true,
    });
    expect(new FleetDirectory(join(root, 'three')).policy().protocol_versions).toContain(5);
  });

  it('agrees with privacy plan', async () => {
    const plan = await json(...'privacy plan --epsilon 0.5 --routers 6 --owners several --json'.split(' '));
    expect(plan).toMatchObject({
      closed_below_requests: 1059,
      counted_requests_per_router: 400,
      closed_below_values: { quality: 369, cost: 839, speed: 968 },
    });
  });

  it('retains the minimum, and adapts it to more noise', async () => {
    await run('fleet policy --cluster eu --epsilon 0.25');
    expect(readMinimum()).toEqual({
      routers: 3,
      requests: expect.closeTo(740, -2),
      measures: { quality: 250, cost: 1072, speed: 1238 },
      hides_counts: true,
    });
  });

  it('warns if a lower limit would close the pairs of three routers', async () => {
    const { warnings } = await run(
      'fleet policy --cluster eu --requests-per-pair 100 --max-scores-per-pair off --dry-run',
    );
    expect(warnings).toContainEqual(expect.stringContaining('3 routers could not open a pair'));
  });

  it('requires an explicit 1 to disable the minimum', async () => {
    const { err } = await secagg(...toArguments('three', 'fleet policy --cluster eu --verified-inputs off'));
    expect(err).toContain('--min-routers-per-pair 1');
    const { changes } = await run('fleet policy --cluster eu --min-routers-per-pair 1');
    expect([readMinimum(), changes]).toEqual([
      undefined,
      [
        /^routers per pair: no minimum/,
        /^routers per measure: no minimum/,
        /^counts of encrypted pairs: none/,
        /^carried totals: off/,
      ].map((text) => expect.stringMatching(text)),
    ]);
  });
});

it.each([
  ['--owners several --min-routers-per-pair 7', 'the cluster has only 6 routers'],
  ['--owners several --min-routers-per-pair 3 --requests-per-pair 100', 'the limit per pair is 100'],
  ['--owners several --min-routers-per-pair 3 --verified-inputs off', 'requires proofs'],
])('rejects %s', async (options, message) => {
  const { status, err } = await secagg(...toArguments('rejected', `${INIT} ${options} --dry-run`));
  expect([status, err]).toEqual([2, expect.stringContaining(message)]);
});

it.each([
  ['', '--owners several --routers 6 --input requests --min-routers-per-pair 3 --quotas on'],
  ['--owners one', '--min-routers-per-pair 1 --measures success,latency,cost,speed,quality --owners one --quotas on'],
  ['--min-routers-per-pair 1 --quotas off', '--owners one --quotas off'],
  ['--routers 40', '--routers 40 --threshold 3 --min-participants 30 --min-routers-per-pair 4'],
])('plans "%s" like its explicit terms', async (options, explicit) => {
  const plan = (text: string) => json(...`privacy plan --epsilon 0.5 ${text}`.trim().split(' '));
  expect(await plan(options)).toEqual(await plan(explicit));
});

it('warns if one dishonest router can open a lone pair', async () => {
  const { warnings } = await json(
    ...toArguments('two', `${INIT} --owners several --min-routers-per-pair 2 --dry-run --json`),
  );
  expect(warnings).toContainEqual(expect.stringContaining('1 dishonest router can open the pair of a single router'));
});

it.each([1, 3])('revokes a router despite an unreadable plan, with a minimum of %i', async (routers) => {
  const name = `unreadable-${routers}`;
  await json(...toArguments(name, `${INIT},g --owners several --min-routers-per-pair ${routers} --json`));
  const { layout, min_participants_per_group: before } = readCluster(name);
  writeFileSync(join(root, name, 'parties', 'coordinator', 'coordinator.json'), '{');
  await json(...toArguments(name, 'fleet roster --revoke g --json'));
  expect(readCluster(name)).toMatchObject({ layout, min_participants_per_group: before - 1 });
});
