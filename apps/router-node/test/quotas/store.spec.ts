/** Runs rounds with quotas through the store's services, with their queue, transactions and account. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { checkScores } from '../../src/monitoring/problems';
import { ObservationTable } from '../../src/store/observations/rows/observations';
import { countOutcomes } from '../../src/store/observations/claims/outcomes';
import { PairBuckets } from '../../src/store/observations/sample/pair-buckets';
import { PlaceTable } from '../../src/store/observations/sample/place-table';
import { QuotaSampler } from '../../src/store/observations/sample/quota-sampler';
import { RowSum } from '../../src/worker/rounds/sum-rows';
import { createLayout, sumRound } from '../support/summed-rounds';
import {
  abortRoundAfter,
  adopt,
  CLUSTER,
  expireAfter,
  LIMIT,
  listNotes,
  listOutcomes,
  next,
  open,
  openWithoutPolicy,
  PERIOD_MS,
  PLACES,
  report,
  RETENTION_MS,
  runRound,
  score,
  sign,
  store,
} from './quota-store';

describe('with a busy pair', () => {
  beforeEach(async () => {
    await open(sign(true), { scoresPerPair: 50 });
    await report('b', 60, { quality: 0 });
    for (let batch = 0; batch < 10; batch++) await report('a', 500);
    await report('private', 2000);
  });

  it('stores at most half as many rows again as there are places', async () => {
    expect((await store.service.status()).waiting).toBeLessThanOrEqual(1.5 * (2 * PLACES + 60));
  });

  it('accounts for every request, and leaves no row after the round', async () => {
    const sums = await runRound();
    expect(sums).toMatchObject({ 'a:general': { samples: LIMIT }, 'b:general': { samples: 60, quality_samples: 60 } });
    expect(await listOutcomes()).toEqual([{}, { published: LIMIT + 60, unsampled: 5000 - LIMIT, unlisted: 2000 }]);
    expect(await store.service.status()).toMatchObject({ waiting: 0, taken: 0 });
  });

  it('offers the same rows again after an abort and a restart', async () => {
    await score(60, 1000);
    const first = await runRound('unused');
    await store.restart({ ...CLUSTER, scoresPerPair: 50 });
    expect(first['a:general'].quality_samples).toBe(50);
    expect(await runRound()).toEqual(first);
  });

  it('returns the rows if the preparation fails after the claim', async () => {
    jest.spyOn(QuotaSampler.prototype, 'select').mockImplementationOnce(() => {
      throw new Error('disk I/O error');
    });
    await expect(runRound()).rejects.toThrow('disk I/O error');
    expect(await runRound()).toMatchObject({ 'a:general': { samples: LIMIT } });
  });
});

describe('while a round reads its rows', () => {
  /** Starts the calls when the round reads its first rows, and returns whether they finished before it had read all. */
  async function interrupt(call: () => Promise<unknown>) {
    let [isAnswered, wasAnswered, clockMs] = [false, false, 0];
    let answer: Promise<unknown> | undefined;
    const { add } = RowSum.prototype as { add: (this: RowSum, ...args: Parameters<RowSum['add']>) => void };
    // Only the round's steps take time, so its share lets all other jobs finish.
    jest.spyOn(performance, 'now').mockImplementation(() => clockMs);
    jest.spyOn(RowSum.prototype, 'add').mockImplementation(function (this: RowSum, rows) {
      clockMs += 1;
      wasAnswered = isAnswered;
      answer ??= call().finally(() => (isAnswered = true));
      add.call(this, rows);
    });
    const sums = await runRound();
    return { sums, wasAnswered, answer: await answer };
  }

  beforeEach(async () => {
    await open(sign(true));
    await report('a', 10);
    await report('b', 20);
  });

  it('accepts reports for the next round', async () => {
    const { sums, wasAnswered } = await interrupt(() => report('b', 5));
    expect([wasAnswered, sums['b:general'].samples]).toEqual([true, 20]);
    expect(await runRound()).toMatchObject({ 'b:general': { samples: 5 } });
  });

  it('lets no score change a claimed row', async () => {
    const { sums, answer } = await interrupt(() => score(10, 20));
    expect(answer).toMatchObject({ accepted: 0, skipped: { request_taken: 20 } });
    expect(sums['b:general'].quality_samples).toBe(0);
  });

  it('lets no ranking id withdraw a claimed row', async () => {
    next.sequence = 10;
    const { sums } = await interrupt(() => report('b', 20, { ranking_id: 'private' }));
    expect(sums['b:general'].samples).toBe(20);
  });

  it('reports the claimed rows as taken', async () => {
    expect((await interrupt(() => store.service.status())).answer).toMatchObject({ waiting: 0, taken: 30 });
  });

  it('shows each request once in the account', async () => {
    const { wasAnswered, answer } = await interrupt(listOutcomes);
    expect([wasAnswered, answer]).toEqual([true, [{}, { in_round: 30 }]]);
  });

  it.each<[string, () => Promise<unknown>]>([
    ['retention', () => store.service.deleteExpired(Number.MAX_SAFE_INTEGER)],
    ['a policy', () => store.service.setSignedPairs(sign(false).pairs)],
  ])('defers %s', async (_, call) => {
    const { sums, wasAnswered } = await interrupt(call);
    expect([wasAnswered, sums['b:general'].samples]).toEqual([false, 20]);
  });
});

describe.each([true, false])('when a policy switches quotas to %s', (quotas) => {
  beforeEach(async () => {
    await open(sign(quotas));
    await adopt(sign(!quotas));
    await report('a', 10);
    store.nowMs += PERIOD_MS;
  });

  it('discards the waiting rows, and starts a new period', async () => {
    next.startMs = await adopt(sign(quotas));
    expect(next.startMs).toBe(store.nowMs);
    await report('a', 3);
    expect(await runRound()).toMatchObject({ 'a:general': { samples: 3 } });
    expect(await listOutcomes()).toEqual([{}, { published: 3 }, { period_restarted: 10 }]);
  });

  it('skips a round until the store has switched', async () => {
    await expect(runRound()).rejects.toMatchObject({ code: 'policy' });
    expect(await store.service.status()).toMatchObject({ waiting: 10, claims: [] });
  });

  it('switches at the next attempt if the first one fails', async () => {
    const { set } = PairBuckets.prototype as {
      set: (this: PairBuckets, ...args: Parameters<PairBuckets['set']>) => void;
    };
    jest.spyOn(PairBuckets.prototype, 'set').mockImplementationOnce(function (this: PairBuckets, signed) {
      set.call(this, signed);
      throw new Error('disk full');
    });
    await expect(adopt(sign(quotas))).rejects.toThrow('disk full');
    await adopt(sign(quotas));
    expect((await store.service.status()).waiting).toBe(0);
  });
});

it('returns nothing from a claim that preceded a switch', async () => {
  await open(sign(true));
  await report('a', 10);
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
  await runRound('unused');
  await adopt(sign(false));
  await store.service.settleClaim(settle.mock.calls[0][0]);
  expect(await store.service.status()).toMatchObject({ waiting: 0, taken: 0 });
  expect(await listOutcomes()).toEqual([{ expired: 10 }]);
});

it('starts a new period if quotas and periods begin together', async () => {
  await open(sign(false), {}, false);
  store.nowMs += PERIOD_MS;
  expect(await adopt(sign(true))).toBe(store.nowMs);
});

it('skips a round whose pairs differ from those of the store', async () => {
  await open(sign(true));
  await adopt(sign(true, ['a', 'c']));
  await expect(runRound()).rejects.toMatchObject({ code: 'policy' });
});

it('counts the reports that precede the first policy of a new node', async () => {
  await openWithoutPolicy(sign(true));
  await report('a', 10);
  expect(await adopt(sign(true))).toBeUndefined();
  expect(await runRound()).toMatchObject({ 'a:general': { samples: 10 } });
});

it('accounts for the unlisted rows that a round without a period deletes', async () => {
  await open(sign(true), {}, false);
  await report('a', 10);
  await report('private', 4);
  await runRound();
  expect(await listOutcomes()).toEqual([{}, { published: 10, unlisted: 4 }]);
});

describe.each([true, false])('with quotas %s and a small store', (quotas) => {
  beforeEach(() => open(sign(quotas), { maxObservations: 450, maxRememberedRequests: 1000 }));

  it('assigns the evicted requests of a missed round to its period', async () => {
    await runRound();
    await report('a', 2000);
    const period = { startMs: store.nowMs, endMs: (store.nowMs += PERIOD_MS) };
    const missed: KnownRound = { ...sumRound(createLayout(), [], 7), isOurs: false, timeMs: store.nowMs, period };
    await store.service.learnRounds({ added: [missed], kept: [roundKey(missed.cluster, 7)] });
    next.startMs = store.nowMs;
    await report('a', 3000);
    const listTotals = async (): Promise<number[]> =>
      (await listOutcomes()).map((outcomes) => (Object.values(outcomes) as number[]).reduce((a, b) => a + b, 0));
    expect(await listTotals()).toEqual([3000, 2000, 0]);
    const { counted, omitted } = await store.service.forecast({ markMs: next.startMs });
    expect(counted + omitted.unsampled).toBe(3000);
    await runRound();
    expect(await listTotals()).toEqual([0, 3000, 2000, 0]);
  });

  it('counts the scores that find no stored row as unmatched', async () => {
    await report('b', 20);
    await report('a', 3000);
    const { waiting } = await store.service.status();
    await score(0, 3020);
    await score(3020, 7);
    expect((await store.service.status()).rowCounts).toMatchObject({ scores: 3027, unmatchedScores: 3027 - waiting });
  });

  it('counts an early score as matched once its request is stored', async () => {
    await score(0, 7);
    await report('a', 5);
    expect((await store.service.status()).rowCounts.unmatchedScores).toBe(2);
  });

  it.each(['before', 'after'])('notes only wrong ids if scores arrive %s unsampled requests', async (order) => {
    await report('a', 1000);
    if (order === 'before') await score(1000, 500);
    await report('a', 500);
    if (order === 'after') await score(1000, 500);
    const status = await store.service.status();
    expect(status.rowCounts.unmatchedScores).toBeGreaterThan(100);
    expect(checkScores(status)).toEqual([]);
    await score(9000, 60);
    expect(checkScores(await store.service.status())[0].detail).toMatch(/^60 of the 560 scores/);
  });

  it('has a note on the limit that applies', async () => {
    expect(await listNotes()).toEqual(quotas ? ['quota_limited'] : []);
    await report('a', 451);
    expect(await listNotes()).toEqual([quotas ? 'quota_limited' : 'store_full']);
  });
});

it('divides maxRequestsPerRound equally among the pairs, and reports the effect', async () => {
  await open(sign(true), { maxRequestsPerRound: 60 });
  const prepare = jest.spyOn(store.service, 'prepare');
  await report('a', 500);
  expect(await runRound()).toMatchObject({ 'a:general': { samples: 30 } });
  const { warnings } = await (prepare.mock.results[0].value as ReturnType<typeof store.service.prepare>);
  expect(warnings).toMatchObject([
    { reason: 'node_limit_reached', detail: expect.stringContaining('left out 70') as string },
  ]);
});

describe('when every round aborts while reports arrive', () => {
  it('retains no more lists than pairs after all rows have expired', async () => {
    const addList = jest.spyOn(PlaceTable.prototype, 'addList');
    await open(sign(true));
    for (let round = 0; round < 10; round++) await abortRoundAfter(() => report('a', 1));
    await expireAfter(RETENTION_MS + HOUR_MS);
    const places = addList.mock.contexts[0] as PlaceTable;
    expect(places.countWaiting().length).toBeLessThanOrEqual(1);
  });
});

describe('when a policy adds a model during a round that aborts', () => {
  it('forecasts only the requests that the next round counts', async () => {
    await open(sign(true, ['a', 'c']), {}, false);
    await report('b', 10);
    await abortRoundAfter(() => adopt(sign(true), false));
    await report('b', 3);
    const { counted } = await store.service.forecast({});
    // The harness announces all rounds under one layout, so the next round needs a new harness.
    await store.service.close();
    await open(sign(true), {}, false);
    const sums = await runRound();
    expect(counted).toBe(sums['b:general'].samples);
  });
});

describe('when retention deletes the rows of a quiet pair during a stall', () => {
  it('leaves the later requests of a busy pair in the current period', async () => {
    await open(sign(true));
    await report('b', 900);
    store.nowMs += RETENTION_MS - HOUR_MS;
    // A change of the signed tasks starts a new period, as a missed round does.
    const terms = { minMs: PERIOD_MS, layout: sign(true), tasks: ['code'], tasksSinceMs: store.nowMs };
    await store.service.setPeriodTerms(terms);
    for (let batch = 0; batch < 10; batch++) await report('a', 500);
    const countCurrent = async () => countOutcomes((await store.service.describeAccount()).current.outcomes);
    expect(await countCurrent()).toBe(5000);
    await expireAfter(2 * HOUR_MS);
    expect(await countCurrent()).toBe(5000);
  });
});

describe('after a switch of quotas', () => {
  it('describes only the new sample in the status', async () => {
    await open(sign(true));
    for (let batch = 0; batch < 10; batch++) await report('a', 500);
    store.nowMs += PERIOD_MS;
    await adopt(sign(false));
    await report('a', 3);
    expect((await store.service.status()).sampling).toEqual({ reported: 3, sampled: 3, rate: 1 });
  });

  it('accounts for the requests of an aborted round without a period', async () => {
    await open(sign(true), {}, false);
    await report('a', 10);
    await abortRoundAfter(() => adopt(sign(false), false));
    const { current, finished } = await store.service.describeAccount();
    expect([current, ...finished].reduce((sum, { outcomes }) => sum + countOutcomes(outcomes), 0)).toBe(10);
  });

  it('counts each unlisted request once if the first attempt failed', async () => {
    await open(sign(true));
    await report('private', 10);
    jest.spyOn(PairBuckets.prototype, 'set').mockImplementationOnce(() => {
      throw new Error('disk full');
    });
    await expect(adopt(sign(false))).rejects.toThrow('disk full');
    await adopt(sign(false));
    expect((await store.service.status()).unlistedSkipped).toBe(10);
  });
});

it('does not read the rows of a large store for a forecast with requestsPerRequester', async () => {
  await open(sign(true), { requestsPerRequester: 5 });
  await report('a', 50, { requester: 'one' });
  expect(await store.service.forecast({})).toMatchObject({ counted: 5 });
  jest.spyOn(ObservationTable.prototype, 'counts').mockReturnValue({ waiting: 200_001, taken: 0 });
  expect(await store.service.forecast({})).toMatchObject({ counted: 50 });
});
