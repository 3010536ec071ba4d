/** Runs the aggregator classes with their default terms. Every party restores its keys from JSON, as a process would. */
import { type RequestSignal, type SecaggError } from '@secagg/schema';
import {
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  parseRouterKeys,
  type RoundSource,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../../src';

type Signal = Pick<RequestSignal, 'reward_signals'> & Partial<RequestSignal>;

export const TRANSPORTS = ['direct', 'messages'] as const;
/** With this clock, no protocol timeout can expire on a slow machine. */
export const stoppedClock = (): number => Date.UTC(2026, 0, 1);

/** Allows a fleet of one or two routers, in which one router forms the committee and every pair is decrypted. */
export const TINY_FLEET = { owners: 'one', committee: { size: 1, threshold: 1 }, minParticipants: 1 } as const;

/** Lets a node with restored keys call a coordinator in the same process. */
export const withSave = (coordinator: RoundSource, save: (json: string) => void = () => undefined): RoundSource => ({
  openRound: () => coordinator.openRound(),
  save,
});

interface OwnersFleetOptions extends SecureAggregationOptions {
  readonly signalRateDecimals?: number;
  /** Returns the response that a node receives instead of the coordinator's. */
  readonly intercept?: (router: number, request: string, response: string) => string;
}

/** Returns a signal with a success rate of 0.9 and the given number of requests for each pair. */
export const createSignal = (requests: Record<string, number>): Signal => ({
  request_bounds: { latency_s: 60 },
  reward_signals: Object.fromEntries(
    Object.entries(requests).map(([key, total_samples]) => [key, { success_rate: 0.9, avg_latency: 9, total_samples }]),
  ),
});

/** Creates six routers, which call the coordinator directly or exchange messages with it. */
export function createOwnersFleet(transport: (typeof TRANSPORTS)[number], options: OwnersFleetOptions) {
  const { signalRateDecimals, intercept = (_router, _request, response) => response, ...setup } = options;
  const { clock = stoppedClock } = setup;
  const keys = createSecureAggregationKeys(6, { ...setup, clock });
  const isDirect = transport === 'direct';
  const save = (): void => undefined;
  const coordinator = isDirect
    ? new SecureRewardAggregatorCoordinator(keys)
    : new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(JSON.stringify(keys.coordinator), { clock }), {
        save,
      });
  const committeeErrors: SecaggError[] = [];
  const nodes = keys.routers.map((router, i) => {
    const connection = {
      send: async (request: string) => intercept(i, request, await coordinator.handle(request)),
      save,
      onCommitteeError: (error: SecaggError) => void committeeErrors.push(error),
    };
    const declarations = { signalPeriodsDisjoint: true, ...(signalRateDecimals && { signalRateDecimals }) };
    const restored = parseRouterKeys(JSON.stringify(router), { clock, random: setup.random });
    return new SecureRewardAggregatorNode(restored, isDirect ? withSave(coordinator) : connection, declarations);
  });

  /** Returns the coordinator's outcome and each node's result. */
  async function runRound(getSignal: (router: number) => Signal) {
    if (!isDirect) {
      const [outcome, ...results] = await Promise.all([
        coordinator.runRound({ collectMs: 200_000, committeeMs: 200_000 }),
        ...nodes.map((node, i) => node.participate(getSignal(i))),
      ]);
      return { outcome, results };
    }
    for (const [i, node] of nodes.entries()) coordinator.collectContribution(node.encryptRewardSignal(getSignal(i)));
    const outcome = coordinator.performSecureAggregation({ minParticipants: nodes.length });
    return { outcome, results: nodes.map((node) => node.receiveResult(outcome.published ?? '')) };
  }
  return { keys, coordinator, nodes, committeeErrors, runRound };
}
