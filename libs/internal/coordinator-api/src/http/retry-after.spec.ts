import { SecaggError } from '@secagg/schema';
import { parseRetryAfter, waitAfter } from './backoff';

const nowMs = Date.UTC(2026, 0, 1);

describe('Retry-After', () => {
  it.each([
    ['3', 3000],
    [' 0 ', 0],
    ['999999', 120_000],
    ['Thu, 01 Jan 2026 00:00:05 GMT', 5000],
    ['Wed, 31 Dec 2025 00:00:00 GMT', 0],
    ['', undefined],
    ['soon', undefined],
    ['-1', undefined],
    ['1e3', undefined],
    [undefined, undefined],
  ])('parses %p as %p ms', (header, expected) => expect(parseRetryAfter(header, nowMs)).toBe(expected));

  it('sets a minimum delay with up to one second of jitter', () => {
    const retryError = new SecaggError('unavailable', 'x', { retryAfterMs: 2000 });
    expect(waitAfter(retryError, 100, 0)).toBe(2000);
    expect(waitAfter(retryError, 100, 0.5)).toBe(2500);
    expect(waitAfter(retryError, 9000, 0.5)).toBe(9000);
    for (const error of [
      new SecaggError('unavailable', 'x'),
      new SecaggError('unavailable', 'x', { retryAfterMs: 'long' }),
      new Error('y'),
    ])
      expect(waitAfter(error, 100, 0.5)).toBe(100);
  });
});
