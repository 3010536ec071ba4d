/** Checks which stored data enters a round with a period, and what expires. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { ORDINARY, SharingStore } from '../support/sharing-store';

const PERIOD_MS = 60_000;
const CLUSTER = 'ab'.repeat(8);
let directory: string;
let store: SharingStore;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'period-store-'));
  store = SharingStore.withPairs(directory, { periodMs: PERIOD_MS });
  await store.open({ cluster: CLUSTER as never, signalPeriodsDisjoint: true });
});
afterEach(async () => {
  await store.service.close();
  rmSync(directory, { recursive: true });
});

function report(count: number, model = 'usual'): Promise<unknown> {
  const rows = Array.from({ length: count }, () => ({ model, task: 'general', success: true, latency_s: 1 }));
  return store.service.accept({
    contentType: 'application/json',
    body: Buffer.from(JSON.stringify(rows)),
    bounds: DEFAULT_BOUNDS,
  });
}

function putSignal(requests: number, change: object = {}): Promise<unknown> {
  const signal = {
    schema_version: 1,
    aggregation_round: requests,
    participant_count: 1,
    cluster_hash: CLUSTER,
    timestamp: new Date(store.nowMs).toISOString(),
    request_bounds: { latency_s: 60 },
    reward_signals: { [ORDINARY]: { total_samples: requests, success_rate: 1, avg_latency: 1 } },
    ...change,
  };
  return store.service.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
}

function endPeriod(startMs: number, release?: 'unused' | 'abandoned') {
  store.nowMs += PERIOD_MS;
  return store.runRound({ startMs, minParticipantsPerGroup: 3 }, release);
}

const readExpired = async () => (await store.service.status()).expiry.counts;

describe('observations', () => {
  it('expire with a durable count if they are early or unlisted', async () => {
    await report(7);
    store.nowMs += 1;
    await report(3);
    await report(2, 'other');
    expect((await endPeriod(store.nowMs))[ORDINARY].samples).toBe(3);
    await store.restart();
    expect(await store.service.status()).toMatchObject({
      waiting: 0,
      expiry: { counts: { missed_period: 7, unlisted: 2 } },
    });
  });

  it('count as dropped only if they miss a period after the first', async () => {
    for (const [early, expired] of [
      [7, 0],
      [5, 5],
    ]) {
      await report(early);
      store.nowMs += 1;
      await endPeriod(store.nowMs);
      expect(await store.service.status()).toMatchObject({ expired });
    }
  });

  it('survive an aborted round', async () => {
    const startMs = store.nowMs;
    await report(3);
    await endPeriod(startMs, 'unused');
    await report(4);
    expect((await endPeriod(startMs))[ORDINARY].samples).toBe(7);
  });

  it('enter the next period although the clock is slow', async () => {
    await endPeriod(store.nowMs);
    const startMs = store.nowMs;
    store.nowMs -= 5000;
    await report(3);
    store.nowMs = startMs;
    expect((await endPeriod(startMs))[ORDINARY].samples).toBe(3);
  });
});

describe.each(['litellm', 'traces'] as const)('reports from %s', (source) => {
  function reportCall(ageMs: number): Promise<unknown> {
    const endTime = (store.nowMs - ageMs) / 1000;
    const id = String(ageMs).padStart(16, '0');
    if (source === 'litellm')
      return store.report({ id, model_group: 'usual', status: 'success', startTime: endTime - 1, endTime });
    const values = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'usual' };
    const span = {
      traceId: id + id,
      spanId: id,
      startTimeUnixNano: `${endTime - 1}000000000`,
      endTimeUnixNano: `${endTime}000000000`,
      attributes: Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } })),
    };
    return store.report({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] }, source);
  }

  it('expire once if they ended more than a period ago', async () => {
    await reportCall(PERIOD_MS);
    expect(await reportCall(PERIOD_MS + 1000)).toMatchObject({ answer: { accepted: 1 } });
    await store.restart({ cluster: CLUSTER as never });
    await reportCall(PERIOD_MS + 1000);
    expect((await endPeriod(store.nowMs))[ORDINARY].samples).toBe(1);
    expect(await readExpired()).toMatchObject({ stale: 1, unsampled: 0 });
  });

  it('do not expire without periods', async () => {
    await store.service.setPeriodTerms(undefined);
    await reportCall(100 * PERIOD_MS);
    expect(await store.service.status()).toMatchObject({ waiting: 1 });
  });
});

describe('a long signal that ended more than a period ago', () => {
  const formatAge = (ageMs: number): string => new Date(store.nowMs - ageMs).toISOString();
  const putStale = () => putSignal(9, { period_start: formatAge(5 * PERIOD_MS), timestamp: formatAge(PERIOD_MS + 1) });

  it('expires once, with a warning that names the clock', async () => {
    expect(await putStale()).toBe(0);
    await expect(putStale()).rejects.toThrow('expired on arrival');
    expect(await readExpired()).toMatchObject({ stale: 9 });
    expect(await store.service.describeSignals()).toMatchObject({
      requests: 0,
      warnings: [{ reason: 'signal_expired', remedies: [{ text: expect.stringContaining("sender's clock") }] }],
    });
  });

  it('does not displace observations', async () => {
    await putStale();
    await report(3);
    expect((await endPeriod(store.nowMs))[ORDINARY].samples).toBe(3);
  });
});

describe('signals', () => {
  it('retain their dates through an abort, and displace observations', async () => {
    await putSignal(100);
    await endPeriod(store.nowMs, 'unused');
    await putSignal(200);
    await report(3);
    await endPeriod(store.nowMs);
    expect(await readExpired()).toMatchObject({ missed_period: 100, unlisted: 0, displaced: 3, retention: 0 });
  });

  it.each([undefined, { latency_s: 61 }])('are rejected with the bounds %j', async (bounds) => {
    await expect(putSignal(1, { request_bounds: bounds })).rejects.toThrow('latency bound of at most 60 s');
  });

  it('are accepted again after one that was too long', async () => {
    await putSignal(1);
    store.nowMs += 2 * PERIOD_MS;
    await expect(putSignal(2)).rejects.toThrow('at most one period');
    await expect(putSignal(2)).rejects.toThrow('at most one period');
    store.nowMs += PERIOD_MS;
    await expect(putSignal(3)).resolves.toBeDefined();
  });
});

it.each([
  ['observations', report],
  ['signals', putSignal],
])('counts the %s of an abandoned round', async (_, send) => {
  await send(5);
  await endPeriod(store.nowMs, 'abandoned');
  expect(await store.service.status()).toMatchObject({ waiting: 0, taken: 0, expiry: { counts: { abandoned: 5 } } });
});

it.each(['unused', 'abandoned'] as const)('takes no terms of comparisons from an %s round', async (release) => {
  const startMs = store.nowMs;
  await endPeriod(startMs, release);
  expect(await store.jobs.describe()).not.toHaveProperty('round.atMs');
  await endPeriod(startMs);
  expect(await store.jobs.describe()).toHaveProperty('round.atMs');
});
