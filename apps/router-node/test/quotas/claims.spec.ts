/** Checks the work and the account of claims with quotas, through retries, crashes and new policies. */
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { ObservationTable } from '../../src/store/observations/rows/observations';
import { WaitingRows } from '../../src/store/observations/rows/waiting-rows';
import { Claims } from '../../src/store/observations/claims/claims';
import { addOutcomes, countOutcomes } from '../../src/store/observations/claims/outcomes';
import { QuotaSampler } from '../../src/store/observations/sample/quota-sampler';
import { RowSum } from '../../src/worker/rounds/sum-rows';
import {
  abortRoundAfter,
  adopt,
  CLUSTER,
  expireAfter,
  LIMIT,
  listOutcomes,
  next,
  open,
  PLACES,
  report,
  RETENTION_MS,
  runRound,
  sign,
  store,
} from './quota-store';

async function crashUnassigned(beforeCrash?: () => Promise<void>): Promise<string> {
  jest.spyOn(Claims.prototype, 'assignNextChunk').mockReturnValue(true);
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
  await runRound('unused');
  const claimed = settle.mock.calls[0][0].roundKey;
  await beforeCrash?.();
  await store.service.close();
  jest.restoreAllMocks();
  return claimed;
}

it('returns to its limits in the retry of several aborted rounds', async () => {
  await open(sign(true), { maxObservations: 450 });
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValue();
  for (let attempt = 0; attempt < 8; attempt++) {
    await report('a', 110);
    next.startMs = store.nowMs;
    await runRound('unused');
  }
  const claims = settle.mock.calls.map(([claim]) => claim);
  settle.mockRestore();
  for (const claim of claims) await store.service.settleClaim(claim);
  await runRound('unused');
  expect(await store.service.status()).toMatchObject({ waiting: 100, sampling: { reported: 880 } });
});

describe.each([true, false])('when the store refills before every retry (periods: %s)', (hasPeriods) => {
  const fill = () => Promise.all([report('a', PLACES), report('private', PLACES)]);

  beforeEach(async () => {
    await open(sign(true), {}, hasPeriods);
    await fill();
  });

  it('evicts nothing between the abort and the contribution', async () => {
    const evict = jest.spyOn(ObservationTable.prototype, 'evict');
    const add = jest.spyOn(RowSum.prototype, 'add');
    await abortRoundAfter(fill);
    await runRound();
    expect(evict.mock.invocationCallOrder[0]).toBeGreaterThan(add.mock.invocationCallOrder.at(-1)!);
  });

  it('never holds more than two samples, and accounts for every request', async () => {
    for (let attempt = 0; attempt < 4; attempt++) {
      await abortRoundAfter(fill);
      expect((await store.service.status()).waiting).toBe(4 * PLACES);
    }
    await runRound();
    const left = { unsampled: 5 * PLACES - LIMIT, unlisted: 5 * PLACES };
    const outcomes = await listOutcomes();
    // Without periods, the harness dates every round before these reports, so only their total is meaningful.
    expect(hasPeriods ? outcomes[1] : addOutcomes(...outcomes)).toEqual({ published: LIMIT, ...left });
    expect((await store.service.status()).expiry.counts).toMatchObject(hasPeriods ? left : { unsampled: 0 });
  });

  it('selects the same rows after it has evicted the surplus', async () => {
    await abortRoundAfter(() => Promise.all([report('a', PLACES, { success: false }), report('private', PLACES)]));
    const first = await runRound('unused');
    expect(await runRound()).toEqual(first);
  });
});

it("dates a retry's evicted rows by their arrival", async () => {
  await open(sign(true));
  await runRound();
  await report('a', PLACES);
  await abortRoundAfter(() => report('a', 900));
  next.startMs = store.nowMs;
  await runRound();
  const { finished } = await store.service.describeAccount();
  expect(finished.map(({ outcomes }) => countOutcomes(outcomes))).toEqual([900, PLACES, 0]);
});

describe('after a crash that left a claim unassigned', () => {
  let claimed: string;

  beforeEach(async () => {
    await open(sign(true));
    await report('a', 10);
    claimed = await crashUnassigned(() => report('a', 3));
  });

  it('cancels the claim without writing or reviewing its rows', async () => {
    const assign = jest.spyOn(ObservationTable.prototype, 'assignChunk');
    const review = jest.spyOn(QuotaSampler.prototype, 'reviewPairs');
    await store.open(CLUSTER);
    await store.service.cancelClaimsExcept([]);
    expect(await listOutcomes()).toEqual([{ waiting: 13 }]);
    expect([assign.mock.calls, review.mock.calls]).toEqual([[], []]);
    expect(await runRound()).toMatchObject({ 'a:general': { samples: 13 } });
  });

  it.each<Record<string, string>>([{}, { a: 'openai/a' }])(
    'never offers published rows again, with the aliases %j',
    async (models) => {
      await store.open(CLUSTER, { models, tasks: {} });
      await store.service.cancelClaimsExcept([claimed]);
      await store.service.settleClaim({ roundKey: claimed, outcome: 'published' });
      expect(await listOutcomes()).toEqual([{ waiting: 3 }, { published: 10 }]);
    },
  );
});

it('counts a claim once, before its rows are assigned', async () => {
  await open(sign(true));
  await report('a', 10);
  const count = jest.spyOn(WaitingRows.prototype, 'countByArrival');
  const assign = jest.spyOn(ObservationTable.prototype, 'assignChunk');
  await runRound();
  const orders = count.mock.invocationCallOrder.filter((_, i) => count.mock.calls[i][0] !== null);
  expect(orders.map((order) => order < assign.mock.invocationCallOrder[0])).toEqual([true]);
});

it('counts each request once if retention deletes claimed rows', async () => {
  await open(sign(true), {}, false);
  await report('a', 10);
  await abortRoundAfter(async () => {
    await listOutcomes();
    await expireAfter(RETENTION_MS + HOUR_MS);
    expect(await listOutcomes()).toEqual([{}, { in_round: 10 }]);
  });
});

it('evicts the rows of an added model without reading other pairs', async () => {
  await open(sign(true));
  await report('a', 1200);
  await report('c', 1200);
  const list = jest.spyOn(WaitingRows.prototype, 'listByIds');
  await adopt(sign(true, ['a', 'b', 'c']));
  expect(list).not.toHaveBeenCalled();
  expect(await listOutcomes()).toEqual([{ waiting: LIMIT, unsampled: 1200 - LIMIT, unlisted: 1200 }]);
});

it.each([true, false])('stays exact if a restart lowers maxObservations (periods: %s)', async (hasPeriods) => {
  await open(sign(true), {}, hasPeriods);
  await report('a', 300);
  const claimed = await crashUnassigned();
  await store.open({ ...CLUSTER, maxObservations: 180 });
  await store.service.cancelClaimsExcept([claimed]);
  await store.service.settleClaim({ roundKey: claimed, outcome: 'published' });
  expect(addOutcomes(...(await listOutcomes()))).toEqual({ published: 100, unsampled: 200 });
});

it('drops the trimmed rows of a model that was added during a round', async () => {
  await open(sign(true));
  await report('c', 1200);
  await abortRoundAfter(() => adopt(sign(true, ['a', 'b', 'c'])));
  expect(addOutcomes(...(await listOutcomes()))).toEqual({ unlisted: 1200 });
});

it('drops moved rows after a crash between the return and the review', async () => {
  await open(sign(true));
  await report('c', 50);
  jest.spyOn(QuotaSampler.prototype, 'reviewReturnedRows').mockImplementationOnce(() => {
    throw new Error('crash');
  });
  await abortRoundAfter(() => adopt(sign(true, ['a', 'b', 'c']))).catch(() => undefined);
  await store.restart(CLUSTER);
  await store.service.cancelClaimsExcept([]);
  expect(addOutcomes(...(await listOutcomes()))).toEqual({ unlisted: 50 });
});

it.each(['published', 'unused'] as const)('stays exact after a crash within the eviction (%s)', async (outcome) => {
  await open(sign(true));
  const fill = async () => {
    for (const model of ['a', 'b', 'private']) await report(model, PLACES);
  };
  await fill();
  await abortRoundAfter(fill);
  const { evict } = ObservationTable.prototype as { evict: (ids: readonly number[]) => void };
  jest
    .spyOn(ObservationTable.prototype, 'evict')
    .mockImplementationOnce(evict)
    .mockImplementationOnce(() => {
      throw new Error('crash');
    });
  const claimed = await crashUnassigned();
  await store.open(CLUSTER);
  await store.service.cancelClaimsExcept([claimed]);
  await store.service.settleClaim({ roundKey: claimed, outcome });
  if (outcome === 'unused') await runRound();
  expect(addOutcomes(...(await listOutcomes()))).toEqual({ published: 200, unsampled: 3800, unlisted: 2000 });
});
