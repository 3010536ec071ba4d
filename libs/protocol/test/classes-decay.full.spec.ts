/** The option `privacy.decay` of the classes. Costs are computed from each announced variance, not read from a ledger. */
import { epsilonToRho } from '@secagg/dp-noise';
import { type RoundConfig, transcriptMessage } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import {
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createOwnersFleet, createSignal, stoppedClock, TINY_FLEET } from './support/owners-fleet';

const catalogue = ['m:t'];
const signal = createSignal({ 'm:t': 1000 });
const RHO = epsilonToRho(0.5, 1e-6);
const DAY_MS = 86_400_000;

let emitWarning: jest.SpyInstance;
beforeEach(() => void (emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation()));
afterEach(() => emitWarning.mockRestore());

/** The Gaussian mechanism costs sensitivity^2 / (2 variance) (Bun and Steinke 2016, Proposition 1.6). */
function computeRho({ privacy, min_participants_per_group: minimum }: RoundConfig): number {
  const share = privacy.noise_variance_numerator / privacy.noise_variance_denominator;
  return privacy.clip_norm ** 2 / (2 * share * (minimum - privacy.assumed_colluders));
}
const readRho = (published?: Uint8Array): number =>
  computeRho(roundConfigMessage.decode(transcriptMessage.decode(published as Uint8Array).announcement.body));

/** Returns a function that runs a round of three routers, and returns its worst-case rho. */
function start(options: object, isSettled = false): () => number {
  const keys = createSecureAggregationKeys(3, { catalogue, clock: stoppedClock, periodMs: 0, ...options });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map(
    (router) => new SecureRewardAggregatorNode(router, coordinator, { signalPeriodsDisjoint: true }),
  );
  return () => {
    const config = roundConfigMessage.decode(openRoundMessage.decode(coordinator.openRound()).announcement.body);
    for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal));
    const { published } = coordinator.performSecureAggregation({ minParticipants: 3 });
    if (isSettled) for (const node of nodes) node.receiveResult(published ?? '');
    return computeRho(config);
  };
}

/** Checks each cost against the rule. `share` is the part of a charge that remains after its correction. */
function expectDecay(costs: number[], { budget = 10 * RHO, decay = 0.2, share = 1 } = {}): void {
  let remaining = budget;
  for (const cost of costs) {
    expect(cost / Math.min(RHO, decay * remaining)).toBeCloseTo(1, 3);
    remaining -= share * cost;
  }
}

const privacy = { rounds: 10, decay: 0.2 };

it('charges the lesser of epsilon and the fraction', () => expectDecay(Array.from({ length: 15 }, start({ privacy }))));

describe('when a round has more routers than its minimum', () => {
  it('spends the corrections that the nodes have received', () =>
    expectDecay(Array.from({ length: 12 }, start({ privacy, minParticipants: 2 }, true)), { share: 1 / 2 }));

  it('does not spend corrections that the nodes lack', () =>
    expectDecay(Array.from({ length: 12 }, start({ privacy, minParticipants: 2 }))));
});

it.each([{}, { owners: 'one' }])('reports an exhausted budget if the noise outgrows a round (%j)', (options) => {
  const run = start({ ...options, privacy: { rounds: 1, decay: 0.9 } });
  run();
  expect(() => Array.from({ length: 20 }, run)).toThrow(expect.objectContaining({ code: 'budget_exhausted' }));
});

it("continues to decay after the coordinator's restarts", async () => {
  const keys = createSecureAggregationKeys(1, {
    catalogue,
    ...TINY_FLEET,
    periodMs: 0,
    privacy: { rounds: 2, decay: 0.4 },
  });
  let saved = JSON.stringify(keys.coordinator);
  const costs: number[] = [];
  for (let round = 0; round < 3; round++) {
    const save = (json: string) => (saved = json);
    const coordinator = new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(saved), { save });
    const connection = { send: (message: string) => coordinator.handle(message), save: () => undefined };
    const node = new SecureRewardAggregatorNode(keys.routers[0], connection, { signalPeriodsDisjoint: true });
    const running = coordinator.runRound({ collectMs: 200_000, committeeMs: 200_000 });
    await node.participate(signal);
    costs.push(readRho((await running).published));
  }
  expectDecay(costs, { budget: 2 * RHO, decay: 0.4 });
});

describe('with six routers', () => {
  it('decays within the window, and recovers after it', async () => {
    let nowMs = stoppedClock();
    const { runRound } = createOwnersFleet('direct', {
      catalogue,
      privacy: { rounds: 2, decay: 0.4 },
      periodMs: 0,
      clock: () => nowMs,
    });
    const run = async () => readRho((await runRound(() => signal)).outcome.published);
    const costs = [await run(), await run(), await run()];
    // Two routers are assumed to collude, so a round is charged for the noise of three, and has the noise of four.
    expectDecay(costs, { budget: 2 * RHO, decay: 0.4, share: 3 / 4 });
    nowMs += 32 * DAY_MS;
    expect(await run()).toBe(costs[0]);
  });

  it.each([
    ['several', [[expect.stringContaining('more pairs stay encrypted'), { code: 'secagg_pair_minimum' }]]],
    ['one', []],
  ] as const)('warns only if there is a minimum per pair (%s)', (owners, calls) => {
    createSecureAggregationKeys(6, { catalogue, owners, privacy: { decay: 0.02 } });
    expect(emitWarning.mock.calls).toEqual(calls);
  });
});

it.each([0, 1, 2, -0.1, 1e-9, NaN, '2%', null])('rejects the decay %p', (decay) =>
  expect(() => start({ privacy: { decay } })).toThrow('privacy.decay must be a number from'),
);

it('rejects a decay without noise', () =>
  expect(() => start({ privacy, unsafeNoNoise: true })).toThrow('conflicts with unsafeNoNoise'));
