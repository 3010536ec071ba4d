/** Runs vector rounds in one process, for trying parameters before you start a fleet of services. */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { SecaggError, type VectorShape, type VectorValues } from '@secagg/schema';
import { checkArray } from '@secagg/schema/internal/bytes';
import {
  encodeVector,
  MAX_L2_BOUND,
  MAX_VECTOR_LENGTH,
  measureVector,
  MIN_L2_BOUND,
  parseVector,
  type VectorLayout,
} from '@secagg/schema/internal/layout/vector';
import { checkOptions, type OptionList } from '@secagg/schema/internal/options';
import { auditTranscript } from '../auditor/audit-round';
import { type RoundPlan } from '../core/coordinator/announce-round';
import { type OpenedRound } from '../core/result/audited-round';
import { withPrivacyErrors } from '../core/round/privacy';
import { decodeVectorSum, summariseVector } from '../core/result/vector-result';
import { LocalFleet } from './local-fleet';
import { runCommittee } from './local-member';
import { systemRandom } from './system';

export interface LocalVectorFleetOptions extends VectorShape {
  /** The number of routers, at least 3. The first four, or all three, form a committee with threshold 2. */
  readonly routers: number;
  /** The worst-case privacy cost of one round for each router, at delta 1e-6. */
  readonly epsilon: number;
  /**
   * The number of such rounds that each router's budget covers. Defaults to 100. A budget is limited to a rho of 8,192,
   * so an epsilon above about 150 requires fewer rounds.
   */
  readonly rounds?: number;
  /** The fewest vectors that a round accepts. Defaults to `routers`. A higher minimum needs less noise per router. */
  readonly minParticipants?: number;
}

export interface LocalVectorResult {
  readonly participants: number;
  readonly sum: Float64Array;
  readonly mean: Float64Array;
  /** The standard deviation of the noise in each element. */
  readonly standard_error: { readonly sum: number; readonly mean: number };
  /** The indexes of the vectors that were scaled down to the L2 bound. */
  readonly clipped: readonly number[];
  /** The privacy cost of this round for each participant, at delta 1e-6. */
  readonly epsilon: number;
}

/** The fleet always has the privacy unit `router`, so it reports `maxExamples` as unknown. */
const OPTIONS: OptionList<Omit<LocalVectorFleetOptions, 'maxExamples'>> = {
  routers: 'sensitive',
  length: 'sensitive',
  l2Bound: 'sensitive',
  epsilon: 'sensitive',
  rounds: 'sensitive',
  minParticipants: 'sensitive',
};

const DELTA_INVERSE = 1_000_000;
const THRESHOLD = 2;
/** The simulated clock stands still, so rounds take no time and the epoch never expires. */
const NOW_MS = Date.UTC(2030, 0);
const DURATION_MS = 1000;

/**
 * Sums vectors with the full protocol, including noise and a privacy budget. All parties share this process's memory,
 * so it is a simulation and does not hide the vectors from the caller.
 * @example
 * ```ts
 * import { LocalVectorFleet } from '@secagg/protocol';
 *
 * const fleet = new LocalVectorFleet({ routers: 5, length: 10_000, l2Bound: 1, epsilon: 1 });
 * const vectors = Array.from({ length: 5 }, () => new Float32Array(10_000).fill(0.001));
 * const { mean, standard_error } = fleet.aggregate(vectors);
 * console.log(mean[0], standard_error.mean);
 * ```
 */
export class LocalVectorFleet {
  private readonly fleet: LocalFleet;
  private readonly plan: Omit<RoundPlan, 'round' | 'cluster'> & { readonly vector: VectorShape };

  /** @throws SecaggError `invalid` if an option is out of range or misspelt. */
  constructor(options: LocalVectorFleetOptions) {
    checkDelta(options);
    checkOptions('LocalVectorFleet', options, OPTIONS);
    const { routers, length, l2Bound, epsilon, rounds = 100, minParticipants = routers } = options;
    checkOption('routers', routers, 3, 10_000);
    checkOption('length', length, 1, MAX_VECTOR_LENGTH);
    checkOption('l2Bound', l2Bound, MIN_L2_BOUND, MAX_L2_BOUND, 'a number');
    checkOption('epsilon', epsilon, 0.05, 1000, 'a number');
    checkOption('rounds', rounds, 1, 1_000_000);
    checkOption('minParticipants', minParticipants, THRESHOLD, routers);
    const rho = withPrivacyErrors(() => epsilonToRho(epsilon, 1 / DELTA_INVERSE));
    const roundUnits = rhoToBudgetUnits(rho);
    const maxRounds = Math.floor(Number.MAX_SAFE_INTEGER / roundUnits);
    if (rounds > maxRounds) {
      const problem = `a budget covers at most ${maxRounds} rounds at epsilon ${epsilon}, got ${rounds}`;
      throw new SecaggError('invalid', `${problem}; set rounds or epsilon to a lower value`, { path: 'rounds' });
    }
    const units = rounds * roundUnits;
    this.fleet = new LocalFleet({
      routers,
      committee: { size: Math.min(routers, 4), threshold: THRESHOLD },
      random: systemRandom,
      nowMs: NOW_MS,
      limits: { privacyUnit: 'router', budget: { units, window: 'lifetime' } },
    });
    this.fleet.startEpoch(NOW_MS);
    this.plan = {
      keys: [],
      fields: [],
      vector: { length, l2Bound },
      maxRequestsPerRouter: 1,
      minParticipantsPerGroup: minParticipants,
      maxParticipants: routers,
      privacy: { unit: 'router', rho, deltaInverse: DELTA_INVERSE },
      sendDelayMs: 0,
      durationMs: DURATION_MS,
    };
  }

  /**
   * Runs and audits one round.
   * @param vectors One entry for each router. Pass `undefined` for a router that drops out.
   * @throws SecaggError `invalid` for a bad vector, `insufficient_participants`, or `budget_exhausted`.
   */
  aggregate(vectors: readonly (VectorValues | undefined)[]): LocalVectorResult {
    const { fleet, plan } = this;
    const { coordinator } = fleet;
    checkArray('vectors', vectors);
    if (vectors.length !== fleet.routers.length)
      throw new SecaggError('invalid', `expected ${fleet.routers.length} vectors, got ${vectors.length}`);
    const senders = vectors.flatMap((values, index) =>
      values === undefined
        ? []
        : [{ index, router: fleet.routers[index], vector: parseVector(values, plan.vector.length) }],
    );
    if (senders.length < plan.minParticipantsPerGroup)
      throw new SecaggError(
        'insufficient_participants',
        `expected at least ${plan.minParticipantsPerGroup} vectors, got ${senders.length}`,
      );
    const { key, config } = fleet.announce(plan, NOW_MS);
    const layout = config.layout.vector as VectorLayout;
    try {
      // Check every budget before any router is charged.
      const checked = senders.map(({ router }) => router.check(coordinator.open(key), NOW_MS));
      senders.forEach(({ router, vector }, i) =>
        router.send(coordinator, key, router.build(checked[i], encodeVector(layout, vector), NOW_MS)),
      );
      runCommittee(coordinator, fleet.members, NOW_MS + DURATION_MS);
      const opened = auditTranscript(fleet.view.authorityKey, coordinator.transcript(key)) as OpenedRound;
      const sum = decodeVectorSum(opened) as Float64Array;
      const { standard_error: error } = summariseVector(layout, opened);
      const participants = senders.length;
      return {
        participants,
        sum,
        mean: sum.map((value) => value / participants),
        standard_error: { sum: error, mean: error / participants },
        clipped: senders
          .filter(({ vector }) => measureVector(vector, plan.vector.l2Bound).clipped)
          .map(({ index }) => index),
        epsilon: opened.cost.epsilon,
      };
    } finally {
      fleet.forget(key);
    }
  }
}

/** Delta is not an option, and ignoring a request for a smaller one would weaken privacy. */
function checkDelta(options: object | undefined): void {
  const isSmaller = ([key, value]: [string, unknown]): boolean =>
    value !== null &&
    ((/^delta$/i.test(key) && Number(value) < 1 / DELTA_INVERSE) ||
      (/^delta_?inverse$/i.test(key) && Number(value) > DELTA_INVERSE));
  if (Object.entries(options ?? {}).some(isSmaller))
    throw new SecaggError('invalid', 'LocalVectorFleet supports only a delta of 1e-6; remove the option', {
      path: 'delta',
    });
}

function checkOption(name: string, value: number, min: number, max: number, kind = 'an integer'): void {
  const isOfKind = kind === 'an integer' ? Number.isInteger(value) : typeof value === 'number';
  if (!isOfKind || !(value >= min && value <= max))
    throw new SecaggError('invalid', `${name} must be ${kind} from ${min} to ${max}, got ${value}`, { path: name });
}
