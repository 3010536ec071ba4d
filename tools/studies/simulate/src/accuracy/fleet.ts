/**
 * Runs the real protocol in one process on the given requests, including noise, encryption, voting and an audit of the
 * published result.
 */
import { clipToL2Ball, epsilonToRho } from '@secagg/dp-noise';
import { noiseVariance, type PublishedResult, publishedResult } from '@secagg/protocol';
import {
  accumulate,
  defaultFields,
  type FieldOptions,
  type FieldSpec,
  requestNorm,
  type RewardObservation,
  type RoundConfig,
  signalKey,
} from '@secagg/schema';
import { CheckedFleet, DELTA_INVERSE, type Plan } from '../checked-fleet';

/** Maximum requests per router per round. The actual number is unknown when the layout is chosen. */
export const MAX_REQUESTS = 4096;

export interface AccuracyFleetOptions {
  readonly unit: 'request' | 'router';
  /** Requests per router, for one copy of the fleet. */
  readonly requests: readonly (readonly RewardObservation[])[];
  /** Number of routers that see each list of requests. */
  readonly copies: number;
  /** The cost field is always included. */
  readonly fields: FieldOptions;
  readonly expectedRequests: number;
  readonly seed?: string;
}

export interface AccuracyRound {
  readonly config: RoundConfig;
  readonly result: PublishedResult;
  /** Noisy request count per model–task pair, including withheld pairs. */
  readonly counts: ReadonlyMap<string, number>;
  /** Noise variance measured across all coordinates, divided by the variance that the published parameters imply. */
  readonly noiseRatio: number;
  readonly clippedRouters: number;
}

export class AccuracyFleet {
  readonly routers: number;
  private readonly checked: CheckedFleet;
  private readonly plan: Omit<Plan, 'privacy'>;
  private readonly clipNorm: number;
  /** Cached vectors for one copy of the fleet. They can be reused because the fields never change between rounds. */
  private vectors: readonly Float64Array[] | undefined;

  constructor(private readonly options: AccuracyFleetOptions) {
    const { unit, requests, copies, seed } = options;
    this.routers = requests.length * copies;
    this.checked = new CheckedFleet(seed, {
      routers: this.routers,
      committee: { size: 4, threshold: 2 },
      limits: { privacyUnit: unit },
    });
    const keys = [...new Set(requests.flat().map(({ model, task }) => signalKey(model, task)))].sort();
    const fields = defaultFields({ ...options.fields, cost: true });
    this.clipNorm = routerClipNorm(fields, keys.length, options.expectedRequests);
    this.plan = {
      keys,
      fields,
      maxRequestsPerRouter: MAX_REQUESTS,
      minParticipantsPerGroup: this.routers,
      maxParticipants: this.routers,
      groups: 1,
    };
  }

  /**
   * Runs one round that costs `epsilon` at delta = 10^-6.
   * @throws Error if the decrypted sums differ from the inputs
   */
  run(epsilon: number): AccuracyRound {
    const { checked, plan, options } = this;
    const privacy: Plan['privacy'] = {
      unit: options.unit,
      rho: epsilonToRho(epsilon, 1 / DELTA_INVERSE),
      deltaInverse: DELTA_INVERSE,
      ...(options.unit === 'router' ? { routerClipNorm: this.clipNorm } : {}),
    };
    const announced = checked.announce({ ...plan, privacy });
    const { key, config } = announced;
    const { keys, fields } = config.layout;
    const vectors = (this.vectors ??= options.requests.map(
      (observations) => accumulate(config.layout, observations).vector,
    ));
    const clean = new Float64Array(keys.length * fields.length);
    let clippedRouters = 0;
    const opened = checked.runRound(announced, {
      vectorOf: (i) => {
        const vector = vectors[i % vectors.length];
        const sent = vector.slice();
        if (options.unit === 'router' && clipToL2Ball(sent, config.privacy.clip_norm)) clippedRouters++;
        for (let j = 0; j < clean.length; j++) clean[j] += sent[j];
        return vector.slice();
      },
    });
    checked.forget(key);
    const [{ values }] = opened.sums;
    const samples = fields.findIndex((field) => field.name === 'samples');
    const square = values.reduce((sum, value, i) => sum + (value - clean[i]) ** 2, 0) / values.length;
    return {
      config,
      result: publishedResult(opened),
      counts: new Map(keys.map((name, k) => [name, values[k * fields.length + samples] / fields[samples].scale])),
      noiseRatio: square / noiseVariance(config, this.routers),
      clippedRouters,
    };
  }
}

/** Safety factor for traffic that is unevenly distributed over the catalogue. */
const UNEVENNESS = 1.5;

/**
 * Computes the clipping norm C, in layout units, for routers that are expected to send R requests per round over a
 * catalogue of K model–task pairs.
 *
 * With evenly distributed traffic, each pair gets R/K requests of norm at most `requestNorm`, so the vector's norm is
 * at most requestNorm * R/K * sqrt(K). Real traffic favours some pairs, which lengthens the vector, but requests do not
 * all point in the same direction, which shortens it. `UNEVENNESS` covers the difference. R and K come from the plan
 * and the catalogue, because a C derived from the data would itself need privacy protection.
 */
export function routerClipNorm(fields: readonly FieldSpec[], keys: number, expectedRequests: number): number {
  return Math.ceil((UNEVENNESS * requestNorm({ fields }) * expectedRequests) / Math.sqrt(keys));
}
