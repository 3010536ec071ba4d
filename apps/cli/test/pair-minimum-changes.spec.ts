/** Tests that the minimum of routers per pair follows later changes of a fleet, and that its advice works. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { json, secagg } from './support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-minimum-changes-'));
afterAll(() => rmSync(root, { recursive: true }));

const listNames = (count: number): string => Array.from({ length: count }, (_, i) => `n${i}`).join();
const INIT = 'fleet init acme --models m --cluster eu --owners several';
let fleets = 0;

async function create(nodes: number, options = '') {
  const path = join(root, `fleet-${fleets++}`);
  const run = async (command: string): Promise<string> => {
    const { warnings = [] } = await json(...command.trim().split(' '), '--json', '--dir', path);
    return (warnings as string[]).join('\n');
  };
  return {
    run,
    warnings: await run(`${INIT} --nodes ${listNames(nodes)} ${options}`),
    readMinimum: () => new FleetDirectory(path).policy().clusters[0].layout?.pairs?.minimum,
    planPath: join(path, 'parties', 'coordinator', 'coordinator.json'),
  };
}

it('adapts the cap to a higher threshold without --cluster', async () => {
  const fleet = await create(7);
  const before = fleet.readMinimum();
  await fleet.run(`fleet policy --committee 7 --threshold 4 --candidates ${listNames(7)}`);
  const after = fleet.readMinimum();
  await fleet.run('fleet policy --cluster eu');
  expect(after).toEqual(fleet.readMinimum());
  expect(after).not.toEqual(before);
});

describe('when the threshold rises to 3', () => {
  const RAISE = `fleet policy --committee 7 --threshold 3 --candidates ${listNames(7)}`;

  it.each([
    ['', '', 4, 'a pair now needs 4 routers instead of 3'],
    ['', '--cluster eu', 4, ''],
    ['', '--cluster eu --min-routers-per-pair 3', 3, '2 dishonest routers'],
    ['--min-routers-per-pair 2', '', 2, '1 dishonest router'],
    ['--min-routers-per-pair 5', '', 5, ''],
  ])('a fleet with "%s" has after "%s" the minimum %d', async (options, change, routers, warning) => {
    const fleet = await create(10, options);
    expect(await fleet.run(`${RAISE} ${change}`)).toContain(warning);
    expect(fleet.readMinimum()?.routers).toBe(routers);
  });
});

it('reports a plan whose noise has outgrown the cap, with a remedy', async () => {
  const fleet = await create(6);
  const config = JSON.parse(readFileSync(fleet.planPath, 'utf8')) as { clusters: { privacy: object }[] };
  config.clusters[0].privacy = { epsilon: 0.15 };
  writeFileSync(fleet.planPath, JSON.stringify(config));
  const remedy = /rarely or never open.* secagg (fleet policy --cluster eu)/.exec(await fleet.run('routers invite x'));
  expect(remedy).not.toBeNull();
  await fleet.run(remedy?.[1] ?? '');
  expect(await fleet.run('routers invite y')).not.toContain('open');
});

it('can be added to a fleet that has given it up', async () => {
  const fleet = await create(6, '--verified-inputs off --min-routers-per-pair 1');
  await fleet.run('fleet policy --cluster eu --verified-inputs on --min-routers-per-pair 3');
  expect(fleet.readMinimum()?.routers).toBe(3);
});

it('names a remedy that works if the noise closes the pairs', async () => {
  const fleet = await create(6);
  const warnings = await fleet.run('fleet policy --cluster eu --epsilon 0.03');
  const [, option] = /could not open a pair.*(--requests-per-pair \d+)/.exec(warnings) ?? [];
  expect(await fleet.run(`fleet policy --cluster eu ${option}`)).not.toContain('could not open');
});

it('warns that members must consent to a lower minimum', async () => {
  const fleet = await create(6, '--min-routers-per-pair 4');
  for (const routers of [3, 1])
    expect(await fleet.run(`fleet policy --cluster eu --min-routers-per-pair ${routers}`)).toContain('must consent');
});

describe.each(['fleet init acme', 'privacy plan --epsilon 0.5 --input requests'])('%s', (command) => {
  it.each(['0', 'off', '2.5', '101'])('explains how to disable the minimum if it gets %s', async (value) => {
    const { status, err } = await secagg(...command.split(' '), '--min-routers-per-pair', value);
    expect([status, err]).toEqual([2, expect.stringContaining('from 2 to 100, or 1 for no minimum')]);
  });
});
