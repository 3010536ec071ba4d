/** Tests that periodic requests continue after a fast clock is set back. */
import { createTasks } from '@secagg/fixtures/tasks';
import { Enrolment } from './enrolment';
import { FreshnessPoller } from './freshness-poller';

const HOUR_MS = 3_600_000;
const running: AbortController[] = [];
afterEach(() => {
  for (const stop of running.splice(0)) stop.abort();
  jest.useRealTimers();
});

/** Runs for a minute, sets the clock back five years, and then runs for a day. */
async function passADay(run: (signal: AbortSignal) => Promise<void>): Promise<void> {
  jest.useFakeTimers({ now: Date.UTC(2031, 0, 1) });
  const stop = new AbortController();
  running.push(stop);
  run(stop.signal).catch(() => undefined);
  await jest.advanceTimersByTimeAsync(60_000);
  jest.setSystemTime(Date.UTC(2026, 0, 1));
  await jest.advanceTimersByTimeAsync(24 * HOUR_MS);
}

const log = { info: jest.fn(), warn: jest.fn(), debug: jest.fn() };

it('requests a certificate every hour', async () => {
  const enrol = jest.fn(async () => undefined);
  const enrolment = new Enrolment({
    fleet: { untilKnown: async () => ({}), view: {} },
    client: { enrol },
    contact: { track: (call: Promise<unknown>) => call },
    log,
    tasks: createTasks(),
    now: Date.now,
  } as unknown as ConstructorParameters<typeof Enrolment>[0]);
  Object.assign(enrolment, { due: () => ({ invitation: {} }) });
  await passADay((signal) => enrolment.run(signal));
  expect(enrol).toHaveBeenCalledTimes(25);
});

it('requests a freshness statement every hour', async () => {
  const requestStatement = jest.fn(async () => undefined);
  const fleet = { view: { policy: {} }, freshness: () => undefined, requestStatement };
  const poller = new FreshnessPoller({ fleet, log, tasks: createTasks(), now: Date.now } as never, undefined);
  await passADay((signal) => poller.run(signal));
  expect(requestStatement.mock.calls.length).toBeGreaterThan(18);
});
