/** Checks the outcomes of reports against the store's responses, and against the account, which counts independently. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import * as fc from 'fast-check';
import { describeOutcomes } from '../../src/monitoring/report-outcomes';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { addOutcomes } from '../../src/store/observations/claims/outcomes';
import { RankingIds } from '../../src/store/observations/sample/ranking-ids';
import { createPayload, createSpan, wrapSpans } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { createLayout, sumRound } from '../support/summed-rounds';
import { useTestFolder } from '../support/test-directory';

const PERIOD_MS = 60_000;
const PAIR_LIMIT = 20;
const SETTINGS = {
  cluster: 'ab'.repeat(8) as never,
  maxObservations: 100,
  maxRequestsPerRound: 50,
  signalPeriodsDisjoint: true,
};
const directory = useTestFolder();
let store: SharingStore;
let startMs: number;
/** The reports that the store's responses have listed as accepted since its latest start. */
let accepted: number;

jest.setTimeout(300_000);

function open(quotas = false): Promise<void> {
  const layout = createSignedLayout({
    input: quotas ? 'requests' : 'signals',
    pairs: { models: ['a', 'b'], maxRequests: PAIR_LIMIT, quotas, proofs: false },
  });
  return openWith(layout);
}

async function openWith(layout: SignedLayout): Promise<void> {
  const cluster = { layout, privacy_units: ['request' as const], periods: { min_ms: PERIOD_MS } };
  store = new SharingStore(mkdtempSync(join(directory(), 'store-')), cluster);
  startMs = store.nowMs;
  accepted = 0;
  await store.open(SETTINGS);
  await store.service.setSignedPairs(layout.pairs);
  await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
}

async function restart(): Promise<void> {
  await store.restart(SETTINGS);
  accepted = 0;
}

async function send(...args: Parameters<SharingStore['report']>): Promise<void> {
  const { answer, problem } = await store.report(...args);
  expect([problem, answer.rejected]).toEqual([undefined, []]);
  accepted += answer.accepted;
}

async function report(model: string, length: number, change: object = {}, endMs = store.nowMs): Promise<object[]> {
  const calls = Array.from({ length }, () => createPayload(model, model, endMs, change));
  await send(calls);
  return calls;
}

/** Reports the calls again, now with ranking ids. */
function revealRouting(calls: readonly object[], createId = (): string => 'private'): Promise<void> {
  return send(calls.map((call) => ({ ...call, secagg: { ranking_id: createId() } })));
}

const createTrialId = (): string => new RankingIds(store.identity.secretKey).create('a', 0, store.nowMs + 1);

let callIds = 0;
/** Reports a failure, and then the retries of the same call. */
function reportRetries(retries: number): Promise<object[]> {
  const failure = { status: 'failure', error_information: { error_code: '500' } };
  return report('a', 1 + retries, { ...failure, litellm_call_id: `retried-${(callIds += 1)}` });
}

async function joinRound(outcome: ClaimOutcome = 'published'): Promise<void> {
  store.nowMs += PERIOD_MS;
  await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 }, outcome);
  if (outcome !== 'unused') startMs = store.nowMs;
}

/** Runs `act` between the contribution and its settlement. */
async function joinRoundAround(act: () => Promise<unknown>, outcome: ClaimOutcome): Promise<void> {
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
  await joinRound(outcome);
  const [[settlement]] = settle.mock.calls;
  settle.mockRestore();
  await act();
  await store.service.settleClaim(settlement);
}

async function missRound(): Promise<void> {
  store.nowMs += PERIOD_MS;
  const period = { startMs, endMs: store.nowMs };
  const round = { ...sumRound(createLayout(), [], 1000), isOurs: false, timeMs: store.nowMs + 1000, period };
  startMs = store.nowMs;
  await store.service.learnRounds({ added: [round], kept: [`${round.cluster}/${round.round}`] });
}

async function expire(): Promise<void> {
  store.nowMs += 169 * HOUR_MS;
  await store.service.deleteExpired();
  store.startEpoch();
}

/** Also checks that the outcomes add up to the number in the responses. */
async function readOutcomes(): Promise<Record<string, number>> {
  const forecast = await store.service.forecast({ markMs: startMs });
  const reports = describeOutcomes(forecast.accepted, { skipped: {}, rejected: {} }, true);
  expect(reports.accepted).toBe(accepted);
  return { counted: reports.outcomes.counted, ...reports.outcomes.omitted };
}

/** Returns the account in the form of `readOutcomes`. */
async function readAccount(): Promise<Record<string, number>> {
  const { current, finished } = await store.service.describeAccount();
  const all = addOutcomes(...[current, ...finished].map(({ outcomes }) => outcomes));
  const { waiting = 0, in_round: inRound = 0, published = 0, ...omitted } = all;
  return { counted: waiting + inRound + published, ...omitted };
}

describe('with one store', () => {
  beforeEach(() => open());
  afterEach(() => store.service.close());

  describe('the account gives a request one outcome', () => {
    it('if a retry finds the store full', async () => {
      await report('a', 1000);
      await reportRetries(100);
      const account = await readAccount();
      expect(Object.values(account).reduce((sum, requests) => sum + requests)).toBe(1101);
      expect(await readOutcomes()).toEqual(account);
    });

    it('if its ranking id arrives after its round', async () => {
      const calls = await report('a', 5);
      await joinRound();
      await revealRouting(calls);
      expect([await readAccount(), await readOutcomes()]).toEqual([{ counted: 5 }, { counted: 5 }]);
    });
  });

  it('moves a waiting request when a later report excludes it', async () => {
    await revealRouting((await report('a', 5)).slice(0, 2));
    await reportRetries(1);
    expect(await readOutcomes()).toEqual({ counted: 4, routed: 2, later_attempt: 1 });
  });

  it('counts a request that moves to the trial once', async () => {
    await revealRouting(await report('a', 5), createTrialId);
    expect(await readOutcomes()).toEqual({ counted: 5 });
    await joinRound();
    expect(await readOutcomes()).toEqual({ counted: 5 });
  });

  it('shows a withdrawn report as other', async () => {
    const attributes = { 'gen_ai.request.model': 'a' };
    const [parent, other] = [createSpan(attributes, store.nowMs), createSpan(attributes, store.nowMs)];
    const middle = { ...createSpan(attributes, store.nowMs), traceId: parent.traceId, parentSpanId: parent.spanId };
    const child = { ...other, traceId: parent.traceId, parentSpanId: middle.spanId };
    for (const span of [parent, child, middle]) await send(wrapSpans([span]), 'traces');
    expect(await readOutcomes()).toEqual({ counted: 1, other: 1 });
  });

  it('omits the requests of signals', async () => {
    await report('a', 3);
    await report('private', 2);
    const values = { total_samples: 10, success_rate: 1, avg_latency: 1 };
    const signal = {
      schema_version: 1,
      aggregation_round: 1,
      participant_count: 1,
      cluster_hash: SETTINGS.cluster,
      timestamp: new Date(store.nowMs).toISOString(),
      request_bounds: { latency_s: 60 },
      reward_signals: { 'a:general': values, 'private:general': values },
    };
    await store.service.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
    expect(await readOutcomes()).toEqual({ counted: 0, displaced: 3, unlisted: 2 });
    await joinRound();
    expect(await readOutcomes()).toEqual({ counted: 0, displaced: 3, unlisted: 2 });
  });

  it.each([
    ['published', { counted: 5 }],
    ['unused', { counted: 0, expired: 5 }],
  ] as const)('follows the round if claimed rows expire before it is %s', async (outcome, expected) => {
    await report('a', 5);
    await joinRoundAround(expire, outcome);
    expect(await readOutcomes()).toEqual(expected);
  });

  describe('after a restart', () => {
    let earlier: object[];
    beforeEach(async () => {
      earlier = await report('a', 10);
      await report('private', 7);
      await restart();
    });

    it('does not let earlier requests replace the lost ones', async () => {
      await report('a', 3);
      await report('private', 2);
      await missRound();
      await report('a', 4);
      const expected = { counted: 4, missed_round: 3, unlisted: 2 };
      expect(await readOutcomes()).toEqual(expected);
      await joinRound();
      expect(await readOutcomes()).toEqual(expected);
    });

    it('ignores what later reports reveal about earlier requests', async () => {
      await report('a', 3);
      await revealRouting(earlier.slice(0, 4));
      await revealRouting(earlier.slice(4), createTrialId);
      expect(await readOutcomes()).toEqual({ counted: 3 });
      await joinRound();
      expect(await readOutcomes()).toEqual({ counted: 3 });
    });
  });
});

describe('when only the rounds list the pairs', () => {
  beforeEach(async () => {
    await openWith(createSignedLayout({ input: 'signals' }));
    await joinRound();
    await report('a', 3);
    await report('private', 2);
  });
  afterEach(() => store.service.close());

  it.each([
    ['a round', () => joinRound(), { counted: 3, unlisted: 2 }],
    ['retention', expire, { counted: 0, expired: 3, unlisted: 2 }],
  ])('still shows unlisted requests after %s deletes them', async (_, deleteRows, expected) => {
    await deleteRows();
    expect([await readAccount(), await readOutcomes()]).toEqual([expected, expected]);
  });
});

describe.each([
  ['a shared store', false],
  ['quotas', true],
])('with %s and random events', (_, quotas) => {
  type Step = (size: number) => Promise<unknown>;
  let latestCalls: object[];
  const reportAndCheck = (size: number) => async () => {
    await report('a', size);
    await readOutcomes();
  };
  const steps: Record<string, Step> = {
    listed: async (size) => (latestCalls = await report('a', size)),
    otherPair: (size) => report('b', size),
    unlisted: (size) => report('private', size),
    stale: (size) => report('a', size, {}, store.nowMs - 2 * PERIOD_MS),
    routed: (size) => report('a', size, { secagg: { ranking_id: 'private' } }),
    lateRouting: () => revealRouting(latestCalls),
    retries: reportRetries,
    published: (size) => joinRoundAround(reportAndCheck(size), 'published'),
    aborted: (size) => joinRoundAround(reportAndCheck(size), 'unused'),
    abandoned: () => joinRound('abandoned'),
  };

  function checkEveryStep(available: Record<string, Step>, check: () => Promise<void>): Promise<void> {
    const step = fc.tuple(fc.constantFrom(...Object.keys(available)), fc.constantFrom(1, 15, 250));
    const property = fc.asyncProperty(fc.array(step, { minLength: 6, maxLength: 10 }), async (sequence) => {
      await open(quotas);
      latestCalls = await report('a', 1);
      try {
        for (const [name, size] of sequence) {
          await available[name](size);
          await check();
        }
      } finally {
        await store.service.close();
      }
    });
    return fc.assert(property, { numRuns: 8 });
  }

  it('agrees with the account', () =>
    checkEveryStep(steps, async () => expect(await readOutcomes()).toEqual(await readAccount())));

  it('explains every report despite restarts and losses', () => {
    const lateTrial = () => revealRouting(latestCalls, createTrialId);
    return checkEveryStep({ ...steps, restart, missRound, expire, lateTrial }, async () => {
      const outcomes = await readOutcomes();
      expect(Object.entries(outcomes).filter(([reason, reports]) => reason === 'other' || reports < 0)).toEqual([]);
    });
  });
});
