import { type RoundConfig } from '@secagg/schema';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { advanceSchedule, planCarried, type SpanSchedule } from './span-schedule';

/** A Thursday, on which a week begins. */
const WEEK_START_MS = Date.UTC(2027, 0, 7);
const MINIMUM = { routers: 3, requests: 400, measures: { quality: 250 } };
const createFields = (options: object = {}) =>
  buildSignedFields(
    createSignedLayout({
      measures: ['success', 'quality'],
      pairs: {
        models: ['m'],
        maxRequests: 2500,
        quotas: true,
        maxScores: 250,
        minimum: MINIMUM,
        carry: true,
        ...options,
      },
    }),
  );
const ROUTERS = ['a', 'b', 'c', 'd', 'e', 'f'];
const ALL = { has: () => true };

/** Runs daily rounds at noon, without noise, so a pair opens above 800 requests, and its quality above 250 scores. */
class Fleet {
  fields = createFields();
  schedule: SpanSchedule | undefined;
  retained = new Map<string, { has(round: number): boolean }>(ROUTERS.map((router) => [router, ALL]));
  readonly attempts: [day: number, requestDays: number, scoreDays: number][] = [];
  private readonly traffic: [requests: number, scores: number][] = [];

  get next() {
    const nowMs = WEEK_START_MS + (this.traffic.length + 0.5) * DAY_MS;
    const layout = { keys: ['m:general'], fields: this.fields, pair_minimum: MINIMUM };
    return { layout, startMs: nowMs - DAY_MS, nowMs };
  }

  plan = (): Carried | undefined => planCarried(this.schedule, this.next, { retained: this.retained, quorum: 5 });

  /** The round of day d has the number d + 1. */
  run(days: number, requests: number, scores = 0): this {
    for (let i = 0; i < days; i++) {
      const [{ layout, startMs, nowMs }, carried, day] = [this.next, this.plan(), this.traffic.length];
      this.traffic.push([requests, scores]);
      const { requests: requestDays = 0, scores: scoreDays = 0 } = carried?.keys[0] ?? {};
      if (carried) this.attempts.push([day, requestDays, scoreDays]);
      const add = (count: number, at: 0 | 1) => this.traffic.slice(-count - 1).reduce((sum, one) => sum + one[at], 0);
      const [n, k] = [add(requestDays, 0), add(scoreDays, 1)];
      const counts: Record<string, number> = { samples: n, presence: n, ...(k > 250 && { quality_samples: k }) };
      const sums = Float64Array.from(this.fields, ({ name, scale }) => (n > 800 ? (counts[name] ?? 0) * scale : 0));
      const privacy = { noise_variance_numerator: 0, noise_variance_denominator: 1 };
      const config = { layout, privacy, carried, round: day + 1, start_ms: startMs, round_time_ms: nowMs };
      this.schedule = advanceSchedule(this.schedule, config as unknown as RoundConfig, 6, sums);
    }
    return this;
  }
}

it('never carries a pair that opens in a single round', () =>
  expect(new Fleet().run(30, 1000, 300).attempts).toEqual([]));

it('tries a closed pair in the first round of each week', () => {
  expect(new Fleet().run(22, 200, 50).attempts).toEqual([
    [7, 7, 7],
    [14, 6, 6],
    [21, 6, 6],
  ]);
});

it('carries only the scores of an open pair', () => expect(new Fleet().run(8, 1000, 50).attempts).toEqual([[7, 0, 7]]));

it('does not reach back beyond an opening', () => {
  expect(new Fleet().run(3, 200, 50).run(1, 1000, 50).run(4, 200, 50).attempts).toEqual([[7, 3, 7]]);
});

it('stays weekly if the closed attempt covered less than a week', () => {
  const { attempts } = new Fleet().run(4, 1000, 300).run(11, 10);
  expect(attempts.map(([day]) => day)).toEqual([7, 14]);
});

describe('when a whole week stays closed', () => {
  it('waits four weeks from then on', () => {
    expect(new Fleet().run(64, 50, 20).attempts).toEqual([
      [7, 7, 7],
      [35, 27, 27],
      [63, 27, 27],
    ]);
  });

  it('returns to a week once the count would have passed in one', () => {
    const { attempts } = new Fleet().run(8, 50, 20).run(35, 130, 40);
    expect(attempts.slice(1)).toEqual([
      [35, 27, 27],
      [42, 6, 6],
    ]);
  });

  it('returns to a week once the pair opens in a single round', () => {
    const { attempts } = new Fleet().run(9, 50).run(1, 1000, 300).run(5, 200, 50);
    expect(attempts.at(-1)).toEqual([14, 4, 4]);
  });

  it('lets only the quality wait if the pair opened', () => {
    expect(new Fleet().run(36, 200, 20).attempts.slice(1)).toEqual([
      [14, 6, 0],
      [21, 6, 0],
      [28, 6, 0],
      [35, 6, 27],
    ]);
  });

  it('lets the quality wait for a pair that has four weeks', () => {
    const { attempts } = new Fleet().run(8, 200, 20).run(35, 50, 20);
    expect(attempts.slice(1)).toEqual([
      [14, 6, 0],
      [42, 27, 27],
    ]);
  });
});

describe('when routers lack a round', () => {
  const lack = (fleet: Fleet, router: string, missed: number) =>
    fleet.retained.set(router, { has: (round) => round !== missed });

  it('names those routers', () => {
    const fleet = new Fleet().run(7, 200);
    lack(fleet, 'b', 3);
    lack(fleet, 'e', 5);
    const named = fleet.plan()?.rounds.map(({ round, without = [] }) => `${round}${without.join('')}`);
    expect(named).toEqual(['1', '2', '3b', '4', '5e', '6', '7']);
  });

  it('omits a round that fewer than three quarters have', () => {
    const fleet = new Fleet().run(7, 200);
    for (const router of ['b', 'e']) lack(fleet, router, 3);
    expect(fleet.plan()?.rounds.map(({ round }) => round)).toEqual([1, 2, 4, 5, 6, 7]);
  });

  it('tries in the next round if too few routers were ready', () => {
    const fleet = new Fleet().run(7, 200, 50);
    const { retained } = fleet;
    fleet.retained = new Map([...retained].slice(2));
    fleet.run(1, 200, 50).retained = retained;
    expect(fleet.run(1, 200, 50).attempts).toEqual([[8, 8, 8]]);
  });
});

it('starts again if the fields change', () => {
  const fleet = new Fleet().run(4, 200, 50);
  fleet.fields = createFields({ maxScores: 300 });
  expect(fleet.run(4, 200, 50).attempts).toEqual([[7, 3, 3]]);
});

it('has no schedule without the term', () => {
  const fleet = new Fleet().run(4, 200);
  fleet.fields = createFields({ carry: false });
  expect(fleet.run(4, 200).schedule).toBeUndefined();
});
