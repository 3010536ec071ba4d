/** The commands that choose a cluster's input, measures and periods. */
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { readNodeSettings } from '../../apps/cli/src/node/node-directory';
import { Fleet } from '../support/fleet';
import { admit, deployCoordinator, fetchPublished, initFleet, joinFleet, maintain } from '../support/membership';

let fleet: Fleet;
beforeEach(() => {
  fleet = new Fleet();
});
afterEach(() => fleet.close());

const ALL = ['success', 'latency', 'quality', 'cost'];
const readCluster = () => fleet.directory.policy().clusters[0];
const readMinimum = async () => (await fetchPublished(fleet)).policy.clusters[0].min_participants_per_group;
async function start(options: string): Promise<void> {
  await initFleet(fleet, options);
  await deployCoordinator(fleet);
}

describe('fleet init', () => {
  it.each([
    ['--nodes a,b,c', 'requests', 21_600_000],
    ['--nodes a,b,c --dev', 'requests', undefined],
    ['--nodes a,b,c --watch m,n', 'requests', 86_400_000],
    ['--cluster eu', 'requests', 21_600_000],
    ['--cluster eu --dev', 'requests', undefined],
    ['--cluster eu --input signals --every-s 40', 'signals', 40_000],
  ])('starts a coordinator with %s', async (options, input, periodMs) => {
    await start(options);
    const { layout, periods } = readCluster();
    expect([layout?.input, periods?.min_ms]).toEqual([input, periodMs]);
    expect(layout?.measures.slice(0, 4)).toEqual(ALL);
  });

  it.each([
    ['--watch m,n --measures success', 'requires the measure quality'],
    ['--measures latency', 'expected success'],
    ['--max-latency-s 30', '--input signals'],
    ['--dev --min-participants all', '--periods'],
    ['--every-s 604800', 'a week of data'],
  ])('rejects %s', async (options, text) => {
    expect((await fleet.run(`fleet init acme --models m --nodes a,b,c ${options}`)).err).toContain(text);
    expect(fleet.directory.findRecord()).toBeUndefined();
  });
});

describe('the minimum of a cluster with periods', () => {
  it('counts named nodes until they are revoked, joined or not', async () => {
    await start('--nodes a,b,c,d,e,f,g,h,i');
    await admit(fleet, 'a');
    expect(await readMinimum()).toBe(7);
    await fleet.json('routers revoke i');
    expect(await readMinimum()).toBe(6);
    await fleet.json('routers revoke h g f');
    expect(await readMinimum()).toBe(5);
  });

  it('requires every router with --min-participants all', async () => {
    await start('--nodes a,b,c,d --min-participants all');
    await fleet.json('routers invite e --preapprove');
    expect(await readMinimum()).toBe(4);
    await admit(fleet, 'e');
    expect(await readMinimum()).toBe(5);
  });
});

describe('when a fleet of four grows to six', () => {
  const readTerms = () => [readCluster().min_assumed_colluders, readCluster().min_participants_per_group];
  async function grow(): Promise<void> {
    await fleet.json('routers invite e f --preapprove');
    await admit(fleet, 'a', 'b', 'c', 'd', 'e', 'f');
  }

  it('assumes as many colluders as a new fleet, even if it shrinks', async () => {
    await start('--nodes a,b,c,d');
    await grow();
    await fleet.json('fleet init new --models m --tasks chat --nodes a,b,c,d,e,f', 'new');
    const { cluster: _hash, ...terms } = new FleetDirectory(fleet.at('new')).policy().clusters[0];
    expect(readCluster()).toMatchObject({ ...terms, min_assumed_colluders: 2 });
    await fleet.json('routers revoke e f');
    expect(readTerms()).toEqual([2, 4]);
  });

  it.each([
    ['fleet init', '--assumed-colluders 0', ''],
    ['fleet policy', '', '--assumed-colluders 0'],
  ])('retains a number that the operator passed to %s', async (_, first, later) => {
    await start(`--nodes a,b,c,d ${first}`.trim());
    await fleet.json(`fleet policy --cluster default ${later}`.trim());
    await grow();
    await fleet.json('fleet policy --cluster default');
    expect(readTerms()).toEqual([1, 5]);
  });
});

describe('cluster watch', () => {
  const watch = (): string => `cluster watch m,n --config ${fleet.at('server', 'coordinator.json')}`;

  it('switches to daily rounds without changing a shorter signed period', async () => {
    await start('--nodes a,b,c --every-s 21600');
    expect(await fleet.json(watch())).toMatchObject({ trigger: { everyMs: 86_400_000 } });
    expect(readCluster().periods).toMatchObject({ min_ms: 21_600_000 });
  });

  it('runs only after a longer signed period has been shortened', async () => {
    await start('--nodes a,b,c --every-s 172800');
    const [, remedy] = /run secagg (.*), and then/.exec((await fleet.run(watch())).err) ?? [];
    expect(await fleet.run(remedy)).toMatchObject({ status: 0 });
    await fleet.json('fleet publish');
    await fleet.json(watch());
    expect(readCluster().periods).toMatchObject({ min_ms: 86_400_000 });
  });
});

describe('join with --input signals', () => {
  beforeEach(() => start('--nodes a,b,c --input signals --max-latency-s 30'));

  it('prints no spending ceiling for routing', async () => {
    expect(JSON.parse((await joinFleet(fleet, 'a')).out)).not.toHaveProperty('spending_ceiling');
  });

  it('retains the declared bound if a later policy lowers it', async () => {
    expect((await joinFleet(fleet, 'a', '--signal-measures', 'latency')).out).toContain('timeouts included');
    await fleet.json('fleet policy --cluster default --max-latency-s 5');
    await maintain(fleet);
    await joinFleet(fleet, 'a', '--signal-measures', 'all');
    expect(readNodeSettings(fleet.at('a'))).toMatchObject({ signalMaxLatencyS: 30, signalMeasures: ALL.slice(1) });
  });

  it.each(['--signal-rate-decimals 2', '--signal-measures quality'])('rejects %s', async (options) => {
    expect((await joinFleet(fleet, 'a', ...options.split(' '))).err).toContain('--measures success');
  });
});

it('warns if promoting a router leaves one honest participant', async () => {
  await initFleet(fleet, '--nodes a,b,c,d --candidates w,x,y,z');
  expect(String((await fleet.json('fleet policy --candidates x,y,z,a')).warnings)).toContain('only one honest router');
});
