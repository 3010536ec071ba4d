import { type ClusterHash, type RoundNumber, SecaggError } from '@secagg/schema';
import { ContactTracker } from './contact-tracker';

it('trusts its clock only if the coordinator confirmed it recently', async () => {
  const HOUR_MS = 3_600_000;
  let nowMs = Date.UTC(2026, 0, 1);
  const contact = new ContactTracker(() => nowMs, 1);
  const answered = async (atMs: number) => {
    contact.recordResponseDate(atMs);
    await contact.track(Promise.resolve());
    return contact.isClockConfirmed;
  };
  expect(contact.isClockConfirmed).toBe(false);
  expect(await answered(nowMs - 30 * 24 * HOUR_MS)).toBe(false);
  expect(await answered(nowMs + 2 * HOUR_MS)).toBe(false);
  expect(await answered(nowMs + 1000)).toBe(true);
  // The clock has been changed, or the coordinator has not responded for a long time.
  nowMs += 2 * HOUR_MS;
  expect(contact.isClockConfirmed).toBe(false);
});

describe('after a response with Retry-After: 120', () => {
  const cluster = 'ab'.repeat(32) as ClusterHash;
  let contact: ContactTracker;
  let controller: AbortController;
  /** Returns a round of 30 s that starts now. Each of its steps has 15 s. */
  const announce = (round = 1) => ({
    cluster,
    round: round as RoundNumber,
    round_time_ms: Date.now(),
    deadline_ms: Date.now() + 30_000,
  });
  const reject = () =>
    contact.track(Promise.reject(new SecaggError('unavailable', 'busy', { retryAfterMs: 120_000 }))).catch(() => null);

  /** Returns how long the next retry waits. */
  async function measureWait(beforeMs?: number, meanwhile?: () => void): Promise<number> {
    await reject();
    const startMs = Date.now();
    const waited = contact.backOff(1, controller.signal, beforeMs).then(() => Date.now() - startMs);
    meanwhile?.();
    await jest.runAllTimersAsync();
    return waited;
  }

  beforeEach(() => {
    jest.useFakeTimers();
    // This value adds 600 ms of jitter to Retry-After, and selects four fifths of a limit.
    jest.spyOn(Math, 'random').mockReturnValue(0.6);
    contact = new ContactTracker(() => Date.now(), 5000);
    controller = new AbortController();
  });
  afterEach(() => {
    jest.restoreAllMocks();
    jest.useRealTimers();
  });

  it('honours the header if nothing is in progress', async () => {
    expect(await measureWait()).toBe(120_600);
  });

  it('honours the header for at most two minutes', async () => {
    const error = new SecaggError('unavailable', 'busy', { retryAfterMs: 3_600_000 });
    await contact.track(Promise.reject(error)).catch(() => null);
    expect(await measureWait()).toBeLessThanOrEqual(121_000);
  });

  it.each([200, 60_000])('limits its own delay to a retryMaxMs of %i', async (retryMaxMs) => {
    const startMs = Date.now();
    const waited = new ContactTracker(() => Date.now(), retryMaxMs).backOff(30, controller.signal);
    await Promise.all([waited, jest.runAllTimersAsync()]);
    expect(Date.now() - startMs).toBeGreaterThan(retryMaxMs / 2);
    expect(Date.now() - startMs).toBeLessThanOrEqual(retryMaxMs);
  });

  it("waits for less than a quarter of a round's step", async () => {
    contact.waits.beginRound(announce());
    expect(await measureWait()).toBe(3000);
  });

  it("waits for less than a quarter of a setup's step", async () => {
    contact.waits.beginSetup();
    expect(await measureWait()).toBe(1500);
  });

  it("leaves half of the time before a contribution's deadline", async () => {
    contact.waits.beginRound(announce());
    expect(await measureWait(Date.now() + 20_000)).toBe(8000);
  });

  it('does not retry rapidly just before a deadline', async () => {
    expect(await measureWait(Date.now() + 1)).toBe(160);
  });

  it('stops waiting when a new round is verified', async () => {
    expect(await measureWait(undefined, () => contact.waits.beginRound(announce()))).toBe(0);
  });

  it('keeps waiting when the same round is verified again', async () => {
    const round = announce();
    contact.waits.beginRound(round);
    expect(await measureWait(undefined, () => contact.waits.beginRound(round))).toBe(3000);
  });

  it('keeps the limit if only an earlier round is settled', async () => {
    contact.waits.beginRound(announce(2));
    contact.waits.endRound(announce(1));
    expect(await measureWait()).toBe(3000);
  });

  it.each([
    ['the round is settled', () => (contact.waits.beginRound(announce()), contact.waits.endRound(announce()))],
    ['the round is abandoned', () => (contact.waits.beginRound(announce()), jest.advanceTimersByTime(330_000))],
    ['the epoch is signed', () => (contact.waits.beginSetup(), contact.waits.endSetup())],
    ['the setup is abandoned', () => (contact.waits.beginSetup(), jest.advanceTimersByTime(60_000))],
  ])('honours the header again once %s', async (_, act) => {
    act();
    expect(await measureWait()).toBe(120_600);
  });

  it('rejects with the reason of the signal', async () => {
    await reject();
    const waiting = contact.backOff(1, controller.signal);
    controller.abort(new Error('stopping'));
    await expect(waiting).rejects.toThrow('stopping');
  });
});
