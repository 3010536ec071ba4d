import * as fc from 'fast-check';
import { formatDuration } from './format-duration';
import { DAY_MS, HOUR_MS, MINUTE_MS } from './time-units';

const UNITS_MS: Record<string, number> = { ms: 1, second: 1000, minute: MINUTE_MS, hour: HOUR_MS, day: DAY_MS };

function parseDuration(text: string): number {
  const [value, unit] = text.replaceAll(',', '').split(' ');
  return Math.round(Number(value) * (UNITS_MS[unit] ?? UNITS_MS[unit.slice(0, -1)]));
}

const durations = fc
  .tuple(fc.integer({ min: 1, max: 5000 }), fc.constantFrom(...Object.values(UNITS_MS)))
  .map(([count, unitMs]) => count * unitMs);

describe('formatDuration', () => {
  it.each([
    [0, 'exact', '0 seconds'],
    [850, 'exact', '850 ms'],
    [1000, 'exact', '1 second'],
    [90 * MINUTE_MS, 'exact', '1.5 hours'],
    [100 * MINUTE_MS, 'exact', '100 minutes'],
    [DAY_MS, 'exact', '24 hours'],
    [DAY_MS + 1000, 'exact', '86,401 seconds'],
    [30 * DAY_MS, 'exact', '30 days'],
    [90 * MINUTE_MS, 'nearest', '1.5 hours'],
    [100 * MINUTE_MS, 'nearest', '1.7 hours'],
    [12.4 * DAY_MS, 'nearest', '12 days'],
    [4.71 * HOUR_MS, 'up', '4.8 hours'],
    [-5000, 'elapsed', '0 seconds'],
    [4900, 'elapsed', '4 seconds'],
    [3.9 * MINUTE_MS, 'elapsed', '3 minutes'],
    [119 * MINUTE_MS, 'elapsed', '1.9 hours'],
  ] as const)('formats %d ms with the rounding %s as %s', (ms, rounding, text) => {
    expect(formatDuration(ms, rounding)).toBe(text);
  });

  it('does not round by default', async () => {
    await fc.assert(fc.property(durations, (ms) => parseDuration(formatDuration(ms)) === ms));
  });

  it('changes an estimate by at most five percent', async () => {
    await fc.assert(
      fc.property(durations, (ms) => Math.abs(parseDuration(formatDuration(ms, 'nearest')) - ms) <= ms / 20),
    );
  });

  it('never shortens a duration that it rounds up', async () => {
    await fc.assert(fc.property(durations, (ms) => parseDuration(formatDuration(ms, 'up')) >= ms));
  });
});
