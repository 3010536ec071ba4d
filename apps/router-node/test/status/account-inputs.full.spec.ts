/** Checks the account of signals and observations, in fleets with and without periods. */
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { createPayload } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const PERIOD_MS = 60_000;
const SETTINGS = { cluster: 'ab'.repeat(8) as never, signalPeriodsDisjoint: true };
const directory = useTestFolder();
let store: SharingStore;
let startMs: number | undefined;
let sequence = 0;

async function putSignal(requests: number, model = 'a'): Promise<void> {
  store.nowMs += 1000;
  const signal = {
    schema_version: 1,
    aggregation_round: ++sequence,
    participant_count: 1,
    cluster_hash: SETTINGS.cluster,
    timestamp: new Date(store.nowMs).toISOString(),
    request_bounds: { latency_s: 60 },
    reward_signals: { [`${model}:general`]: { total_samples: requests, success_rate: 1, avg_latency: 1 } },
  };
  await store.service.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
}

async function report(length: number, model = 'a'): Promise<void> {
  await store.report(Array.from({ length }, () => createPayload(model, model, store.nowMs)));
}

async function joinRound(outcome: ClaimOutcome = 'published'): Promise<void> {
  store.nowMs += PERIOD_MS;
  await store.runRound({ startMs, minParticipantsPerGroup: 3 }, outcome);
  if (outcome !== 'unused') startMs &&= store.nowMs;
}

/** Returns the current period first, and omits the empty round that announced the catalogue. */
async function listOutcomes(): Promise<object[]> {
  const { current, finished } = await store.service.describeAccount();
  return [current, ...finished.filter(({ round }) => round !== 1)].map(({ outcomes }) => outcomes);
}

describe.each([
  ['with periods', true],
  ['without periods', false],
])('%s', (_fleet, hasPeriods) => {
  beforeEach(async () => {
    store = SharingStore.withPairs(directory(), { models: ['a'], periodMs: hasPeriods ? PERIOD_MS : undefined });
    startMs = hasPeriods ? store.nowMs : undefined;
    await store.open(SETTINGS);
    await joinRound();
  });
  afterEach(() => store.service.close());

  describe.each([
    ['signals', putSignal],
    ['observations', report],
  ])('and %s', (input, send) => {
    beforeEach(() => send(30));

    it.each(['published', 'abandoned'] as const)('counts requests once if a retried round is %s', async (outcome) => {
      await joinRound('unused');
      await send(10);
      expect(await listOutcomes()).toEqual([{ waiting: 40 }]);
      await joinRound(outcome);
      await store.restart(SETTINGS);
      expect(await listOutcomes()).toEqual([{}, { [outcome]: 40 }]);
      expect((await store.service.describeAccount()).finished[0].isApproximate).toBe(input === 'signals');
    });

    it('counts unlisted requests once', async () => {
      await send(7, 'private');
      expect(await listOutcomes()).toEqual([{ waiting: 30, unlisted: 7 }]);
      await joinRound();
      expect(await listOutcomes()).toEqual(
        hasPeriods ? [{}, { published: 30, unlisted: 7 }] : [{ unlisted: 7 }, { published: 30 }],
      );
    });

    it('counts the requests that retention deletes', async () => {
      store.nowMs += 169 * HOUR_MS;
      await store.service.deleteExpired();
      // Without periods, the listed pairs of a signal never expire.
      const outcome = input === 'signals' && !hasPeriods ? 'waiting' : 'expired';
      expect(await listOutcomes()).toEqual([{ [outcome]: 30 }]);
    });
  });

  it('counts the observations that a signal displaces once', async () => {
    await report(3);
    await putSignal(30);
    expect(await listOutcomes()).toEqual([{ waiting: 30, displaced: 3 }]);
    await joinRound();
    expect(await listOutcomes()).toEqual(
      hasPeriods ? [{}, { published: 30, displaced: 3 }] : [{ waiting: 3 }, { published: 30 }],
    );
  });
});
