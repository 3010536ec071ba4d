import { randomBytes } from 'node:crypto';
import { Database } from '@secagg/journal/sqlite';
import { unsealed } from '@secagg/node-feature/sealed-rows';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RoundConfig } from '@secagg/schema';
import { splitTotals } from '@secagg/schema/internal/layout/carried-totals';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { observationMigrations } from '../observation-migrations';
import { CarriedTotals } from './carried-totals';
import { type ClaimOutcome } from './claims';

const CLUSTER = randomBytes(8).toString('hex');
const KEYS = ['a:general', 'b:general'];
const createFields = (maxScores = 250) => {
  const minimum = { routers: 3, requests: 400, measures: {} };
  const pairs = { models: ['a', 'b'], maxRequests: 2500, quotas: true, maxScores, minimum, carry: true };
  return buildSignedFields(createSignedLayout({ measures: ['success', 'quality'], pairs }));
};
const layout = { keys: KEYS, fields: createFields() };

let database: Database;
let table: CarriedTotals;
beforeEach(() => {
  database = Database.openInMemory(observationMigrations);
  table = new CarriedTotals(database, unsealed);
});
afterEach(() => database.close());

/** Round r takes place on day r. */
function prepare(round: number, carriedKey?: { key: number; requests: number; scores: number }): void {
  const carried = carriedKey && { rounds: [], keys: [carriedKey] };
  const config = { cluster: CLUSTER, round, round_time_ms: round * DAY_MS, layout, carried };
  const totals = new Float64Array(2 * layout.fields.length).fill(round);
  table.put(config as unknown as RoundConfig, splitTotals(layout, (round - 1) * DAY_MS, { totals, isRounded: false }));
}

/** @param opened the state of each key in the published sums */
function publish(round: number, opened: ('closed' | 'requests' | 'all')[] = ['closed', 'closed']): void {
  const isRevealed = (state: string, name: string) =>
    state === 'all' || (state === 'requests' && !/quality/.test(name));
  const sums = Float64Array.from(opened.flatMap((state) => layout.fields.map(({ name }) => +isRevealed(state, name))));
  table.settle(roundKey(CLUSTER, round), 'published', { layout, sums });
}

const end = (round: number, outcome: ClaimOutcome) => table.settle(roundKey(CLUSTER, round), outcome, undefined);

/** Returns the models whose requests can be carried, and those whose scores can. */
function read(round: number, nowMs = round * DAY_MS): string | undefined {
  const retained = table.get(roundKey(CLUSTER, round), layout, nowMs);
  const listModels = (values: object) =>
    Object.keys(values)
      .map((key) => key[0])
      .join('');
  return retained && `${listModels(retained.requests)}/${listModels(retained.scores)}`;
}

it('offers nothing before the outcome is verified', () => {
  prepare(1);
  expect(read(1)).toBeUndefined();
});

it.each<[Parameters<typeof publish>[1], string]>([
  [['closed', 'closed'], 'ab/ab'],
  [['requests', 'closed'], 'b/ab'],
  [['all', 'requests'], '/b'],
])('retains only what %j leaves encrypted', (opened, expected) => {
  prepare(1);
  publish(1, opened);
  expect(read(1)).toBe(expected);
});

it.each(['unused', 'abandoned', 'published'] as const)(
  'retains nothing of a round that is %s without sums',
  (outcome) => {
    prepare(1);
    end(1, outcome);
    expect(table.list()).toEqual([]);
  },
);

describe('with a retained round', () => {
  beforeEach(() => {
    prepare(1);
    publish(1);
  });

  it('deletes a value that a later round opens', () => {
    prepare(2);
    publish(2, ['requests', 'closed']);
    expect(read(1)).toBe('b/ab');
  });

  it.each([
    [{ key: 0, requests: 1, scores: 1 }, 'b/b'],
    [{ key: 0, requests: 1, scores: 0 }, 'b/ab'],
    [{ key: 1, requests: 0, scores: 1 }, 'a/a'],
  ])('allows no third attempt after %j stays closed', (carried, expected) => {
    prepare(2, carried);
    publish(2);
    expect([read(1), read(2)]).toEqual([expected, expected]);
  });

  it.each([
    ['unused', 'ab/ab'],
    ['abandoned', undefined],
    ['published', undefined],
  ] as const)('after an attempt that is %s without sums, has %s', (outcome, expected) => {
    prepare(2, { key: 0, requests: 1, scores: 1 });
    end(2, outcome);
    expect(read(1)).toBe(expected);
  });

  it('survives an abandoned round that carried nothing', () => {
    prepare(2);
    end(2, 'abandoned');
    expect(read(1)).toBe('ab/ab');
  });

  it('ignores a repeated outcome', () => {
    end(1, 'abandoned');
    expect(read(1)).toBe('ab/ab');
  });

  it('deletes it after 28 days', () => {
    const counts = [0, 1].map((lateMs) => (table.deleteExpired(29 * DAY_MS + lateMs), table.list().length));
    expect(counts).toEqual([1, 0]);
  });

  it.each([
    ['the same fields', createFields(), 1],
    ['other fields', createFields(300), 0],
    ['no fields', undefined, 0],
  ])('under a policy with %s', (_, fields, rounds) => {
    table.retainOnly(fields);
    expect(table.list()).toHaveLength(rounds);
  });
});
