import { SecaggError } from '@secagg/schema';
import { computeRetryDelay, ContactTracker } from './contact-tracker';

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

describe('the retry delay', () => {
  it.each([
    ['the coordinator requests no delay', 100, -5000, Infinity, 100],
    ['the coordinator requests a longer delay', 100, 3000, Infinity, 3000],
    ['the coordinator requests a shorter delay', 400, 300, Infinity, 400],
    ['the requested delay would miss the deadline', 100, 30_000, 8000, 6000],
    ['the deadline has passed', 100, 30_000, -1, 30_000],
    ['the requested delay meets the deadline', 100, 3000, 8000, 3000],
  ])('is correct when %s', (_, ownMs, askedMs, leftMs, expected) =>
    expect(computeRetryDelay(ownMs, askedMs, leftMs, 0.5)).toBe(expected),
  );

  it('honours the requested delay unless a deadline is near', async () => {
    const contact = new ContactTracker(() => 1_000_000, 1);
    const refused = (retryAfterMs: number) =>
      contact.track(Promise.reject(new SecaggError('unavailable', 'busy', { retryAfterMs })));
    await expect(refused(60_000)).rejects.toThrow('busy');
    const controller = new AbortController();
    const waiting = contact.backOff(1, controller.signal);
    const first = await Promise.race([
      waiting.then(() => 'over'),
      new Promise((resolve) => setTimeout(() => resolve('waiting'), 50)),
    ]);
    expect(first).toBe('waiting');
    controller.abort(new Error('stopping'));
    await expect(waiting).rejects.toThrow('stopping');
    // An imminent deadline shortens the delay.
    await contact.backOff(1, new AbortController().signal, 1_000_010);
  });
});
