/** Tests the limits on the work and memory that a coordinator can cause during an open round. */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type MemberIndex, type MemberViews } from '@secagg/schema';
import { memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { eventually } from '@secagg/test-support/wait';
import { EarlyChecks } from './early-checks';
import { type Member } from './member';

const nowMs = Date.UTC(2026, 0, 1);
const fleet = new LocalFleet({
  routers: 4,
  committee: { size: 4, threshold: 2 },
  random: (length) => new Uint8Array(randomBytes(length)),
  nowMs,
  cluster: { unsafe_no_noise: true },
  limits: { unsafeNoNoise: true },
});
fleet.startEpoch(nowMs);
const { coordinator, members, routers } = fleet;
const { key } = fleet.announce(
  {
    keys: ['m:a'],
    fields: defaultFields(),
    maxRequestsPerRouter: 10,
    minParticipantsPerGroup: 2,
    maxParticipants: 4,
    privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1e6 },
    sendDelayMs: 0,
    durationMs: 1000,
  },
  nowMs,
);
const { verified: round } = roundOf(coordinator.state, key);
for (const router of routers.slice(0, 2)) {
  const vector = new Float64Array(round.dimension);
  router.send(coordinator, key, router.contribution(coordinator, key, vector, nowMs));
}
const index = 0 as MemberIndex;
const member = members.find(({ identity }) => identity.id === round.epoch.body.members[index].id);
const shown = memberViewsMessage.decode(coordinator.arrivals(key, index, 0));

/** @param arrivals returns the coordinator's response for a given offset */
function createChecks(arrivals: (from: number) => MemberViews, prepareMs = 0) {
  const asked: number[] = [];
  const startMs = Date.now();
  const node = {
    config: { prepareMs, maxObservations: 1000, maxRequestsPerRound: 10 },
    store: { journal: { state: member?.state } },
    log: { debug: () => undefined },
    contact: {
      ask: <T>(_what: string, call: () => Promise<T>) => call(),
      get coordinatorNowMs() {
        return nowMs + Date.now() - startMs;
      },
    },
    client: {
      arrivals: (_cluster: string, _round: number, _member: number, from: number) => {
        asked.push(from);
        return Promise.resolve(arrivals(from));
      },
    },
  };
  return { checks: new EarlyChecks(node as unknown as Member), asked };
}

it("stops at the round's participant limit when views repeat endlessly", async () => {
  const { checks, asked } = createChecks(() => shown);
  checks.follow(round, index, new AbortController().signal);
  await eventually('the last poll', () => asked.length === 2);
  await pause(100);
  expect(asked).toEqual([0, 2]);
  expect(checks.take(round).take(shown.views[0])?.seeds?.size).toBeGreaterThan(0);
});

it('discards the checks of an erased epoch', async () => {
  const { checks, asked } = createChecks((from) => ({ ...shown, views: shown.views.slice(from) }));
  checks.follow(round, index, new AbortController().signal);
  await eventually('both are checked', () => asked.length === 2);
  checks.sweep(nowMs, [round.config.epoch + 1]);
  expect(checks.isFollowing(round.configHash)).toBe(true);
  checks.sweep(nowMs, [round.config.epoch]);
  expect(checks.isFollowing(round.configHash)).toBe(false);
  expect(checks.take(round).take(shown.views[0])).toBeUndefined();
});

it('limits the number of rounds that it follows', () => {
  const { checks } = createChecks(() => ({ ...shown, views: [] }));
  const stop = new AbortController();
  const hashes = Array.from({ length: 40 }, (_, i) => new Uint8Array(32).fill(i));
  for (const configHash of hashes) checks.follow({ ...round, configHash }, index, stop.signal);
  expect(hashes.filter((hash) => checks.isFollowing(hash))).toHaveLength(32);
  stop.abort();
});

describe('when contributions are due after 22 s', () => {
  const stop = new AbortController();
  beforeEach(() => jest.useFakeTimers({ doNotFake: ['setImmediate'] }));
  afterEach(() => jest.useRealTimers());
  afterAll(() => stop.abort());

  /** Returns the second in which each poll was sent. */
  async function listPolls(seconds: number, arrivesAtS = Infinity): Promise<number[]> {
    const startMs = Date.now();
    const polls: number[] = [];
    const respond = (from: number): MemberViews => {
      polls.push((Date.now() - startMs) / 1000);
      return { ...shown, views: polls[polls.length - 1] >= arrivesAtS ? shown.views.slice(from, 1) : [] };
    };
    createChecks(respond, 22_000).checks.follow(round, index, stop.signal);
    for (let step = 0; step < 10 * seconds; step++) {
      await jest.advanceTimersByTimeAsync(100);
      await new Promise(setImmediate);
    }
    return polls.map(Math.floor);
  }

  it('polls every 5 s until then, and twice a second at that time', async () => {
    expect(await listPolls(23.8)).toEqual([0, 5, 10, 15, 20, 22, 22, 23, 23]);
  });

  it('polls less again if no contribution ever arrives', async () => {
    expect((await listPolls(44)).slice(5)).toEqual([22, 22, 23, 23, 24, 25, 27, 29, 33, 38, 43]);
  });

  it('polls often after an early contribution, and again when others are due', async () => {
    expect(await listPolls(23.8, 3)).toEqual([0, 5, 5, 5, 6, 6, 7, 8, 10, 12, 16, 21, 22, 22, 23, 23]);
  });

  it('polls less again once contributions have stopped arriving', async () => {
    expect((await listPolls(44, 22)).slice(5)).toEqual([22, 22, 22, 23, 23, 24, 25, 27, 29, 33, 38, 43]);
  });
});
