import { SecaggError } from '@secagg/schema';
import { ContactTracker } from './contact-tracker';
import { RetentionClock } from './retention-clock';

const START_MS = 1_800_000_000_000;
const DAY_MS = 86_400_000;
let systemMs: number;
let monotonicMs: number;
let contact: ContactTracker;
let clock: RetentionClock;
beforeEach(() => {
  [systemMs, monotonicMs] = [START_MS, 0];
  contact = new ContactTracker(() => systemMs, 1000);
  clock = new RetentionClock(
    contact,
    () => systemMs,
    () => monotonicMs,
  );
});

const elapse = (ms: number) => ([systemMs, monotonicMs] = [systemMs + ms, monotonicMs + ms]);
const fail = () =>
  contact.track(Promise.reject(new SecaggError('unavailable', 'down', { unreachable: true }))).catch(() => undefined);
async function respond(coordinatorMs: number) {
  contact.recordResponseDate(coordinatorMs - 500);
  await contact.track(Promise.resolve());
}

describe('the retention clock', () => {
  it('waits for the first request to the coordinator', () => {
    expect(clock.now()).toBeUndefined();
  });

  it('waits only a minute for a response that never ends', () => {
    elapse(59_000);
    expect(clock.now()).toBeUndefined();
    elapse(1000);
    expect(clock.now()).toBe(systemMs);
  });

  it('lets a false time from the coordinator delay expiry by only a day', async () => {
    await respond(START_MS - 365 * DAY_MS);
    clock.now();
    elapse(DAY_MS - 1);
    expect(clock.now()).toBe(systemMs - 365 * DAY_MS);
    elapse(1);
    await respond(systemMs - 365 * DAY_MS);
    expect(clock.now()).toBe(systemMs);
  });

  it('uses the system clock if the coordinator is unreachable at the start', async () => {
    await fail();
    expect(clock.now()).toBe(START_MS);
  });

  it('keeps running while the coordinator is unreachable', async () => {
    await respond(START_MS);
    clock.now();
    await fail();
    elapse(20 * DAY_MS);
    expect(clock.now()).toBe(START_MS + 20 * DAY_MS);
  });

  it('ignores a jump of the system clock until the coordinator confirms it', async () => {
    await respond(START_MS);
    clock.now();
    systemMs += 20 * DAY_MS;
    expect(clock.now()).toBe(START_MS);
    await respond(systemMs);
    expect(clock.now()).toBe(systemMs);
  });

  it.each([
    ['behind', -20, -20],
    ['ahead', 20, 0],
  ])('starts at the earlier time if the coordinator is %s', async (_, offsetDays, expectedDays) => {
    await respond(START_MS + offsetDays * DAY_MS);
    expect(clock.now()).toBe(START_MS + expectedDays * DAY_MS);
  });
});
