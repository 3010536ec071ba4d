/** Tests how the aggregator classes with `owners` recover from restarts and from a caller's mistakes. */
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  parseRouterKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createOwnersFleet, createSignal, stoppedClock } from './support/owners-fleet';

const PAIR = 'gpt-4:code';
const signal = createSignal({ [PAIR]: 2000 });
const PATIENT = { collectMs: 200_000, committeeMs: 200_000 };
const INVALID = expect.objectContaining({ code: 'invalid' });

/** Every party starts from its latest saved keys. The budget covers one round. */
function createFleet(routers: number, clock = stoppedClock) {
  const options = { catalogue: [PAIR], owners: 'several', privacy: { rounds: 1 }, clock } as const;
  const keys = createSecureAggregationKeys(routers, options);
  const saved = { coordinator: JSON.stringify(keys.coordinator), routers: keys.routers.map((r) => JSON.stringify(r)) };
  const startCoordinator = () =>
    new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(saved.coordinator, { clock }), {
      save: (json) => (saved.coordinator = json),
    });
  // Fresh noise would close the pair of exactly three routers in one of 50,000 rounds.
  const randomSources = keys.routers.map(({ id }) => unsafeSeededRandom(id));
  const startNode = (i: number, send: (message: string) => Promise<string>) =>
    new SecureRewardAggregatorNode(parseRouterKeys(saved.routers[i], { clock, random: randomSources[i] }), {
      send,
      save: (json) => (saved.routers[i] = json),
    });
  const listOutcomes = (i: number) =>
    [...parseRouterKeys(saved.routers[i]).party.state.participations.values()].map(({ outcome }) => outcome);
  return { keys, startCoordinator, startNode, listOutcomes };
}

describe('when a member stops between the two openings', () => {
  /** Stops the first member that is asked for the second opening. */
  async function startRound(routers: number, clock = stoppedClock) {
    const fleet = createFleet(routers, clock);
    const coordinator = fleet.startCoordinator();
    const running = coordinator.runRound(PATIENT);
    let hasCrashed = false;
    const calls = fleet.keys.routers.map((_, i) => {
      const crash = new AbortController();
      const send = async (message: string): Promise<string> => {
        const response = await coordinator.handle(message);
        if (hasCrashed || !JSON.parse(response).work?.presence) return response;
        hasCrashed = true;
        crash.abort();
        throw new Error('crashed');
      };
      const call = fleet.startNode(i, send).participate(signal, { abortSignal: crash.signal });
      return call.then(
        () => -1,
        () => i,
      );
    });
    return { ...fleet, coordinator, running, calls, stopped: await Promise.race(calls) };
  }

  it('resumes the round after a restart, and does not resend its signal', async () => {
    const { coordinator, running, calls, stopped, startNode, listOutcomes } = await startRound(3);
    const result = await startNode(stopped, (message) => coordinator.handle(message)).participate(signal);
    expect(result?.signal.reward_signals).toHaveProperty([PAIR]);
    expect(result?.signal).toEqual((await running).signal);
    expect(listOutcomes(stopped)).toEqual(['included']);
    await Promise.all(calls);
  });

  it('settles the round that the other members finished without it', async () => {
    // The clock runs only after the crash, so that the coordinator asks the remaining member.
    let crashedAtMs = Infinity;
    const clock = (): number => stoppedClock() + Math.max(0, Date.now() - crashedAtMs);
    const { coordinator, running, calls, stopped, startNode, listOutcomes } = await startRound(4, clock);
    crashedAtMs = Date.now();
    expect((await running).signal?.reward_signals).toHaveProperty([PAIR]);
    await Promise.all(calls);

    const stop = new AbortController();
    const node = startNode(stopped, (message) => {
      stop.abort();
      return coordinator.handle(message);
    });
    await expect(node.participate(signal, { abortSignal: stop.signal })).rejects.toMatchObject({ name: 'AbortError' });
    expect(listOutcomes(stopped)).toEqual(['included']);
  });
});

it("retains an aborted round's refund when the coordinator restarts", async () => {
  const { keys, startCoordinator, startNode } = createFleet(3);
  let coordinator = startCoordinator();
  const stop = new AbortController();
  const serving = keys.routers.map((_, i) =>
    startNode(i, (message) => coordinator.handle(message)).serveCommittee({ abortSignal: stop.signal }),
  );
  const runEmptyRound = () => coordinator.runRound({ ...PATIENT, collectMs: 1 });
  try {
    await runEmptyRound();
    coordinator = startCoordinator();
    expect(await runEmptyRound()).toMatchObject({ reason: 'insufficient_participants' });
  } finally {
    stop.abort();
    await Promise.all(serving);
  }
});

it('leaves the round open if minParticipants is missing', () => {
  const { coordinator, nodes } = createOwnersFleet('direct', { catalogue: [PAIR] });
  for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal));
  expect(() => coordinator.performSecureAggregation({} as never)).toThrow(INVALID);
  expect(coordinator.performSecureAggregation({ minParticipants: 6 }).signal?.participant_count).toBe(6);
});

it('charges a round in which every pair is closed', async () => {
  const { runRound } = createOwnersFleet('direct', { catalogue: [PAIR], privacy: { rounds: 1 }, periodMs: 0 });
  const getSignal = () => createSignal({ [PAIR]: 10 });
  expect((await runRound(getSignal)).outcome).toMatchObject({ reason: 'all_withheld' });
  await expect(runRound(getSignal)).rejects.toMatchObject({ code: 'budget_exhausted' });
});

describe('the constructors', () => {
  const { keys } = createFleet(3);
  const connection = { send: async () => '', save: () => undefined };

  it('reject unparsed keys without quoting them', () => {
    const create = () => new SecureRewardAggregatorCoordinator(JSON.stringify(keys.coordinator) as never, connection);
    expect(create).toThrow(/^invalid keys: expected keys.coordinator or the result of parseCoordinatorKeys$/);
  });

  it("reject the other role's keys, and a URL as the connection", () => {
    expect(() => new SecureRewardAggregatorCoordinator(keys.routers[0] as never, connection)).toThrow(INVALID);
    expect(() => new SecureRewardAggregatorNode(keys.coordinator as never, connection)).toThrow(INVALID);
    expect(() => new SecureRewardAggregatorNode(keys.routers[0], 'http://127.0.0.1' as never)).toThrow(INVALID);
  });
});
