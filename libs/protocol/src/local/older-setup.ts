/** Derives the policy and the round plan of the older modes, which have neither signed pairs nor proofs. */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA_INVERSE, unitsToRho } from '@secagg/dp-noise/internal';
import { SecaggError } from '@secagg/schema';
import { defaultFields, requestNorm } from '@secagg/schema/internal';
import { getDecayedUnits } from './decay';
import {
  BOUND_OPTIONS,
  findOlderOption,
  type FleetSetup,
  type SecureAggregationOptions,
} from './secure-aggregation-options';

const invalid = (path: string, problem: string): SecaggError => new SecaggError('invalid', problem, { path });

const DEFAULT_MAX_REQUESTS = { router: 1000, request: 10_000_000 };
/** With a decay, the resolution allows for rounds that cost this many times less than the first, or have 64 times its noise. */
const DECAY_RANGE = 64 ** 2;
const defaultCommittee = (n: number) =>
  n >= 4 ? { size: 4, threshold: 2 } : n === 3 ? { size: 3, threshold: 2 } : { size: 1, threshold: 1 };

/** @throws SecaggError `invalid` if the options are inconsistent. */
export function createOlderSetup(n: number, options: SecureAggregationOptions): FleetSetup {
  const { unit = 'router' } = options;
  if (!Object.hasOwn(DEFAULT_MAX_REQUESTS, unit))
    throw invalid('unit', `invalid unit: expected router or request, got ${unit}`);
  rejectRecommendedOptions(options);
  const { minParticipants = Math.min(2, n), maxRequestsPerRouter = DEFAULT_MAX_REQUESTS[unit] } = options;
  const { epsilon = 1, deltaInverse = DEFAULT_DELTA_INVERSE, rounds = 100, decay } = options.privacy ?? {};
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
  const budgetUnits = Math.min(rounds * roundUnits, Number.MAX_SAFE_INTEGER);
  const lowestRho =
    decay === undefined ? rho : unitsToRho(getDecayedUnits(decay, budgetUnits, roundUnits)) / DECAY_RANGE;
  const fields = defaultFields({
    cost: true,
    quality: true,
    latencySamples: unit === 'request',
    ...options.fields,
    ...(unit === 'request'
      ? {
          unitsPerRequest: fitUnitsToWords(
            n * maxRequestsPerRouter,
            chooseUnitsPerRequest(lowestRho, honest, 1),
            options,
          ),
        }
      : !noNoise && { unitsPerRequest: chooseUnitsPerRequest(lowestRho, honest, maxRequestsPerRouter) }),
  });
  const catalogue = [...new Set(options.catalogue)].sort();
  return {
    committee,
    catalogue,
    cluster: {
      min_participants_per_group: minParticipants,
      min_assumed_colluders: assumedColluders,
      privacy_units: [unit],
      unsafe_no_noise: noNoise,
      // The coordinator plans each round from the signed budget. A window of 0 days never refills.
      ...(decay !== undefined && {
        max_round_rho_units: roundUnits,
        budget_rho_units: budgetUnits,
        budget_window_days: 0,
      }),
    },
    limits: {
      privacyUnit: unit,
      minHonestPerGroup: honest,
      unsafeNoNoise: noNoise,
      maxRoundRhoUnits: roundUnits,
      budget: { units: budgetUnits, window: 'lifetime' },
    },
    plan: {
      keys: catalogue,
      fields,
      maxRequestsPerRouter,
      minParticipantsPerGroup: minParticipants,
      privacy: {
        unit,
        ...(unit === 'router' && { routerClipNorm: requestNorm({ fields }) * maxRequestsPerRouter }),
        rho: noNoise ? 'unsafe-none' : rho,
        deltaInverse,
      },
    },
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

function rejectRecommendedOptions(options: SecureAggregationOptions): void {
  const conflict = `conflicts with this value of ${findOlderOption(options)}, which selects a mode without signed pairs or proofs`;
  const { minRoutersPerPair = 1, quotas, measures } = options;
  if (minRoutersPerPair > 1) throw invalid('minRoutersPerPair', `minRoutersPerPair ${conflict}; omit one of them`);
  if (quotas) throw invalid('quotas', `quotas ${conflict}; omit one of them`);
  if (measures !== undefined) throw invalid('measures', `measures ${conflict}; omit one of them`);
  for (const name of BOUND_OPTIONS)
    if (options[name] !== undefined) throw invalid(name, `${name} ${conflict}; set fields.${name} instead`);
}
