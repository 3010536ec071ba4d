import { type RoundConfig } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { listSignedKeys } from '@secagg/schema/internal/layout/signed-pairs';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { chooseSlot, preparationMs, readyBySlot, toLocalSendTime, chooseResumedSlot } from './slot';

describe('the announced time', () => {
  const delayMs = 200;
  const announcedMs = 1_000_000;
  const sendFromMs = announcedMs + delayMs;

  it('is used unchanged if the local clock is plausible', () => {
    for (const seenAtMs of [announcedMs, announcedMs + 50, announcedMs + 199])
      expect(toLocalSendTime(delayMs, sendFromMs, seenAtMs)).toBe(sendFromMs);
  });

  it('is replaced by the announced delay if the clock is skewed', () => {
    for (const offMs of [-600_000, -201, 201, 600_000])
      expect(toLocalSendTime(delayMs, sendFromMs, announcedMs + offMs)).toBe(announcedMs + offMs + delayMs);
  });

  it('is the time of receipt if there is no delay', () => {
    expect(toLocalSendTime(0, announcedMs, announcedMs + 30)).toBe(announcedMs + 30);
  });
});

describe('the slot of a contribution', () => {
  const limits = { prepareMs: 2000, sendSpreadMs: 1000, maxRequestsPerRound: 50_000 };
  const announced = 1_000_000;
  const round = (times: { delayMs?: number; lengthMs?: number } = {}, maxRequests = 10_000) =>
    ({
      round: 7,
      round_time_ms: announced,
      send_from_ms: announced + (times.delayMs ?? 0),
      deadline_ms: announced + (times.lengthMs ?? 30_000),
      layout: { keys: ['a:x', 'b:y'], fields: defaultFields({}), max_requests_per_router: maxRequests },
    }) as RoundConfig;

  it('leaves enough preparation time even if the coordinator does not', () => {
    const neededMs = preparationMs(round(), limits);
    expect(neededMs).toBeGreaterThan(4000);
    expect(chooseSlot(round(), limits, announced, 0)).toEqual({ seenAtMs: announced, sendAtMs: announced + neededMs });
    expect(chooseSlot(round({ delayMs: 5000 }), limits, announced, 0).sendAtMs).toBe(announced + 5000);
    // A round that is seen late gets the same delay, so the slot may fall after the deadline.
    expect(chooseSlot(round({ delayMs: 5000 }), limits, announced + 29_000, 0).sendAtMs).toBe(announced + 34_000);
  });

  it('allows five seconds for the longest vector', () => {
    const config = round({}, 1);
    const vector = { length: 100_000, bound_nanos: 1e9, bound_units: 65_536 };
    const layout = { ...config.layout, keys: [], fields: [], vector };
    expect(preparationMs({ ...config, layout }, limits)).toBeCloseTo(5000, 0);
  });

  it('depends only on the announcement and the settings', () => {
    expect(preparationMs(round({}, 10 ** 9), limits)).toBe(preparationMs(round({}, 50_000), limits));
    expect(preparationMs(round({}, 1), limits)).toBeLessThan(preparationMs(round({}, 2), limits));
  });

  describe('with signed pairs', () => {
    const withPairs = (config = round()): RoundConfig => ({
      ...config,
      layout: { ...config.layout, max_requests_per_pair: 5000 },
    });

    it.each([
      [{}, 5000],
      [{ maxRequestsPerRound: 100_000 }, 10_000],
      [{ maxRequestsPerRound: 100_000, scoresPerPair: 250 }, 18_000],
      [{ maxObservations: 40_000 }, 2000],
    ])('allows for the capacity of a store with %j', (settings, storeMs) => {
      const own = { ...limits, ...settings };
      expect(preparationMs(withPairs(), own) - preparationMs(round(), own)).toBeCloseTo(storeMs);
    });

    // Each of the 84 pairs has 7,440 places, a quota of 5,952 and a limit of 2,500.
    it.each([
      [{}, 85 * 372 + 84 * 500],
      [{ scoresPerPair: 250 }, 85 * 372 + 84 * (238.08 + 500)],
      [{ maxObservations: 127_500, maxRequestsPerRound: 8400 }, 85 * 50 + 84 * 20],
    ])('follows the quota with %j', (settings, rowsMs) => {
      const models = Array.from({ length: 84 }, (_, i) => `m${i}`);
      const { pairs } = createSignedLayout({ pairs: { models, maxRequests: 2500, quotas: true } });
      const { layout, ...terms } = withPairs();
      const config = { ...terms, layout: { ...layout, keys: listSignedKeys(pairs!), fields: [] } };
      expect(preparationMs(config, { prepareMs: 0, sendSpreadMs: 0, pairs, ...settings })).toBeCloseTo(rowsMs);
    });

    // Release 0.7.0 allows 30 s for 10,000 requests, and 0.2 ms for each further request.
    it.each([
      [5000, 29_000],
      [100_000, 48_000],
    ])('meets the default deadline of 0.7.0 for %i requests with any store', (requests, lengthMs) => {
      const largest = { ...limits, maxRequestsPerRound: 100_000, maxObservations: 100_000_000 };
      const { sendAtMs } = chooseSlot(withPairs(round({ lengthMs }, requests)), largest, announced, 1);
      expect(announced + lengthMs - sendAtMs).toBeGreaterThan(5000);
    });
  });

  it('is jittered by at most a tenth of the remaining time', () => {
    const first = chooseSlot(round({ delayMs: 5000 }), limits, announced, 0).sendAtMs;
    expect(chooseSlot(round({ delayMs: 5000 }), limits, announced, 0.5).sendAtMs).toBe(first + 500);
    expect(chooseSlot(round({ delayMs: 5000, lengthMs: 6000 }), limits, announced, 0.5).sendAtMs).toBe(first + 50);
  });

  it('throws slot_missed if the round closes before preparation can finish', () => {
    expect(() => chooseSlot(round({ lengthMs: 4000 }), limits, announced, 0)).toThrow(
      expect.objectContaining({
        code: 'slot_missed',
        details: { round: 7, check: 'timing.slot' },
      }),
    );
  });

  it('uses the announced delay for a contribution prepared before a restart', () => {
    const { sendAtMs } = chooseResumedSlot(round({ delayMs: 5000 }), { sendSpreadMs: 0 }, announced + 20_000);
    expect(sendAtMs).toBe(announced + 25_000);
  });
});

describe('with a slot in 900 ms, and 200 ms to record the contribution', () => {
  beforeEach(() => jest.useFakeTimers());
  afterEach(() => jest.useRealTimers());

  it.each([
    [699, 'contribution'],
    [701, undefined],
  ])('resolves a preparation of %i ms to %p', async (durationMs, expected) => {
    const preparing = new Promise((resolve) => void setTimeout(resolve, durationMs, 'contribution'));
    const ready = readyBySlot(preparing, { seenAtMs: 0, sendAtMs: 1000 }, 200, 100, new AbortController().signal);
    await jest.advanceTimersByTimeAsync(1000);
    expect(await ready).toBe(expected);
  });
});
