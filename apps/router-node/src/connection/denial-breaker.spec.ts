/** Runs several polling loops on a simulated clock, against a coordinator that rejects the node. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { createTasks } from '@secagg/fixtures/tasks';
import { type ProblemCode, SecaggError } from '@secagg/schema';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { pollPlan } from '../rounds/plan-poller';
import { CoordinatorContact } from './coordinator-contact';
import { DenialBreaker } from './denial-breaker';

const POLLS = ['documents', 'rounds', 'work'] as const;
const ALERT_THRESHOLD = 20;

let contact: CoordinatorContact;
let stop: AbortController;
let rejection: SecaggError | undefined;
let rejected: number;
const succeeded = new Set<string>();

const deny = (code: ProblemCode, details: object = {}): SecaggError =>
  new SecaggError(code, 'denied', { status: 403, read_denied: true, ...details });

async function request(): Promise<void> {
  await pause(50);
  if (!rejection) return pause(10_000);
  rejected += 1;
  throw rejection;
}

async function runLoop(name: (typeof POLLS)[number], signal: AbortSignal): Promise<void> {
  for (let failures = 1; !signal.aborted; failures++)
    await contact.poll(name, name, request).then(
      () => succeeded.add(name),
      () => contact.backOff(failures, signal),
    );
}

async function respondWith(error: SecaggError | undefined, durationMs: number): Promise<void> {
  rejection = error;
  rejected = 0;
  succeeded.clear();
  await jest.advanceTimersByTimeAsync(durationMs);
}

beforeEach(async () => {
  jest.useFakeTimers();
  contact = new CoordinatorContact(Date.now, 5000);
  stop = new AbortController();
  for (const name of POLLS) runLoop(name, stop.signal).catch(() => undefined);
  await respondWith(undefined, 20_000);
});
afterEach(() => {
  stop.abort();
  jest.useRealTimers();
});

describe.each(['revoked', 'bad_token'] as const)('if reads are denied with %s', (code) => {
  it('stays below the threshold of the alert', async () => {
    await respondWith(deny(code), HOUR_MS);
    expect(rejected).toBeLessThan(ALERT_THRESHOLD);
    await respondWith(deny(code), HOUR_MS);
    expect(rejected).toBeLessThanOrEqual(10);
  });

  it.each([
    [3000, 30_000],
    [9 * MINUTE_MS, 6.5 * MINUTE_MS],
    [HOUR_MS, 6.5 * MINUTE_MS],
  ])('resumes after %i ms of denials within %i ms', async (deniedMs, resumeMs) => {
    await respondWith(deny(code), deniedMs);
    await respondWith(undefined, resumeMs);
    expect(succeeded).toEqual(new Set(POLLS));
  });
});

describe('during a long pause', () => {
  beforeEach(() => respondWith(deny('revoked'), 3 * MINUTE_MS));

  it('reports the revocation', () =>
    expect(contact.polls.problems()).toMatchObject([{ reason: 'certificate_revoked' }]));

  it('does not poll the plan', async () => {
    const router = { client: { catalogue: request }, config: {}, contact, tasks: createTasks() };
    void pollPlan(router as never, stop.signal);
    await respondWith(deny('revoked'), MINUTE_MS);
    expect(rejected).toBe(0);
  });

  it('retains the long pauses after an outage', async () => {
    await respondWith(new SecaggError('unavailable', 'down', { unreachable: true }), 10 * MINUTE_MS);
    await respondWith(deny('revoked'), 5 * MINUTE_MS);
    expect(rejected).toBe(1);
  });
});

it('does not pause after one poll with a replaced key', async () => {
  await expect(contact.ask('work', () => Promise.reject(deny('bad_token')))).rejects.toThrow('denied');
  await expect(contact.ask('contribution', async () => 'receipt')).resolves.toBe('receipt');
});

it.each([
  ['a pending admission', deny('unknown_party')],
  ['a wrong clock', deny('bad_token', { now_ms: 1 })],
  ["a proxy's rejection", new SecaggError('bad_token', 'denied', { foreign: true })],
])('resumes within seconds after %s', async (_, error) => {
  await respondWith(error, 3 * MINUTE_MS);
  await respondWith(undefined, 16_000);
  expect(succeeded).toEqual(new Set(POLLS));
});

it.each([
  [1000, [1, 4, 18, 72, 72]],
  [MINUTE_MS, [60, 240, 360, 360, 360]],
  [HOUR_MS, [360, 360, 360, 360, 360]],
])('with retryMaxMs %i, pauses for %j seconds', async (retryMaxMs, expected) => {
  stop.abort();
  const breaker = new DenialBreaker(retryMaxMs);
  const sentAtS: number[] = [];
  for (let second = 0; second <= 1800; second++) {
    await breaker.send(() => (sentAtS.push(second), Promise.reject(deny('revoked')))).catch(() => undefined);
    jest.advanceTimersByTime(1000);
  }
  expect(sentAtS.slice(1, 6).map((second, i) => second - sentAtS[i])).toEqual(expected);
});
