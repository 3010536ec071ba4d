/** Sets up the keys of a whole fleet and the parameters of its rounds. */
import { type ClusterHash, createClusterHash, SecaggError } from '@secagg/schema';
import { checkFunction } from '@secagg/schema/internal/bytes';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type RoundPlan } from '../core/coordinator/announce-round';
import { toClusterName } from './cluster-name';
import { checkDecay } from './decay';
import { LocalFleet } from './local-fleet';
import { checkMinimumOption } from './minimum-setup';
import { type CoordinatorKeys, createCoordinatorKeys, createRouterKeys, type RouterKeys } from './party-keys';
import { createRecommendedSetup } from './recommended-setup';
import { checkKeyOptions, type SecureAggregationOptions } from './secure-aggregation-options';
import { systemClock, systemRandom } from './system';

/** The keys of every party in a fleet. */
export interface SecureAggregationKeys {
  /** The option `clusterHash`, unchanged. */
  readonly clusterHash: ClusterHash;
  readonly routers: readonly RouterKeys[];
  /** The coordinator alone, for a fleet in which the nodes run the committee. */
  readonly coordinator: CoordinatorKeys;
  /**
   * The coordinator and committee. Use them with exactly one {@link SecureRewardAggregatorCoordinator}.
   * @internal
   */
  readonly fleet: LocalFleet;
  /** @internal */
  readonly plan: Omit<RoundPlan, 'round' | 'cluster'>;
  /** The option `privacy.decay`. */
  readonly decay?: number | undefined;
  readonly clock: () => number;
}

const invalid = (path: string, problem: string): SecaggError => new SecaggError('invalid', problem, { path });

/**
 * Creates the keys of a coordinator and `n` routers. Any code that holds the returned object is fully trusted. To
 * separate the parties, call this in a set-up step, give each party the JSON of its own keys and discard the rest.
 * Committee members then generate their decryption keys in their own processes. The keys are valid for 365 days.
 *
 * @param n The number of routers, at least 1.
 * @throws SecaggError `policy` or `invalid` if an option is unknown or inconsistent, or if a default protection cannot
 * apply. The message then names the option that gives up that protection.
 * @example
 * ```ts
 * import { createSecureAggregationKeys } from '@secagg/protocol';
 *
 * const keys = createSecureAggregationKeys(5, { catalogue: ['gpt-4:code'] });
 * const files = [keys.coordinator, ...keys.routers].map((party) => JSON.stringify(party));
 * ```
 */
export function createSecureAggregationKeys(n: number, options: SecureAggregationOptions): SecureAggregationKeys {
  if (!Array.isArray(options?.catalogue))
    throw invalid('catalogue', "the option catalogue is missing; pass, for example, { catalogue: ['gpt-4:code'] }");
  checkKeyOptions(options);
  const { minParticipants = 1, clock = systemClock, random = systemRandom } = options;
  checkFunction('clock', clock);
  checkFunction('random', random);
  if (!Number.isInteger(n) || n < 1) throw invalid('n', `the number of routers must be a positive integer, got ${n}`);
  if (!Number.isInteger(minParticipants) || minParticipants < 1 || minParticipants > n)
    throw invalid('minParticipants', `minParticipants must be an integer from 1 to ${n}, got ${minParticipants}`);
  checkMinimumOption(options);
  const { quotas = true } = options;
  if (typeof quotas !== 'boolean')
    throw invalid('quotas', `quotas must be true or false, got ${typeof quotas} ${String(quotas)}`);
  checkDecay(options);
  const { catalogue, periodMs, ...setup } = createRecommendedSetup(n, options);
  const clusterHash = (options.clusterHash ??
    createClusterHash('local', Buffer.from(random(16)).toString('hex'))) as ClusterHash;
  const fleet = new LocalFleet({
    routers: n,
    committee: setup.committee,
    random,
    nowMs: clock(),
    clusterHash: toClusterName(clusterHash),
    cluster: { ...setup.cluster, max_groups: 1 },
    // A round stays open until the caller closes it. The nodes measure periods on their own clocks, whatever its date.
    policy: { ...setup.policy, clock_tolerance_ms: DAY_MS },
    limits: setup.limits,
  });
  const decay = options.privacy?.decay;
  fleet.coordinator.periodMs = periodMs;
  for (const router of fleet.routers) {
    router.periodMs = periodMs;
    router.catalogue = catalogue;
    if (clusterHash !== fleet.cluster) router.clusterHash = clusterHash;
    if (decay !== undefined) router.hasDecay = true;
  }
  const plan: SecureAggregationKeys['plan'] = {
    ...setup.plan,
    maxParticipants: n,
    sendDelayMs: 0,
    // The deadline becomes the result's timestamp. The caller closes the round explicitly, regardless of the deadline.
    durationMs: 1,
  };
  return {
    clusterHash,
    routers: fleet.routers.map((party, i) => createRouterKeys(party, fleet.members[i], clock)),
    coordinator: createCoordinatorKeys({ clusterHash, party: fleet.coordinator, plan, decay, clock }),
    fleet,
    plan,
    decay,
    clock,
  };
}
