/** The gate's version of five-weeks.scheduled.spec.ts. The week ends after three days. */
import { type RewardObservation } from '@secagg/schema';
import { waitUntilPrepared } from '@secagg/testbed/held-round';
import { type CheckedValue, DailyFleet } from './support/daily-fleet';

jest.setTimeout(600_000);

const IDS = ['berlin', 'lagos', 'lima', 'osaka'];
/** The noise exceeds this many standard errors in two of a billion values. */
const TOLERANCE = 6;

const listRequests = (model: string, count: number, scores = 0): RewardObservation[] =>
  Array.from({ length: count }, (_, i) => ({
    model,
    task: 'general',
    success: i % 5 > 0,
    latency_s: 1 + (i % 3),
    ...(i < scores && { quality: 0.9 }),
  }));

/** No day has enough requests for `rare`, or enough scores for `busy`. Only one router uses `lone`. */
const TRAFFIC = Object.fromEntries(
  IDS.map((id) => [
    id,
    [...listRequests('busy', 600, 50), ...listRequests('rare', 150), ...listRequests('lone', id === 'lima' ? 900 : 0)],
  ]),
);

const daily = new DailyFleet(IDS);
const { fleet } = daily;
let values: CheckedValue[];

beforeAll(async () => {
  await daily.start('--models busy,rare,lone', 3);
  await daily.runDay(TRAFFIC);
  await fleet.stopNode('osaka');
  await daily.runDay(TRAFFIC);
  await fleet.startNodes();
  await daily.runDay(TRAFFIC);

  const round = await daily.announce(TRAFFIC);
  await waitUntilPrepared([fleet.node('lagos').client], round.number);
  await fleet.stopNode('lagos');
  await fleet.startNode('lagos');
  await daily.finish(round, TRAFFIC);
  values = daily.listValues();
});
afterAll(() => fleet.close());

describe('a fleet in which one member misses a day, and another restarts', () => {
  it('publishes the busy pair daily, and the rest with the week', () => {
    expect(values.map(({ key, value, days }) => `${key} ${value} ${days.join()}`)).toEqual([
      'busy:general requests 0',
      'busy:general requests 1',
      'busy:general requests 2',
      'busy:general requests 3',
      'busy:general scores 0,1,2,3',
      'rare:general requests 0,1,2,3',
    ]);
  });

  it('publishes the true counts and means', () => {
    const errors = values.flatMap(({ error, countError = 0 }) => [error, countError]);
    expect(Math.max(...errors.map(Math.abs))).toBeLessThan(TOLERANCE);
  });

  it('needs one more router for the member that lacks a day', () => {
    const { carried, min_participants_per_group: minimum } = daily.days[3].config;
    expect([carried?.rounds.map(({ without }) => without), minimum]).toEqual([[undefined, ['osaka'], undefined], 4]);
  });

  it("leaves one router's model encrypted, although it was tried again", () => {
    const { config, result } = daily.days[3];
    expect(config.carried?.keys.map(({ key }) => config.layout.keys[key])).toContain('lone:general');
    expect(result.withheld).toContainEqual({ key: 'lone:general', reason: 'few_routers' });
  });
});
