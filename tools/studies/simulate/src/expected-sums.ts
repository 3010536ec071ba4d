/** Computes the expected sums by adding the participants' vectors and noise in plaintext. */
import { addNoise, clipToL2Ball } from '@secagg/dp-noise';
import { type AuditedRound } from '@secagg/protocol';
import { type LocalRouter } from '@secagg/protocol/internal/local/local-router';
import { type Bytes, type PartyId, type RandomBytes, type RoundConfig } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { type Run } from './meter';
import { type UnsafeRecorder } from './randomness';

export interface PartialSum {
  readonly routers: Set<string>;
  readonly values: Float64Array;
}

export class ExpectedSums {
  readonly sum: PartialSum;

  constructor(private readonly config: RoundConfig) {
    this.sum = { routers: new Set(), values: new Float64Array(layoutDimension(config.layout)) };
  }

  /** Builds a router's contribution, and adds its vector and noise to the expected sums. */
  build(
    router: LocalRouter,
    open: Bytes,
    vector: Float64Array,
    { recorder, nowMs, run }: { readonly recorder: UnsafeRecorder; readonly nowMs: number; readonly run: Run },
  ): Bytes {
    const copy = vector.slice();
    const round = run('router', () => router.check(open, nowMs));
    const { result, again } = recorder.recording(() => run('build', () => router.build(round, vector, nowMs)));
    this.add(router.identity.id, copy, again);
    return result;
  }

  /**
   * Adds one router's vector, after clipping it and adding noise exactly as the router does.
   * @param vector the vector before clipping and noise, which is modified in place
   * @param again replays the random bytes that the router used, from the start
   */
  add(router: PartyId, vector: Float64Array, again: RandomBytes): void {
    const {
      unit,
      clip_norm,
      noise_variance_numerator: numerator,
      noise_variance_denominator: denominator,
    } = this.config.privacy;
    if (unit === 'router') clipToL2Ball(vector, clip_norm);
    // The replay lines up because a router samples its noise before using any other randomness.
    if (numerator > 0) addNoise(vector, { numerator, denominator }, again);
    this.merge({ routers: new Set([router]), values: vector });
  }

  /** Merges sums that were accumulated separately, for example in another thread. */
  merge({ routers, values }: PartialSum): void {
    for (const router of routers) this.sum.routers.add(router);
    for (let i = 0; i < values.length; i++) this.sum.values[i] += values[i];
  }

  /** @throws Error describing the difference, unless the round has exactly the expected routers and sum */
  check({ set, sums: [opened] }: Extract<AuditedRound, { kind: 'opened' }>): void {
    const { routers, values } = this.sum;
    const [{ members }] = set.groups;
    if (members.length !== routers.size || members.some(({ header }) => !routers.has(header.router)))
      throw new Error('the routers in the sum differ from those that contributed to it');
    const wrong = values.findIndex((value, i) => value !== opened.values[i]);
    if (wrong >= 0) throw new Error(`coordinate ${wrong}: expected ${values[wrong]}, got ${opened.values[wrong]}`);
  }
}
