/** Computes the expected sums by adding the participants' vectors and noise in plaintext. */
import { addNoise, clipToL2Ball } from '@secagg/dp-noise';
import { type AuditedRound } from '@secagg/protocol';
import { groupOf, type LocalRouter } from '@secagg/protocol/internal';
import { type Bytes, type PartyId, type RandomBytes, type RoundConfig } from '@secagg/schema';
import { type Run } from './meter';
import { type UnsafeRecorder } from './randomness';

export type Groups = Map<number, { readonly routers: Set<string>; readonly values: Float64Array }>;

export class ExpectedSums {
  readonly groups: Groups = new Map();

  constructor(private readonly config: RoundConfig) {}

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
    this.merge(new Map([[groupOf(this.config, router), { routers: new Set([router]), values: vector }]]));
  }

  /** Merges sums that were accumulated separately, for example in another thread. */
  merge(groups: Groups): void {
    for (const [group, { routers, values }] of groups) {
      const own = this.groups.get(group) ?? { routers: new Set<string>(), values: new Float64Array(values.length) };
      this.groups.set(group, own);
      for (const router of routers) own.routers.add(router);
      for (let i = 0; i < values.length; i++) own.values[i] += values[i];
    }
  }

  /**
   * @throws Error describing the difference, if a decrypted group does not have exactly the expected routers and sum
   */
  check(audited: Extract<AuditedRound, { kind: 'opened' }>): void {
    for (const { group, members } of audited.set.groups) {
      const expected = this.groups.get(group);
      const opened = audited.sums.find((sum) => sum.group === group);
      if (!expected || !opened) throw new Error(`group ${group} was not expected to be opened`);
      if (
        members.length !== expected.routers.size ||
        members.some((entry) => !expected.routers.has(entry.header.router))
      ) {
        throw new Error(`the routers in group ${group} differ from those that contributed to it`);
      }
      const wrong = expected.values.findIndex((value, i) => value !== opened.values[i]);
      if (wrong >= 0)
        throw new Error(
          `group ${group}, coordinate ${wrong}: expected ${expected.values[wrong]}, got ${opened.values[wrong]}`,
        );
    }
    const small = [...this.groups].filter(([group]) => !audited.set.groups.some((entry) => entry.group === group));
    const unexplained = small.find(([, { routers }]) => routers.size >= this.config.min_participants_per_group);
    if (unexplained) throw new Error(`group ${unexplained[0]} has enough participants but was not opened`);
  }
}
