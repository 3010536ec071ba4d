import { until } from '@secagg/test-support/wait';
import { ShiftedClock } from './shifted-clock';

let clock: ShiftedClock;
let fired: string[];
let timers: NodeJS.Timeout[];

beforeEach(() => {
  clock = ShiftedClock.install();
  fired = [];
  timers = [];
});
afterEach(() => {
  for (const timer of timers) clearTimeout(timer);
  clock.uninstall();
});

function setTimer(name: string): void {
  timers.push(setTimeout(() => fired.push(name), 74_950));
}

/** Has the name of the node's function. */
function untilSlot(): void {
  setTimer('slot');
}

it('releases a send slot, but no other timer of that length', async () => {
  setTimer('deadline');
  untilSlot();
  await clock.releaseSlots();
  await until(() => fired.length > 0);
  expect(fired).toEqual(['slot']);
});

it('waits for a slot that is set after the call', async () => {
  untilSlot();
  const released = clock.releaseSlots(2);
  untilSlot();
  await released;
  await until(() => fired.length === 2);
  expect(fired).toEqual(['slot', 'slot']);
});

it('fails if there is no slot to release', async () => {
  setTimer('deadline');
  untilSlot();
  clearTimeout(timers[1]);
  await expect(clock.releaseSlots(1, 0)).rejects.toThrow('expected at least 1, found 0');
});
