/** Runs rounds over known observations and returns their sums. */
import { noiseVariance } from '@secagg/protocol';
import {
  accumulate,
  type FieldSpec,
  layoutDimension,
  type RewardObservation,
  type RoundConfig,
  type RoundLayout,
} from '@secagg/schema';
import { gaussianFrom } from '@secagg/sandbox/random';
import { CheckedFleet, DELTA_INVERSE, type Plan } from './checked-fleet';

export interface CheckedRoundsOptions {
  readonly routers: number;
  /** Minimum number of routers in every round. The noise is calibrated for this number. */
  readonly minParticipants: number;
  readonly keys: readonly string[];
  readonly fields: readonly FieldSpec[];
  readonly maxRequests: number;
  /** zCDP cost of each round. */
  readonly rho: number;
  readonly seed?: string;
  /** Skips the protocol and samples noise with the same variance instead. This is faster, but nothing is verified. */
  readonly drawNoise?: boolean;
}

export interface CheckedRound {
  readonly layout: RoundLayout;
  readonly sums: Float64Array;
  /** Noise variance per coordinate. */
  readonly noiseVariance: number;
  readonly participants: number;
  /** Each router's input without noise, or undefined for an absent router. */
  readonly vectors: readonly (Float64Array | undefined)[];
}

export class CheckedRounds {
  readonly cluster: string;
  private readonly checked: CheckedFleet;
  private readonly plan: Plan;
  private readonly isDrawn: boolean;

  constructor({ routers, minParticipants, keys, fields, maxRequests, rho, seed, drawNoise }: CheckedRoundsOptions) {
    this.isDrawn = drawNoise ?? false;
    this.checked = new CheckedFleet(seed, { routers, committee: { size: 4, threshold: 2 } });
    this.cluster = this.checked.fleet.cluster;
    this.plan = {
      keys: [...keys].sort(),
      fields,
      maxRequestsPerRouter: maxRequests,
      minParticipantsPerGroup: minParticipants,
      maxParticipants: routers,
      groups: 1,
      privacy: { unit: 'request', rho, deltaInverse: DELTA_INVERSE },
    };
  }

  /**
   * @param observations the observations of each router, or undefined for an absent router
   * @throws Error if the decrypted sums differ from what was sent
   */
  run(observations: readonly (readonly RewardObservation[] | undefined)[]): CheckedRound {
    const { checked, plan } = this;
    const announced = checked.announce(plan);
    const { key, config } = announced;
    const { layout } = config;
    const vectors = observations.map((seen) => seen && accumulate(layout, seen).vector);
    const participants = vectors.filter((vector) => vector !== undefined).length;
    const sums = this.isDrawn
      ? this.drawnSums(config, vectors, participants)
      : checked.runRound(announced, { vectorOf: (i) => vectors[i]?.slice() }).sums[0].values;
    checked.forget(key);
    return { layout, sums, noiseVariance: noiseVariance(config, participants), participants, vectors };
  }

  private drawnSums(config: RoundConfig, vectors: CheckedRound['vectors'], participants: number): Float64Array {
    const { random } = this.checked.recorder;
    const gaussian = gaussianFrom(() => new DataView(random(4).buffer).getUint32(0) / 2 ** 32);
    const sigma = Math.sqrt(noiseVariance(config, participants));
    return new Float64Array(layoutDimension(config.layout)).map((_, i) =>
      vectors.reduce((sum, vector) => sum + (vector?.[i] ?? 0), Math.round(sigma * gaussian())),
    );
  }
}
