/** The crash test of carried totals. Each week has two rounds, and a service crashes in the one that carries. */
import { type RewardObservation } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { eventually } from '@secagg/test-support/wait';
import { type HeldRound } from '@secagg/testbed/held-round';
import { canTrace } from '@secagg/testbed/power/strace';
import { listStoredValues } from '../../apps/router-node/test/support/stored-totals';
import { CrashingService } from './support/crashing-service';
import { DailyFleet, type DayTraffic } from './support/daily-fleet';

jest.setTimeout(3_600_000);

const NODE = 'lagos';
const IDS = ['berlin', NODE, 'lima', 'osaka'];
const OTHERS = IDS.filter((id) => id !== NODE);
const REQUESTS = 600;
const SCORES = 250;
/** Only guards against hangs. */
const WAIT_LIMIT_MS = 600_000;
/** The noise exceeds this many standard errors in two of a billion values. */
const TOLERANCE = 6;

const around = (step: string): string[] => ['before', 'in', 'after'].map((when) => `${when}-${step}`);

/** In the order of a round, so that one round can reach several. */
const NODE_POINTS = [
  ...around('durable:observations-taken'),
  ...around('durable:router/contribution-prepared'),
  ...around('send:contribution'),
  ...around('durable:router/receipt-received'),
  ...around('durable:router/round-settled'),
  ...around('durable:observations-released'),
];
const COORDINATOR_POINTS = [
  'after-durable:presence-opened',
  ...around('durable:round-published'),
  ...around('durable:finish-round'),
];

/**
 * `rare` has two routers in a week's first round, and opens in the second. `lone` stays closed in both. It swaps names
 * with `busy` every week, because its next attempt would otherwise come after four weeks.
 */
const nameModels = (week: number) => ({ lone: `model-${week % 2}`, busy: `model-${1 - (week % 2)}` });

function createTraffic(week: number, isCarrying: boolean): DayTraffic {
  const { lone, busy } = nameModels(week);
  const listRequests = (model: string): RewardObservation[] =>
    Array.from({ length: REQUESTS }, (_, i) => ({
      model,
      task: 'general',
      success: i % 5 > 0,
      latency_s: 1,
      ...(i < SCORES && { quality: isCarrying ? 0.9 : 0.1 }),
    }));
  const listModels = (id: string): string[] =>
    id === NODE ? [busy, 'rare', lone] : isCarrying || id === 'lima' ? [busy, 'rare'] : [busy];
  return Object.fromEntries(IDS.map((id) => [id, listModels(id).flatMap(listRequests)]));
}

const listValues = (...models: string[]): string[] =>
  models.flatMap((model) => [`${model}:general requests`, `${model}:general scores`]).sort();

interface Crashes {
  readonly name: string;
  readonly points: readonly string[];
  readonly losesPower?: boolean;
  /** Whether the node restarts only after the round is published. */
  readonly staysDown?: boolean;
}

let daily: DailyFleet;
beforeEach(() => (daily = new DailyFleet(IDS, 3.5 * DAY_MS)));
afterEach(() => daily.fleet.close());

/** Returns the outcomes of the node's requests in the last two periods, oldest first. */
async function readAccount(): Promise<Record<string, number>[]> {
  const { account } = await daily.fleet.status(NODE);
  return (account?.periods.slice(0, 2) ?? []).map(({ outcomes }) => outcomes).reverse();
}

/** Takes one step in a held round, and returns whether the round has finished and the node has settled its store. */
async function advance({ config, number }: HeldRound): Promise<boolean> {
  const { fleet } = daily;
  fleet.clock.releasePendingSlots();
  const status = await fleet.client.roundStatus(fleet.cluster, number);
  const hasDeclined = (await fleet.status(NODE)).last_refusal?.round === number;
  if (status?.phase === 'collecting' && status.contributions === IDS.length - 1 && hasDeclined)
    fleet.clock.advanceTo(config.deadline_ms);
  if (status?.phase === 'aborted' || status?.phase === 'undecided') return true;
  return status?.phase === 'published' && (await readAccount()).every((outcomes) => !outcomes.carried);
}

/** Runs a week, and returns whether its carrying round included the node. */
async function runWeek(service: CrashingService, week: number, { name, staysDown }: Crashes): Promise<boolean> {
  const isNode = name === NODE;
  const { fleet, days } = daily;
  const { lone, busy } = nameModels(week);
  await daily.runDay(createTraffic(week, false));
  await eventually('the account', async () => (await readAccount()).at(-1)?.carried === 2 * REQUESTS, WAIT_LIMIT_MS);
  const listStored = (day: number): string[] =>
    listStoredValues(fleet.locateNode(NODE), NODE, days[day].config.round).sort();
  await service.kill();
  if (isNode) expect(listStored(2 * week)).toEqual(listValues('rare', lone));
  await service.start({ isArmed: true });
  await fleet.waitForNodes();

  const traffic = createTraffic(week, true);
  const round = await daily.announce(traffic);
  expect(round.config.carried?.rounds.map((entry) => entry.round)).toEqual([days[2 * week].config.round]);
  const whileDown = staysDown ? () => round.finish(OTHERS.map((id) => fleet.node(id).client)) : undefined;
  await eventually('the carrying round', () => service.survives(() => advance(round), whileDown), WAIT_LIMIT_MS);
  await service.kill();
  const stored = isNode
    ? [listStored(2 * week), listStoredValues(fleet.locateNode(NODE), NODE, round.number)]
    : undefined;
  await service.start({ isArmed: false });
  await fleet.waitForNodes();
  const { participants = [] } = await daily.finish(round, traffic, OTHERS);

  const isIncluded = participants.some((id) => id === NODE);
  const published = daily.listValues().filter(({ day }) => day >= 2 * week);
  expect(published.map(({ key, value, days: span }) => `${key} ${value} ${span.join()}`).sort()).toEqual(
    [
      ...listValues(busy).flatMap((value) => [`${value} ${2 * week}`, `${value} ${2 * week + 1}`]),
      ...listValues('rare').map((value) => `${value} ${2 * week},${2 * week + 1}`),
    ].sort(),
  );
  const errors = published.flatMap(({ error, countError = 0 }) => [error, countError]);
  expect(Math.max(...errors.map(Math.abs))).toBeLessThan(TOLERANCE);
  const complete = { published: 2 * REQUESTS, encrypted: REQUESTS };
  const missed = [{ published: REQUESTS, encrypted: 2 * REQUESTS }, { missed_round: 3 * REQUESTS }];
  expect(await readAccount()).toEqual(isIncluded ? [complete, complete] : missed);
  // No coordinator can obtain a third attempt of totals that the node has deleted.
  if (stored && isIncluded) expect(stored).toEqual([[], []]);
  return isIncluded;
}

/** Runs weeks until the service has crashed at every point, and returns whether each week included the node. */
async function crashAtEveryPoint(crashes: Crashes): Promise<boolean[]> {
  const { name, points, losesPower = false } = crashes;
  const { fleet } = daily;
  await daily.start('--models rare,model-0,model-1', 1);
  const service = new CrashingService(fleet, name, points, losesPower);
  await (name === NODE ? fleet.node(NODE) : fleet.coordinator)?.stop();
  await service.start({ isArmed: false });
  await fleet.waitForNodes();
  const included: boolean[] = [];
  while (service.pending.length > 0) {
    const [point] = service.pending;
    included.push(await runWeek(service, included.length, crashes));
    expect(service.pending).not.toContain(point);
  }
  return included;
}

describe('a carrying round publishes each total once, or the account names its loss', () => {
  it('when a node is killed', async () => {
    expect((await crashAtEveryPoint({ name: NODE, points: NODE_POINTS })).at(-1)).toBe(true);
  });

  (canTrace() ? it : it.skip)('when a node loses power', async () => {
    expect((await crashAtEveryPoint({ name: NODE, points: NODE_POINTS, losesPower: true })).at(-1)).toBe(true);
  });

  it('when a node stays down until the round is published', async () => {
    const points = [
      'after-send:contribution',
      'after-durable:observations-taken',
      'after-durable:router/contribution-prepared',
    ];
    expect(await crashAtEveryPoint({ name: NODE, points, staysDown: true })).toEqual([true, false, false]);
  });

  it('when the coordinator is killed', async () => {
    expect(await crashAtEveryPoint({ name: 'coordinator', points: COORDINATOR_POINTS })).not.toContain(false);
  });
});
