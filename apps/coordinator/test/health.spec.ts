/** Stops a fleet in several ways, checks that the overview and the paging metric agree, and follows each remedy. */
import { isDeepStrictEqual } from 'node:util';
import { type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { generateIdentityKey } from '@secagg/crypto';
import { type PolicyPreset } from '@secagg/fixtures/policy-presets';
import { systemRandom } from '@secagg/host/identity-file';
import { type OpenRound } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { until } from '@secagg/test-support/wait';
import { Contacts } from '../src/fleet/contacts';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { type HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { type Caller, getKeys, signWith, stranger } from './support/readers';
import { executeStatement } from './support/statements';

const MINUTE_MS = 60_000;

const readClock = Date.now;
const host = { random: systemRandom, now: (): number => Date.now() };
let offsetMs: number;
let fleet: CoordinatorFleet;
let config: object;
let running: TestCoordinator;
let sync: jest.SpiedFunction<Contacts['sync']>;

beforeEach(() => {
  offsetMs = 0;
  jest.spyOn(Date, 'now').mockImplementation(() => readClock() + offsetMs);
  sync = jest.spyOn(Contacts.prototype, 'sync');
});
afterEach(async () => {
  await running.stop();
  jest.restoreAllMocks();
});

async function start(settings: object = {}, plan: object = {}, preset?: PolicyPreset): Promise<void> {
  fleet = new CoordinatorFleet({ preset, routers: 4, minParticipants: 3, committee: { size: 1, threshold: 1 } });
  config = fleet.config(settings, plan);
  running = await TestCoordinator.start(fleet, config);
}

async function startCommittee(): Promise<HttpMember> {
  const [member] = running.startCommittee(1, host);
  await running.waitForEpoch();
  return member;
}

function startRound(overrides: object = {}): Promise<OpenRound> {
  const { cluster } = fleet;
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster, overrides });
  return running.client.startRound(cluster, request);
}

async function contribute(open: OpenRound): Promise<void> {
  for (const router of fleet.routers.map((identity) => new HttpRouter(fleet.view, identity, host)))
    await router.send(running.client, open, router.build(open, 1000));
}

const signAs = (index: number): Caller => signWith(getKeys(fleet, fleet.routers[index]));
const operator: Caller = (target) => signWith(getKeys(fleet, fleet.operator))(target);
const read = async (target: string, caller: Caller, { origin } = running): Promise<string> =>
  (await fetch(origin + target, { headers: caller(target) })).text();
const readOverview = async (caller = operator, from = running): Promise<Overview> =>
  JSON.parse(await read('/v1/overview', caller, from)) as Overview;

/** Lets time pass, after which only the first routers poll. */
async function pass(minutes: number, routers: number): Promise<void> {
  offsetMs += minutes * MINUTE_MS;
  await read('/v1/committee/work?member=router-0&wait_ms=0', signAs(0));
  for (let i = 0; i < routers; i++)
    await read(`/v1/clusters/${fleet.cluster}/rounds/open?router=router-${i}&wait_ms=0&mark_ms=1`, signAs(i));
}

async function expectBlockers(...reasons: string[]): Promise<void> {
  for (const caller of [operator, signAs(1)]) {
    const { due } = await readOverview(caller);
    expect(due.filter(({ severity }) => severity === 'broken').map(({ reason }) => reason)).toEqual(reasons);
  }
  const series = `federation_results_blocked{cluster="${fleet.cluster}"} ${Math.sign(reasons.length)}`;
  expect(await running.client.readMetrics()).toContain(series);
}

const waitForPhase = (round: number, phase: string): Promise<unknown> =>
  until(async () => {
    const [{ latest }] = (await readOverview()).clusters;
    return latest?.round === round && latest.phase === phase;
  });

/** Runs the job that the service repeats every minute. */
async function storeContacts(): Promise<void> {
  const [[store, view]] = sync.mock.calls;
  await (sync.mock.contexts[0] as Contacts).sync(store, view, Date.now());
}

describe('if two of four routers stop', () => {
  beforeEach(async () => {
    await start();
    await startCommittee();
    await pass(0, 4);
    await pass(3, 2);
  });

  it('is blocked until one of them starts again', async () => {
    await expectBlockers('too_few_routers');
    await pass(0, 3);
    await expectBlockers();
    expect((await readOverview()).due).toContainEqual(expect.objectContaining({ reason: 'routers_missing' }));
  });

  it('is not well until a spare router has returned', async () => {
    const waitForVerdict = (value: number): Promise<unknown> =>
      until(async () => (await running.client.readMetrics()).includes(`\nfederation_coordinator_well ${value}\n`));
    await pass(0, 3);
    expect((await readOverview()).due.filter(({ severity }) => severity !== 'note')).toMatchObject([
      { reason: 'routers_missing', severity: 'due' },
    ]);
    await waitForVerdict(0);
    await pass(0, 4);
    await waitForVerdict(1);
  });

  it('remembers them and their last contacts after a restart', async () => {
    const listMinutes = ({ contacts = [] }: Overview): number[] =>
      contacts.map(({ last_seen: seen }) =>
        Math.round((Date.parse(contacts[1].last_seen!) - Date.parse(seen!)) / MINUTE_MS),
      );
    await storeContacts();
    await running.stop();
    // On PostgreSQL, the next replica would also see the polls that this one shared in its last seconds.
    if (fleet.databaseUrl) await executeStatement(fleet, 'DELETE FROM waiting_routers');
    running = await TestCoordinator.start(fleet, config);
    await sync.mock.results.at(-1)?.value;
    await expectBlockers('too_few_routers');
    const overview = await readOverview();
    expect(overview.contacts?.map(({ in_contact: state }) => state)).toEqual([null, null, false, false]);
    expect(listMinutes(overview).slice(2)).toEqual([3, 3]);
  });
});

it.each<[string, PolicyPreset, () => Caller]>([
  ['a member', 'recommended', () => signAs(1)],
  ['a stranger of an open fleet', 'basic', () => stranger],
])('names missing routers to the operator, but not to %s', async (_name, preset, getCaller) => {
  await start({}, {}, preset);
  await startCommittee();
  await pass(0, 4);
  await pass(3, 2);
  const detail = 'a round needs 3 routers, but 2 of 4 are connected';
  expect((await readOverview()).due[0].detail).toBe(`${detail} (missing: router-2, router-3)`);
  const { due, contacts } = await readOverview(getCaller());
  expect([due[0].detail, contacts]).toEqual([detail, undefined]);
});

// Replicas need PostgreSQL, so only repeated-on-postgres.full.spec.ts runs this test.
if (CoordinatorFleet.defaultStore !== 'sqlite')
  it('shares and stores the contacts of replicas', async () => {
    await start();
    await pass(0, 2);
    await storeContacts();
    const { contacts, due } = await readOverview();
    expect(contacts?.[1].in_contact).toBe(true);
    const replica = await TestCoordinator.start(fleet, config);
    try {
      // The routers' contacts and the members' polls reach the replica separately.
      await until(async () => {
        const shared = await readOverview(operator, replica);
        return isDeepStrictEqual([shared.contacts, shared.due], [contacts, due]);
      });
      expect((await sync.mock.calls[1][0].read()).map(([party]) => party)).toEqual(['router-0', 'router-1']);
    } finally {
      await replica.stop();
    }
  });

it('names a missing candidate until it has started', async () => {
  await start();
  await expectBlockers('no_epoch');
  expect((await readOverview()).due).toMatchObject([
    { detail: expect.stringContaining('(missing: router-0)') },
    { reason: 'routers_connecting', severity: 'due' },
  ]);
  await startCommittee();
  await expectBlockers();
});

it('reports an overdue result until the operator starts another round', async () => {
  await start({}, { durationMs: 50_000, trigger: { kind: 'interval', everyMs: 360 * MINUTE_MS } });
  await startCommittee();
  await running.client.waitForFirstRound();
  await pass(1, 4);
  await waitForPhase(1, 'aborted');
  await expectBlockers();
  await pass(5, 4);
  await waitForPhase(2, 'collecting');
  await pass(1, 4);
  await waitForPhase(2, 'aborted');
  await expectBlockers('result_overdue');
  expect((await readOverview()).due[0].command).toBe(`secagg round start --cluster ${fleet.cluster}`);
  await contribute(await startRound({ duration_ms: 10 * MINUTE_MS }));
  await waitForPhase(3, 'published');
  await expectBlockers();
});

it('reports a stuck round until the committee works again', async () => {
  await start();
  const member = await startCommittee();
  member.ignores.add('answer');
  await contribute(await startRound());
  await waitForPhase(1, 'answering');
  // The round's deadline is ten minutes after its start.
  await pass(20, 4);
  await expectBlockers();
  await pass(6, 4);
  await expectBlockers('result_overdue');
  expect((await readOverview()).due[0].action).toBe("restart the committee's nodes");
  member.ignores.clear();
  await waitForPhase(1, 'published');
  await expectBlockers();
});

it("is not blocked while an operator's long round delays the schedule", async () => {
  await start({}, { trigger: { kind: 'interval', everyMs: 10 * MINUTE_MS } });
  await startCommittee();
  await contribute(await running.client.waitForFirstRound());
  await waitForPhase(1, 'published');
  await startRound({ duration_ms: 45 * MINUTE_MS });
  await pass(30, 4);
  await waitForPhase(2, 'collecting');
  await expectBlockers();
});

it('is blocked while the allocated cost is too small for a round', async () => {
  const privacy = { allocation: { kind: 'horizon', rounds: 100 } };
  await start({}, { privacy, trigger: { kind: 'interval', everyMs: 1440 * MINUTE_MS } });
  await running.client.putFleet(fleet.sign([], { max_round_rho_units: 1 }));
  await startCommittee();
  const firstRound = running.client.waitForFirstRound();
  await until(async () => /round_waits_for\{.*reason="policy".* 1/.test(await running.client.readMetrics()));
  await expectBlockers('result_overdue');
  await expect(startRound()).rejects.toThrow('invalid privacy parameters');
  await running.client.putFleet(fleet.sign());
  await firstRound;
  await expectBlockers();
});

it('reports a small roster until another router is admitted', async () => {
  await start();
  await startCommittee();
  const revoked = fleet.routers.slice(2).map(({ id }) => fleet.view.certificates.get(id)!.serial);
  await running.client.putFleet(fleet.sign(revoked));
  await expectBlockers('roster_too_small');
  fleet.certifyAgain(fleet.routers[2], generateIdentityKey(systemRandom));
  await running.client.putFleet(fleet.sign(revoked));
  await expectBlockers();
});

it('says whom a forming fleet waits for, until that node has joined', async () => {
  await start();
  const members = ['late', 'router-0', 'router-1'].map((id) => partyId.parse(id));
  await running.client.putFleet(fleet.sign([], { members }));
  await expectBlockers('fleet_forming');
  expect((await readOverview()).due[0].detail).toMatch(/a round needs 3; .* include late$/);
  const late = fleet.certify('late', ['router']);
  await running.client.putFleet(fleet.sign([], { members }));
  await startCommittee();
  await pass(3, 2);
  await expectBlockers('too_few_routers');
  await read(`/v1/clusters/${fleet.cluster}/rounds/open?router=late&wait_ms=0`, signWith(getKeys(fleet, late)));
  await expectBlockers();
});
