/** Tests how long a router waits for an attested outcome, on a fake clock. attested-outcome.spec.ts runs real nodes. */
import { setMaxListeners } from 'node:events';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { getAttestationTimes } from '@secagg/protocol/internal/core/round/attestation-time';
import { SecaggError } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { quietFleet, Scenario } from '../../../../libs/protocol/test/support/scenario';
import { CoordinatorContact } from '../../src/connection/coordinator-contact';
import { OutcomeWait, type RoundSize, type WaitParts } from '../../src/rounds/outcome-wait';

const scenario = new Scenario(quietFleet(1, 1, 3));
const round = scenario.round.verified;
const SMALL = { round, contributions: 3 };
const LARGE = { round, contributions: 1000 };
const { attestationMs, spreadMs } = getAttestationTimes(round, LARGE.contributions);
const OUTCOME = { round: 1 };
const PROOF = { router: 'router' };
const RETRY_MAX_MS = 20_000;
const { signal } = new AbortController();
setMaxListeners(0, signal);

/** All times count from the publication. */
class ScriptedCoordinator {
  attestedAtMs = Infinity;
  expiresAtMs = Infinity;
  /** At the start of the outage, the coordinator ends the polls in progress with 503. */
  outage = { fromMs: Infinity, untilMs: Infinity };
  /** Until this time, requests for the outcome and the proof fail, although the status is available. */
  failsUntilMs = 0;
  longPolls = 0;
  maxLongPolls = 0;
  private readonly startMs = performance.now();

  get nowMs(): number {
    return performance.now() - this.startMs;
  }

  async outcome(_cluster: string, _round: number, { waitMs }: { waitMs: number }): Promise<object | undefined> {
    this.check(this.failsUntilMs);
    const stopsAtMs = this.outage.fromMs > this.nowMs ? this.outage.fromMs : Infinity;
    const heldMs = Math.min(this.nowMs + waitMs, this.attestedAtMs, this.expiresAtMs, stopsAtMs) - this.nowMs;
    if (heldMs > 0) {
      const weight = Number(waitMs > 2000);
      this.longPolls += weight;
      this.maxLongPolls = Math.max(this.maxLongPolls, this.longPolls);
      await pause(heldMs);
      this.longPolls -= weight;
    }
    this.check(0);
    return this.nowMs >= this.attestedAtMs && this.nowMs < this.expiresAtMs ? OUTCOME : undefined;
  }

  async inclusion(): Promise<object> {
    this.check(this.failsUntilMs);
    return PROOF;
  }

  async roundStatus(cluster: string, number: number): Promise<object> {
    this.check(0);
    return { cluster, round: number, phase: 'published' };
  }

  private check(failsUntilMs: number): void {
    const isDown = this.nowMs >= this.outage.fromMs && this.nowMs < this.outage.untilMs;
    if (isDown || this.nowMs < failsUntilMs) throw new SecaggError('unavailable', 'bad gateway');
  }
}

let coordinator: ScriptedCoordinator;
beforeEach(() => {
  jest.useFakeTimers();
  coordinator = new ScriptedCoordinator();
});
afterEach(() => jest.restoreAllMocks().useRealTimers());

const createRouter = (): WaitParts =>
  ({
    client: coordinator,
    contact: new CoordinatorContact(Date.now, RETRY_MAX_MS),
    config: { pollWaitMs: 25_000 },
    context: { identity: { id: 'router' } },
    outcomePolls: new Set(),
  }) as unknown as WaitParts;

const createWait = (size: RoundSize | undefined, router = createRouter()): OutcomeWait =>
  new OutcomeWait(router, scenario.key, () => size);

/** Runs the clock until the calls have finished, and returns the result and the time of each. */
async function finish(...calls: Promise<unknown>[]): Promise<{ result: unknown; atMs: number }[]> {
  const record = (result: unknown) => ({ result, atMs: coordinator.nowMs });
  const finished = Promise.all(calls.map((call) => call.then(record, record)));
  await jest.runAllTimersAsync();
  return finished;
}

const pollOutcome = async (size: RoundSize | undefined) =>
  (await finish(createWait(size).pollOutcome(false, signal)))[0];

/** Returns the times at which 100 routers fall back on the transcript. */
async function listFallbacks(): Promise<number[]> {
  const ends = await finish(...Array.from({ length: 100 }, () => createWait(LARGE).pollOutcome(false, signal)));
  expect(ends.filter(({ result }) => result !== undefined)).toEqual([]);
  return ends.map(({ atMs }) => atMs);
}

/** With a uniform spread, 100 routers leave a quarter empty with a probability of 10^-12. */
function expectSpread(timesMs: readonly number[], fromMs: number): void {
  const quarters = timesMs.map((atMs) => Math.floor((4 * (atMs - fromMs)) / (spreadMs + 10)));
  expect(new Set(quarters)).toEqual(new Set([0, 1, 2, 3]));
}

describe('when the members need over a minute for the transcript', () => {
  beforeEach(() => {
    coordinator.attestedAtMs = attestationMs - 1000;
  });

  it('receives the outcome as soon as they have attested it', async () => {
    expect(attestationMs).toBeGreaterThan(MINUTE_MS);
    expect(await pollOutcome(LARGE)).toEqual({ result: OUTCOME, atMs: coordinator.attestedAtMs });
  });

  it('stops after 25 s if the outcome would be of no use', async () => {
    expect(await pollOutcome(undefined)).toEqual({ result: undefined, atMs: 25_000 });
  });

  it("keeps waiting after a transient error of the round's decision", async () => {
    const findSize = jest.fn(async () => LARGE).mockRejectedValueOnce(new SecaggError('overloaded', 'busy'));
    const [{ result }] = await finish(
      new OutcomeWait(createRouter(), scenario.key, findSize).pollOutcome(true, signal),
    );
    expect(result).toBe(OUTCOME);
  });

  it('keeps waiting if the coordinator restarts twice in quick succession', async () => {
    jest.spyOn(Math, 'random').mockReturnValue(0.5);
    coordinator.outage = { fromMs: 5000, untilMs: 6000 };
    setTimeout(() => (coordinator.outage = { fromMs: 15_000, untilMs: 16_000 }), 6000);
    expect((await pollOutcome(LARGE)).result).toBe(OUTCOME);
  });

  it('holds at most four long polls for many rounds', async () => {
    const router = createRouter();
    const ends = await finish(
      ...Array.from({ length: 40 }, () => createWait(LARGE, router).pollOutcome(false, signal)),
    );
    expect(ends.filter(({ result }) => result === OUTCOME)).toHaveLength(40);
    expect(coordinator.maxLongPolls).toBe(4);
  });
});

describe('when no member attests', () => {
  it('falls back after 25 s in a small fleet', async () => {
    const { result, atMs } = await pollOutcome(SMALL);
    expect(result).toBeUndefined();
    expect(atMs).toBeGreaterThanOrEqual(25_000);
    expect(atMs).toBeLessThan(25_100);
  });

  it('spreads the fallbacks of a large fleet', async () => expectSpread(await listFallbacks(), attestationMs));

  it('also spreads them if the round expires during the wait', async () => {
    coordinator.expiresAtMs = MINUTE_MS;
    expectSpread(await listFallbacks(), coordinator.expiresAtMs);
  });

  it('falls back although the connection drops regularly', async () => {
    jest.spyOn(Math, 'random').mockReturnValue(0.5);
    const planOutage = () =>
      (coordinator.outage = { fromMs: coordinator.nowMs + 26_000, untilMs: coordinator.nowMs + 29_000 });
    const timer = setInterval(planOutage, MINUTE_MS);
    const onFallback = jest.fn();
    void createWait(LARGE).pollOutcome(false, signal).then(onFallback);
    await jest.advanceTimersByTimeAsync(30 * MINUTE_MS);
    clearInterval(timer);
    expect(onFallback).toHaveBeenCalledWith(undefined);
  });

  it('requests the outcome again before it repeats a failed download', async () => {
    const wait = createWait(SMALL);
    await finish(wait.pollOutcome(false, signal));
    coordinator.attestedAtMs = coordinator.nowMs;
    expect(await finish(wait.pollOutcome(false, signal))).toEqual([
      { result: OUTCOME, atMs: coordinator.attestedAtMs },
    ]);
  });
});

describe('when the outcome has expired', () => {
  beforeEach(() => {
    coordinator.expiresAtMs = 0;
  });

  it('does not wait', async () => expect(await pollOutcome(LARGE)).toEqual({ result: undefined, atMs: 0 }));

  it('does not wait while four other rounds hold long polls', async () => {
    const router = createRouter();
    for (let i = 0; i < 4; i++) router.outcomePolls.add({});
    expect(await finish(createWait(LARGE, router).pollOutcome(true, signal))).toEqual([{ result: undefined, atMs: 0 }]);
  });

  it('does not poll continuously in the last seconds of the wait', async () => {
    const wait = createWait(SMALL);
    await jest.advanceTimersByTimeAsync(24_000);
    const outcome = jest.spyOn(coordinator, 'outcome').mockImplementation(() => pause(1).then(() => undefined));
    await finish(wait.pollOutcome(false, signal));
    expect(outcome.mock.calls.length).toBeLessThanOrEqual(2);
  });

  it('does not wait before it repeats a download that failed after 30 s', async () => {
    const wait = createWait(LARGE);
    await finish(wait.pollOutcome(false, signal));
    await jest.advanceTimersByTimeAsync(30_000);
    expect(await finish(wait.pollOutcome(false, signal))).toEqual([{ result: undefined, atMs: 30_000 }]);
  });
});

describe.each([
  ['two seconds', 2000],
  ['ten minutes', 10 * MINUTE_MS],
])('when the coordinator stops for %s', (_, outageMs) => {
  it.each([1000, attestationMs - 1000])('gives the members their whole time again after %d ms', async (fromMs) => {
    coordinator.outage = { fromMs, untilMs: fromMs + outageMs };
    coordinator.attestedAtMs = coordinator.outage.untilMs + attestationMs - 1000;
    // Without this, the router's share of the spread would usually cover the members' second download.
    jest.spyOn(Math, 'random').mockReturnValue(0.02);
    expect((await pollOutcome(LARGE)).result).toBe(OUTCOME);
  });
});

describe('when only the requests for the outcome and the proof fail', () => {
  it('retries both', async () => {
    [coordinator.failsUntilMs, coordinator.attestedAtMs] = [40_000, 0];
    const ends = await finish(createWait(LARGE).fetchInclusion(signal), createWait(LARGE).pollOutcome(false, signal));
    expect(ends.map(({ result }) => result)).toEqual([PROOF, OUTCOME]);
  });

  it('stops retrying when the wait expires', async () => {
    coordinator.failsUntilMs = Infinity;
    const ends = await finish(createWait(SMALL).fetchInclusion(signal), createWait(SMALL).pollOutcome(false, signal));
    for (const { result, atMs } of ends) {
      expect(result).toMatchObject({ code: 'unavailable' });
      expect(atMs).toBeLessThan(25_100 + RETRY_MAX_MS);
    }
  });
});
