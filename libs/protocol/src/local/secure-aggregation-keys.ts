/** Sets up the keys of a whole fleet and the parameters of its rounds. */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import {
  type ClusterHash,
  createClusterHash,
  defaultFields,
  type FieldOptions,
  type RandomBytes,
  requestNorm,
  SecaggError,
} from '@secagg/schema';
import { type RoundPlan } from '../core/coordinator/announce-round';
import { LocalFleet } from './local-fleet';
import { type CoordinatorKeys, createCoordinatorKeys, createRouterKeys, type RouterKeys } from './party-keys';
import { systemClock, systemRandom } from './system';

/** Options for {@link createSecureAggregationKeys}. */
export interface SecureAggregationOptions {
  /** The `model:task` pairs to aggregate, in any order. Data for any other pair never leaves the router. */
  readonly catalogue: readonly string[];
  /**
   * What the noise hides. `request` hides any one request, and gives useful results with a few routers, but relies on
   * the declarations in each signal. It does not cover requests that the router routes by its own results, so omit them,
   * as `SignalAccumulator` from `@secagg/schema` does.
   *
   * `router`, the default, hides a router's whole signal, and needs about a thousand routers.
   */
  readonly unit?: 'router' | 'request';
  /** Returns the current time in Unix milliseconds. Defaults to `Date.now`. */
  readonly clock?: () => number;
  /**
   * The minimum number of contributions needed to open a round. It is part of the announcement, so a later call cannot
   * lower it. Defaults to 2, or 1 for a single router. The noise from all but t-1 of these participants counts towards
   * privacy, so a higher minimum lets each router add less noise.
   */
  readonly minParticipants?: number;
  /** Defaults to the hash of a random name. */
  readonly clusterHash?: ClusterHash;
  /**
   * A t-of-m committee formed from the first m routers. Defaults to 2-of-4, or 2-of-3 with three routers, or 1-of-1
   * with fewer.
   */
  readonly committee?: { readonly size: number; readonly threshold: number };
  /** The fields to send for each model–task pair. Defaults to all GAP-371 fields. */
  readonly fields?: Omit<FieldOptions, 'unitsPerRequest'>;
  /**
   * The maximum number of requests that one router's signal may represent in a round. A larger signal is scaled down to
   * this count, preserving its means. With the unit `router`, the noise grows with this limit, which defaults to 1000.
   * With the unit `request`, it does not affect the noise, and defaults to 10 million.
   */
  readonly maxRequestsPerRouter?: number;
  /**
   * The worst-case privacy cost of a round for each privacy unit, and the number of such rounds that its budget covers.
   * Defaults to epsilon 1 at delta 1e-6, for 100 rounds.
   */
  readonly privacy?: { readonly epsilon?: number; readonly deltaInverse?: number; readonly rounds?: number };
  /**
   * Disables noise, so that the only protection is that individual contributions are hidden in the sum. Use only for
   * trials and tests.
   */
  readonly unsafeNoNoise?: boolean;
  /** The source of randomness. Defaults to the operating system's CSPRNG. */
  readonly random?: RandomBytes;
}

/** The keys of every party in a fleet. */
export interface SecureAggregationKeys {
  readonly clusterHash: ClusterHash;
  readonly routers: readonly RouterKeys[];
  /** The coordinator alone, for a fleet in which the nodes run the committee. */
  readonly coordinator: CoordinatorKeys;
  /** The coordinator and committee. Use them with exactly one {@link SecureRewardAggregatorCoordinator}. */
  readonly fleet: LocalFleet;
  readonly plan: Omit<RoundPlan, 'round' | 'cluster'>;
  readonly clock: () => number;
}

const invalid = (path: string, problem: string): SecaggError => new SecaggError('invalid', problem, { path });

const DAY_MS = 86_400_000;
const DEFAULT_MAX_REQUESTS = { router: 1000, request: 10_000_000 };
const defaultCommittee = (n: number) =>
  n >= 4 ? { size: 4, threshold: 2 } : n === 3 ? { size: 3, threshold: 2 } : { size: 1, threshold: 1 };

/**
 * Creates the keys of a coordinator and `n` routers. Any code that holds the returned object is fully trusted. To
 * separate the parties, call this in a set-up step, give each party the JSON of its own keys and discard the rest.
 * Committee members then generate their decryption keys in their own processes. The keys are valid for one year.
 *
 * @param n The number of routers, at least 1.
 * @throws SecaggError `policy` or `invalid` if the options are inconsistent.
 * @example
 * ```ts
 * import { createSecureAggregationKeys } from '@secagg/protocol';
 *
 * const keys = createSecureAggregationKeys(5, { catalogue: ['gpt-4:code'], unit: 'request' });
 * const files = [keys.coordinator, ...keys.routers].map((party) => JSON.stringify(party));
 * ```
 */
export function createSecureAggregationKeys(n: number, options: SecureAggregationOptions): SecureAggregationKeys {
  if (!Array.isArray(options?.catalogue))
    throw invalid('catalogue', "the option catalogue is missing; pass, for example, { catalogue: ['gpt-4:code'] }");
  const { unit = 'router', clock = systemClock, random = systemRandom } = options;
  if (!Object.hasOwn(DEFAULT_MAX_REQUESTS, unit))
    throw invalid('unit', `invalid unit: expected router or request, got ${unit}`);
  const { minParticipants = Math.min(2, n), maxRequestsPerRouter = DEFAULT_MAX_REQUESTS[unit] } = options;
  if (!Number.isInteger(n) || n < 1) throw invalid('n', `the number of routers must be a positive integer, got ${n}`);
  if (!Number.isInteger(minParticipants) || minParticipants < 1 || minParticipants > n)
    throw invalid('minParticipants', `minParticipants must be an integer from 1 to ${n}, got ${minParticipants}`);
  const { epsilon = 1, deltaInverse = 1_000_000, rounds = 100 } = options.privacy ?? {};
  const noNoise = options.unsafeNoNoise === true;
  const committee = options.committee ?? defaultCommittee(n);
  // Committee members are also routers of the cluster, so noise from those that may be corrupt does not count.
  const assumedColluders = noNoise ? 0 : committee.threshold - 1;
  const honest = minParticipants - assumedColluders;
  const few = `${assumedColluders} of the ${minParticipants} participants may be corrupt committee members`;
  if (honest < 1)
    throw invalid('minParticipants', `${few}, so minParticipants must be at least ${assumedColluders + 1}`);
  const rho = epsilonToRho(epsilon, 1 / deltaInverse);
  const roundUnits = rhoToBudgetUnits(rho);
  const fields = defaultFields({
    cost: true,
    quality: true,
    latencySamples: unit === 'request',
    ...options.fields,
    ...(unit === 'request'
      ? { unitsPerRequest: fitUnitsToWords(n * maxRequestsPerRouter, chooseUnitsPerRequest(rho, honest, 1), options) }
      : !noNoise && { unitsPerRequest: chooseUnitsPerRequest(rho, honest, maxRequestsPerRouter) }),
  });
  const fleet = new LocalFleet({
    routers: n,
    committee,
    random,
    nowMs: clock(),
    clusterHash: options.clusterHash ?? createClusterHash('local', Buffer.from(random(16)).toString('hex')),
    cluster: {
      min_participants_per_group: minParticipants,
      min_assumed_colluders: assumedColluders,
      privacy_units: [unit],
      max_groups: 1,
      unsafe_no_noise: noNoise,
    },
    // A round stays open until the caller closes it, and routers may contribute at any time before then.
    policy: { clock_tolerance_ms: DAY_MS },
    limits: {
      privacyUnit: unit,
      minHonestPerGroup: honest,
      unsafeNoNoise: noNoise,
      maxRoundRhoUnits: roundUnits,
      budget: { units: Math.min(rounds * roundUnits, Number.MAX_SAFE_INTEGER), window: 'lifetime' },
    },
  });
  const plan: SecureAggregationKeys['plan'] = {
    keys: [...new Set(options.catalogue)].sort(),
    fields,
    maxRequestsPerRouter,
    minParticipantsPerGroup: minParticipants,
    maxParticipants: n,
    groups: 1,
    privacy: {
      unit,
      ...(unit === 'router' && { routerClipNorm: requestNorm({ fields }) * maxRequestsPerRouter }),
      rho: noNoise ? 'unsafe-none' : rho,
      deltaInverse,
    },
    sendDelayMs: 0,
    // The deadline becomes the result's timestamp. The caller closes the round explicitly, regardless of the deadline.
    durationMs: 1,
  };
  return {
    clusterHash: fleet.cluster,
    routers: fleet.routers.map((party, i) => createRouterKeys(party, fleet.members[i], clock)),
    coordinator: createCoordinatorKeys({ clusterHash: fleet.cluster, party: fleet.coordinator, plan, clock }),
    fleet,
    plan,
    clock,
  };
}

/**
 * Chooses the integer units per request so that each router's noise, with standard deviation norm * requests / sqrt(2
 * rho h), stays below half of the sampler's maximum of 2^25. The norm of a request is at most sqrt(8) < 3 times the
 * units.
 */
function chooseUnitsPerRequest(rho: number, honest: number, requests: number): number {
  return Math.min(65536, Math.max(16, Math.floor((2 ** 24 * Math.sqrt(2 * rho * honest)) / (3 * requests))));
}

/** Reduces the units per request until the sum of this many requests fits into a 48-bit word with its noise. */
function fitUnitsToWords(requests: number, units: number, { fields }: SecureAggregationOptions): number {
  const weight = Math.max(1, ...Object.values(fields?.weights ?? {}));
  return Math.max(16, Math.min(units, Math.floor(2 ** 45 / (requests * weight))));
}
