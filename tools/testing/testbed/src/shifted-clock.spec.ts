import { until } from '@secagg/test-support/wait';
import { ShiftedClock } from './shifted-clock';

it('releases a send slot, but not the deadline of a long poll', async () => {
  const clock = ShiftedClock.install();
  const fired: string[] = [];
  const timers = Object.entries({ deadline: 90_000, slot: 74_950 }).map(([name, delayMs]) =>
    setTimeout(() => fired.push(name), delayMs),
  );
  try {
    clock.releaseSlots();
    await until(() => fired.length > 0);
    expect(fired).toEqual(['slot']);
  } finally {
    for (const timer of timers) clearTimeout(timer);
    clock.uninstall();
  }
});
