/**
 * Simulates weeks of rounds with the policy and the plan that `fleet init` writes for six nodes. Most tests use an
 * interval of six hours, and the last group uses the default schedule.
 */
import { resumeFromBackup } from '@secagg/protocol/internal/core/coordinator/numbering';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { coordinatorRole, evolveCoordinator } from '@secagg/protocol/internal/core/coordinator/role';
import { emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import { type FleetPolicy } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { readJson } from '../../apps/cli/src/base/files';
import { type Period, type Rates, SimulatedSchedule } from '../../apps/coordinator/test/support/simulated-schedule';
import { Fleet } from '../support/fleet';

const fleet = new Fleet();
let policy: FleetPolicy;
let defaultPlan: object;
let plan: { readonly trigger: object };

const everyRouter = (rate: number): number[] => Array.from({ length: 6 }, () => rate);
const everyModel = (rates: number[]): Rates => ({ a: rates, b: rates, c: rates });
const QUIET = everyModel(everyRouter(14));
const BUSY = everyModel(everyRouter(200));

const listHours = (periods: readonly Period[]): number[] => periods.map(({ hours }) => hours);
const add = (periods: readonly Period[], field: keyof Period): number =>
  periods.reduce((sum, period) => sum + period[field], 0);
const getOpenShare = (periods: readonly Period[]): number => add(periods, 'openRequests') / add(periods, 'requests');
const createSchedule = (changes: object = {}) => new SimulatedSchedule(policy, { ...plan, ...changes });

/** The cluster publishes its closed counts, unless `minimumChanges` hides them. */
function createWithPairs(changes: object, rounds: object = plan, minimumChanges = {}): SimulatedSchedule {
  const [cluster] = policy.clusters;
  // The caps of the measures would exceed a low limit per pair, and do not affect the schedule.
  const minimum = {
    ...cluster.layout?.pairs?.minimum,
    measures: undefined,
    hides_counts: undefined,
    ...minimumChanges,
  };
  const layout = { ...cluster.layout, pairs: { ...cluster.layout?.pairs, minimum, carry: undefined, ...changes } };
  return new SimulatedSchedule({ ...policy, clusters: [{ ...cluster, layout }] } as FleetPolicy, rounds);
}

beforeAll(async () => {
  await fleet.json('fleet init acme --owners several --models a,b,c --nodes n1,n2,n3,n4,n5,n6');
  policy = fleet.directory.policy();
  [defaultPlan] = (
    readJson(fleet.directory.at('parties/coordinator/coordinator.json')) as { clusters: [object] }
  ).clusters;
  plan = { ...defaultPlan, trigger: { kind: 'interval', everyMs: 21_600_000 } };
});
afterAll(() => fleet.close());

describe('six routers with 14 requests an hour for each of three models', () => {
  let schedule: SimulatedSchedule;
  let periods: Period[];

  beforeAll(() => {
    schedule = createSchedule();
    schedule.encryptedRounds = 2;
    periods = schedule.run(14, QUIET);
  });

  it('have 80% of two weeks of requests in open pairs', () => {
    expect(add(periods, 'hours')).toBeGreaterThan(13 * 24);
    expect(getOpenShare(periods)).toBeGreaterThanOrEqual(0.8);
  });

  it('get only a note about the longer period', () => {
    expect(schedule.listProblems()).toMatchObject([
      {
        reason: 'low_traffic',
        severity: 'note',
        detail: expect.stringContaining('shorter than 24 hours'),
        command: null,
      },
    ]);
  });

  it('retain that period after a restart from a snapshot', () => {
    const { coordinator, authority, view } = schedule.fleet;
    const role = coordinatorRole(authority.publicKey);
    const snapshot = decodeCanonical(encodeCanonical(role.snapshot(coordinator.state)));
    const { atMs, deferral } = schedule.findNext();
    expect(schedule.findNext(role.restore(snapshot, emptyCoordinator(view)))).toMatchObject({ atMs, deferral });
  });

  it('get the same schedule from a replica that follows the journal', () => {
    const [replica, published] = [emptyCoordinator(schedule.fleet.view), [] as unknown[]];
    for (const event of schedule.events) {
      evolveCoordinator(replica, event);
      if (event.type === 'round-published' && published.push(schedule.findNext(replica).deferral) === 2) break;
    }
    expect(published).toMatchObject(
      [2, 3].map((count) => ({
        reason: 'low_traffic',
        untilMs: Date.UTC(2026, 0, 1, add(periods.slice(0, count), 'hours')),
      })),
    );
  });

  it('return to six hours after one busy period', () => {
    expect(listHours(schedule.run(2, BUSY))).toEqual([24, 6, 6, 6, 6]);
    expect(schedule.listProblems()).toEqual([]);
  });
});

describe('after a restore from a backup that lacks the last four rounds', () => {
  const PERIOD_MS = 6 * 3_600_000;
  let schedule: SimulatedSchedule;
  let lastRoundMs: number;

  beforeAll(() => {
    schedule = createSchedule();
    const { coordinator, cluster } = schedule.fleet;
    schedule.run(1, BUSY);
    const backup = pastRounds(coordinator.state, cluster);
    schedule.run(1, BUSY);
    lastRoundMs = pastRounds(coordinator.state, cluster).announcedAtMs;
    // The nodes have no requests from before their last round.
    schedule.retentionHours = 0;
    coordinator.state.pastRounds.set(cluster, backup);
    coordinator.commit(resumeFromBackup(coordinator.state, { madeAtMs: backup.announcedAtMs }, lastRoundMs));
  });

  it('reports no overdue result', () =>
    expect(schedule.listProblems()).not.toContainEqual(expect.objectContaining({ reason: 'result_overdue' })));

  it("expects the next round when the nodes' period ends", () =>
    expect(schedule.findNext().expectedMs).toBe(lastRoundMs + PERIOD_MS));
});

it('retains the longer period after a quiet weekend', () => {
  const schedule = createSchedule();
  schedule.run(3, QUIET);
  expect(getOpenShare(schedule.run(2, everyModel(everyRouter(4))))).toBe(0);
  expect(getOpenShare(schedule.run(5, QUIET))).toBe(1);
});

it('returns to six hours although the limit per pair hides traffic', () => {
  const schedule = createWithPairs({ max_requests: 500 });
  schedule.run(2, QUIET);
  expect(listHours(schedule.run(10, everyModel([200, 200, 200]))).at(-1)).toBe(6);
});

it('retains the longer period after a day without requests', () => {
  const schedule = createSchedule();
  schedule.run(3, QUIET);
  expect(listHours(schedule.run(1, everyModel([])))).toEqual([24]);
  expect(getOpenShare(schedule.run(3, QUIET))).toBe(1);
});

describe('when the limit per pair makes a quiet fleet try a shorter period', () => {
  it('returns to six hours as soon as every router reaches that limit', () => {
    const schedule = createWithPairs({ max_requests: 450 });
    expect(listHours(schedule.run(3, everyModel(everyRouter(13))))).toEqual([6, 24, 12, 24]);
    expect(listHours(schedule.run(2, BUSY))).toEqual([24, 12, 6, 6]);
  });

  it('does not repeat the attempt if the routers were already at the limit', () => {
    const schedule = createWithPairs({ max_requests: 230, max_scores: 100, minimum: { routers: 4, requests: 230 } });
    const hours = listHours(schedule.run(7, everyModel(everyRouter(11))));
    expect(hours.filter((length) => length === 12)).toHaveLength(1);
  });
});

it('reports that the nodes delete their requests before the period ends', () => {
  const schedule = createSchedule();
  schedule.retentionHours = 10;
  expect(getOpenShare(schedule.run(3, QUIET))).toBe(0);
  expect(schedule.findNext().deferral?.reason).toBe('all_withheld');
  expect(schedule.listProblems()).toMatchObject([
    { reason: 'pairs_closed', severity: 'due', action: expect.stringContaining('observationRetentionHours') },
  ]);
});

describe('when one router sends most requests of shared models', () => {
  const UNEVEN = everyModel([400, 16, 16, 16, 16, 16]);

  it('does not keep returning to a period that closed them', () => {
    expect(getOpenShare(createSchedule().run(14, UNEVEN))).toBeGreaterThan(0.85);
  });

  it('returns to six hours once the other routers are busy', () => {
    const schedule = createSchedule();
    schedule.run(3, UNEVEN);
    expect(listHours(schedule.run(2, everyModel(everyRouter(400)))).slice(1, 3)).toEqual([6, 6]);
  });
});

describe('when few routers use some models next to a busy one', () => {
  it('does not lengthen the period for a minority of the requests', () => {
    const periods = createSchedule().run(3, { a: everyRouter(200), b: [500] });
    expect(new Set(listHours(periods))).toEqual(new Set([6]));
  });

  it('has the same schedule and problems whatever the hidden counts are', () => {
    const [without, withClosed] = [[], [500, 500]].map((rates) => {
      const schedule = createWithPairs({ models: ['a', 'b', 'c', 'd'] }, plan, { hides_counts: true });
      return [listHours(schedule.run(3, { ...everyModel(rates), d: everyRouter(50) })), schedule.listProblems()];
    });
    expect(withClosed).toEqual(without);
  });

  it('tries longer periods for a published majority only once a week', () => {
    const schedule = createWithPairs({ models: ['a', 'b', 'c', 'd'] });
    const periods = schedule.run(14, { ...everyModel([500, 500]), d: everyRouter(50) });
    expect(listHours(periods).filter((hours) => hours > 6)).toEqual([12, 24, 12, 24]);
    expect(schedule.listProblems()).toMatchObject([{ reason: 'pairs_closed', severity: 'note', command: null }]);
  });
});

describe('when the longest period is too short', () => {
  const RARE = everyModel(everyRouter(5));

  it('names a command that gives the fleet results', async () => {
    const schedule = createSchedule();
    expect(getOpenShare(schedule.run(4, RARE))).toBe(0);
    const problems = schedule.listProblems();
    expect(problems).toMatchObject([{ reason: 'pairs_closed', severity: 'due' }]);
    expect(await fleet.run(String(problems[0].command).replace('secagg ', ''))).toMatchObject({ status: 0, err: '' });
    schedule.adoptPeriods(fleet.directory.policy());
    expect(getOpenShare(schedule.run(14, RARE))).toBe(1);
    expect(schedule.listProblems().filter(({ severity }) => severity !== 'note')).toEqual([]);
  });

  it('suggests no longer period for models that one router uses', () => {
    const schedule = createWithPairs({});
    schedule.run(10, everyModel([500]));
    expect(schedule.listProblems()).toMatchObject([
      { reason: 'pairs_closed', action: expect.stringContaining('more routers'), command: null },
    ]);
  });

  it('names both remedies if the counts are hidden', () => {
    const schedule = createSchedule();
    schedule.run(10, everyModel([500]));
    expect(schedule.listProblems()).toMatchObject([
      { action: expect.stringMatching(/if enough routers.*more routers/) },
    ]);
  });

  it('never outlasts the week for which nodes retain requests', () => {
    const schedule = createSchedule({ trigger: { ...plan.trigger, maxSkippedIntervals: 100 } });
    schedule.run(0.25, BUSY);
    expect(Math.max(...listHours(schedule.run(15, everyModel([500]))))).toBe(144);
    expect(new Set(listHours(schedule.run(20, everyModel([]))))).toEqual(new Set([144]));
  });
});

it.each([
  ['watches models', { watch: { models: ['a', 'b'], judge: 'c' } }],
  ['may skip no interval', { trigger: { kind: 'interval', everyMs: 21_600_000, maxSkippedIntervals: 0 } }],
])('keeps the interval of a cluster that %s', (_, changes) => {
  const schedule = createSchedule(changes);
  expect(listHours(schedule.run(1, QUIET))).toEqual([6, 6, 6, 6]);
  expect(schedule.listProblems()).toMatchObject([{ reason: 'pairs_closed' }]);
});

it('starts no early round after closed pairs in a fleet without periods', () => {
  const { periods: _, layout, ...others } = policy.clusters[0];
  const cluster = {
    ...others,
    layout: layout && { ...layout, pairs: layout.pairs && { ...layout.pairs, carry: undefined } },
  };
  const schedule = new SimulatedSchedule({ ...policy, clusters: [cluster] }, { ...plan, minParticipantsPerGroup: 5 });
  expect(listHours(schedule.run(2.25, QUIET)).slice(0, 2)).toEqual([0, 6]);
  expect(getOpenShare(schedule.run(3, QUIET))).toBe(1);
});

describe('with the default schedule', () => {
  const createDaily = () => new SimulatedSchedule(policy, defaultPlan);

  it('publishes after six hours, and then daily', () => {
    const schedule = createDaily();
    const periods = schedule.run(3.25, BUSY);
    expect(listHours(periods)).toEqual([6, 24, 24, 24]);
    expect(getOpenShare(periods)).toBe(1);
    expect(schedule.listProblems()).toEqual([]);
  });

  it('reports only a note if six hours had too few requests', () => {
    const schedule = createDaily();
    expect(getOpenShare(schedule.run(0.25, QUIET))).toBe(0);
    expect(schedule.listProblems()).toMatchObject([{ reason: 'low_traffic', severity: 'note' }]);
    expect(listHours(schedule.run(3, QUIET))).toEqual([24, 24, 24]);
    expect(schedule.listProblems()).toEqual([]);
  });

  it('waits one day, and not four, after a thin first period', () => {
    const schedule = createDaily();
    schedule.run(0.25, everyModel(everyRouter(5)));
    expect(listHours(schedule.run(2, BUSY))).toEqual([24, 24]);
  });

  it('tries every six hours until the gateways are connected', () => {
    const schedule = createDaily();
    expect(listHours(schedule.run(0.5, everyModel([])))).toEqual([6, 6]);
    expect(listHours(schedule.run(1.25, BUSY))).toEqual([6, 24]);
  });

  it('lengthens the period of a quiet fleet to four days', () => {
    const schedule = createDaily();
    const RARE = everyModel(everyRouter(3));
    schedule.run(6, RARE);
    const periods = schedule.run(12, RARE);
    expect(new Set(listHours(periods))).toEqual(new Set([96]));
    expect(getOpenShare(periods)).toBe(1);
  });

  it('rarely tries longer periods for models that two routers use', () => {
    const schedule = createWithPairs({ models: ['a', 'b', 'c', 'd'] }, defaultPlan);
    const periods = schedule.run(30, { ...everyModel([500, 500]), d: everyRouter(13) });
    expect(listHours(periods).filter((hours) => hours > 24)).toEqual([48, 96]);
  });
});
