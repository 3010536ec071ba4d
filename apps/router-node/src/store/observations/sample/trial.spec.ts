import { type RequestIds } from '@secagg/gateway-formats/request-ids';
import { idsOfLitellm, idsOfPlain, idsOfSpan, type IncomingRow, scoredRequest } from '@secagg/gateway-formats/rows';
import { type RewardObservation, type RoundConfig } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { sumsIn } from '../../../../test/support/own-sums';
import { openRoutingTables, type RoutingTables } from '../../../../test/support/routing-tables';
import { settleClaim } from '../../../../test/support/stored-observations';
import { useTestFolder } from '../../../../test/support/test-directory';
import { chooseData } from '../../../worker/rounds/choose-data';
import { RowAdder } from '../../../worker/ingest/row-adder';
import { RankingIds } from './ranking-ids';
import * as fc from 'fast-check';

const directory = useTestFolder();
const rankingIds = new RankingIds(new Uint8Array(32).fill(1));
const layout = { keys: ['a:t', 'b:t'], fields: defaultFields({ quality: true }), max_requests_per_router: 1000 };
let tables: RoutingTables;
let adder: RowAdder;
let nowMs: number;
let rounds = 0;

function open(maxObservations = 1000): void {
  tables = openRoutingTables({ dataDir: directory(), hash: (text) => `hash of ${text}`, rankingIds, maxObservations });
  adder = new RowAdder(tables, () => nowMs);
}
function restart(maxObservations?: number): void {
  tables.close();
  open(maxObservations);
}
beforeEach(() => {
  nowMs = 1_800_000_000_000;
  open();
});
afterEach(() => tables.close());

/** Ranks an eligible request for model `a`. Without a coin, the request is not in the trial. */
function rank(coin?: number): string {
  tables.trial.addEligible();
  return rankingIds.create('a', coin, ++nowMs);
}
const report = (values: Partial<RewardObservation> = {}, ids?: RequestIds): IncomingRow => ({
  kind: 'observation',
  observation: { model: 'a', task: 't', success: true, latency_s: 1, ...values },
  ids,
});
const score = (id: string): IncomingRow => ({ kind: 'score', request: scoredRequest({ response: id }), quality: 1 });
const add = (...rows: IncomingRow[]) => tables.transaction(() => adder.add(rows));

function prepare() {
  const privacy = { unit: 'request', clip_norm: 2 ** 40 };
  const config = { layout, privacy } as unknown as RoundConfig;
  const data = chooseData(tables, { config }, { requestsPerRequester: 1e9, maxRequests: 1000, nowMs });
  const key = `round-${++rounds}`;
  tables.transaction(() => data.take(key));
  const field = layout.fields.findIndex(({ name }) => name === 'quality_samples');
  return { ...data, key, scores: data.vector[field] / layout.fields[field].scale };
}

describe('a round', () => {
  it('takes named calls and trial requests, but no other routed requests', () => {
    add(
      report(),
      report({ ranking_id: rank(0.01) }),
      report({ ranking_id: rank() }),
      report({ ranking_id: 'private' }),
    );
    const { observations, vector, key } = prepare();
    expect([observations, sumsIn(tables)['a:t'].requests]).toEqual([2, 4]);
    expect(tables.own.readPart(key)).toEqual(vector);
  });
});

it('loses no trial request to a store full of named calls', () => {
  restart(20);
  add(...Array.from({ length: 5 }, () => report({ quality: 1, ranking_id: rank(0.02) })));
  add(...Array.from({ length: 500 }, () => report()));
  expect(prepare().scores).toBe(5);
});

describe('a ranking id', () => {
  it('admits one report, even across a restart', () => {
    const [first, second] = [rank(0), rank(0)];
    add(report({ ranking_id: first }), report({ ranking_id: first }));
    restart();
    add(report({ ranking_id: first }), report({ ranking_id: `${first}==` }), report({ ranking_id: second }));
    expect(tables.trial.describe()).toEqual({ eligible: 2, drawn: 2 });
    expect(prepare().observations).toBe(2);
  });

  it("admits no client's retry, even if another source has reported it first", () => {
    const ids = idsOfPlain('retry');
    const retry = (ids?: RequestIds) => ({ ...report({ ranking_id: rank(0) }, ids), isClientRetry: true });
    add(retry(), report({}, ids));
    add(retry(ids));
    expect(prepare().observations).toBe(0);
  });

  it('does not admit a fallback to another model', () => {
    add(report({ model: 'b', ranking_id: rank(0) }));
    expect(prepare().observations).toBe(0);
  });

  it('expires with the next round, and after a day', () => {
    const beforeRound = rank(0);
    prepare();
    add(report({ ranking_id: beforeRound }));
    const old = rank(0);
    nowMs += 86_400_000;
    add(report({ ranking_id: old }));
    expect(prepare().observations).toBe(0);
  });

  it('has the same length inside and outside the trial', () => {
    expect(rank(0)).toHaveLength(rank().length);
  });

  it('is invalid if it is altered, invented or from another node', async () => {
    const bytes = Buffer.from(rank(0), 'base64url');
    const altered = fc
      .nat(8 * bytes.length - 1)
      .map((bit) => Buffer.from(bytes.map((byte, i) => (i === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte))))
      .map((changed) => changed.toString('base64url'));
    const foreign = fc.constant(new RankingIds(new Uint8Array(32)).create('a', 0, nowMs));
    await fc.assert(
      fc.property(fc.oneof(altered, foreign, fc.string()), (id) => rankingIds.read(id, 'a') === undefined),
      { numRuns: 500 },
    );
    expect(rankingIds.read(bytes.toString('base64url'), 'a')).toMatchObject({ coin: 0, rankedAtMs: nowMs });
  });
});

describe('after a round', () => {
  it('retains the rows and the count if the round was aborted', () => {
    add(...[0.01, 0.03].map((coin) => report({ ranking_id: rank(coin) })));
    settleClaim(tables, prepare().key, 'unused');
    expect([tables.trial.countEligible(), prepare().observations]).toEqual([2, 2]);
  });

  it('forgets only the requests that a published round covered', () => {
    rank();
    prepare();
    add(...[0.01, 0.03].map((coin) => report({ ranking_id: rank(coin) })));
    settleClaim(tables, prepare().key, 'published');
    expect([tables.trial.countEligible(), prepare().observations]).toEqual([1, 0]);
  });
});

describe('a later score', () => {
  it('teaches the node if the request was private', () => {
    add(report({ ranking_id: rank() }, idsOfPlain('x')), score('x'));
    expect([sumsIn(tables)['a:t'].scored, prepare().scores]).toEqual([1, 0]);
  });

  it.each([true, false])('enters the round if the trial request succeeded (%s)', (success) => {
    add(report({ success, ranking_id: rank(0) }, idsOfPlain('x')), score('x'));
    expect(prepare()).toMatchObject({ observations: 1, scores: Number(success) });
  });
});

describe('if only one report of a call has the ranking id', () => {
  const times = { start: 1_800_000_000, end: 1_800_000_001 };
  const orders = ['012', '021', '102', '120', '201', '210'];
  function addInOrder(order: string, rankingId: string): void {
    const rows = [
      report({ ranking_id: rankingId }, idsOfLitellm('response', times)),
      report({}, idsOfSpan({ trace: 't', span: 'inner', parent: 'outer', response: 'response' }, times)),
      report({}, idsOfSpan({ trace: 't', span: 'outer' }, times)),
    ];
    for (const position of order) add(rows[Number(position)]);
  }

  it.each(orders)('keeps a private request out of rounds (order %s)', (order) => {
    addInOrder(order, rank());
    expect(prepare().observations).toBe(0);
  });

  it.each(['01', '10', '0110'])('counts a trial request once (order %s)', (order) => {
    addInOrder(order, rank(0));
    add(score('response'));
    expect(prepare()).toMatchObject({ observations: 1, scores: 1 });
  });
});
