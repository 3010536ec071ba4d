/** A seeded hill climb over neighbouring inputs, which maximises the distance between their encoded vectors. */
import { type Uniform } from '@secagg/test-support/random';
import { type RoundLayout } from '../../src';
import { requestNorm } from '../../src/layout/request-norm';
import { buildSignedFields, createSignedLayout } from '../../src/layout/signed-layout';

export const PAIR = { model: 'a', task: 'general' };
export const KEY = 'a:general';
const RESTART_STEPS = 250;

export interface Terms extends Omit<NonNullable<Parameters<typeof createSignedLayout>[0]>, 'pairs'> {
  readonly hasMinimum: boolean;
  readonly quotas: boolean;
  readonly maxScores?: number;
  /** Limits the scores, but retains the weights of a layout without that limit. */
  readonly hasOldWeights?: boolean;
  /** Adds the presence of each measure and the counts of clipped values. `uncharged` omits them from the norm. */
  readonly counts?: 'charged' | 'uncharged';
  readonly carry?: boolean;
}

export interface Round {
  readonly layout: RoundLayout;
  readonly limit: number;
  readonly norm: number;
}

/** @param cap the limit on presence, if the terms have a minimum */
export function createRound(
  { hasMinimum, quotas, maxScores, hasOldWeights, counts, carry, ...options }: Terms,
  limit: number,
  cap: number,
): Round {
  const measures = counts && { latency: cap, quality: cap, cost: cap, speed: cap };
  const minimum = hasMinimum ? { routers: 3, requests: cap, ...(measures && { measures }) } : undefined;
  const countsClipping = counts !== undefined;
  const pairs = { models: [PAIR.model], maxRequests: limit, minimum, quotas, carry, countsClipping };
  const signed = createSignedLayout({ ...options, pairs: hasOldWeights ? pairs : { ...pairs, maxScores } });
  const fields = buildSignedFields(signed).map((field) =>
    hasOldWeights && field.name === 'quality_samples' ? { ...field, max_scores: maxScores } : field,
  );
  const limits = { max_requests_per_router: limit, max_requests_per_pair: limit, max_participants: 1, word_bits: 48 };
  const bare = { ...pairs, maxScores, countsClipping: false, minimum: minimum && { routers: 3, requests: cap } };
  const charged = counts === 'uncharged' ? buildSignedFields(createSignedLayout({ ...options, pairs: bare })) : fields;
  const layout = { keys: [KEY], fields, pair_minimum: signed.pairs?.minimum, ...limits };
  return { layout, limit, norm: requestNorm({ fields: charged }) };
}

/** Returns the factor by which two neighbours multiply the rho that a round charges. It must not exceed 1. */
export const getFactor = ({ norm }: Round, a: Float64Array, b: Float64Array): number =>
  a.reduce((sum, units, i) => sum + (units - b[i]) ** 2, 0) / norm ** 2;

/** Makes the choices of one candidate. The climb retains each choice by its position, so their order must be fixed. */
export class Choices {
  private position = 0;

  constructor(
    readonly genes: number[],
    private readonly random: Uniform,
  ) {}

  fraction(): number {
    return (this.genes[this.position++] ??= this.random());
  }

  pick<T>(values: readonly T[]): T {
    return values[Math.floor(this.fraction() * values.length)];
  }

  flag(): boolean {
    return this.fraction() < 0.5;
  }

  /** Returns a number from 0 to 1, and usually one of the two ends. */
  share(): number {
    return this.pick([0, 1, this.fraction()]);
  }

  optionalShare(): number | undefined {
    return this.pick([0, 1, this.fraction(), undefined]);
  }
}

/** Redraws two choices in each step, and retains every change that is no worse. Returns the highest score. */
export function climb(random: Uniform, steps: number, score: (choices: Choices) => number): number {
  let best = 0;
  let current = { genes: [] as number[], score: 0 };
  for (let step = 0; step < steps; step++) {
    if (step % RESTART_STEPS === 0) current = { genes: [], score: 0 };
    const genes = [...current.genes];
    for (let i = 0; i < 2; i++) genes[Math.floor(random() * genes.length)] = random();
    const found = score(new Choices(genes, random));
    if (found >= current.score) current = { genes, score: found };
    best = Math.max(best, found);
  }
  return best;
}
