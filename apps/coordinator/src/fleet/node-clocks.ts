/**
 * Detects a wrong clock at the coordinator from the times in the nodes' signed reads. The result is only reported, and
 * never changes the clock that the coordinator uses.
 */
import { type Condition } from '@secagg/conditions/condition';
import { clockOff } from '../conditions/service-conditions';

/** A node polls at least once a minute, and signs a long poll with its own clock first. */
const WINDOW_MS = 120_000;
/**
 * Two samples count only if they are this far apart and show the same clock. That excludes a replayed header, and a
 * request that was in flight while a clock was set.
 */
const MIN_INTERVAL_MS = 5000;

interface Sample {
  /** The arrival on the monotonic clock. */
  readonly ranMs: number;
  /** The signed time minus `ranMs`. It remains valid if the coordinator's clock is set. */
  readonly originMs: number;
}

export class NodeClocks {
  private readonly samples = new Map<string, { readonly last: Sample; readonly confirmed: Sample | undefined }>();

  /** Records the time of a verified signature that disagrees with the coordinator's clock. */
  recordDisagreement(party: string, signedAtMs: number): void {
    const ranMs = performance.now();
    const sample = { ranMs, originMs: signedAtMs - ranMs };
    const { last, confirmed } = this.samples.get(party) ?? {};
    if (last && ranMs - last.ranMs < MIN_INTERVAL_MS) return;
    const isSameClock = last !== undefined && Math.abs(sample.originMs - last.originMs) < MIN_INTERVAL_MS / 2;
    this.samples.set(party, { last: sample, confirmed: isSameClock ? sample : confirmed });
  }

  /** Returns a condition if the clock is too far ahead of most nodes, or too far behind them. */
  check(nodes: readonly string[], toleranceMs: number, nowMs: number): Condition[] {
    const ranMs = performance.now();
    const offsets = nodes.flatMap((node) => {
      const sample = this.samples.get(node)?.confirmed;
      return sample && ranMs - sample.ranMs <= WINDOW_MS ? [nowMs - sample.originMs - ranMs] : [];
    });
    for (const direction of [1, -1]) {
      const agreeing = offsets.filter((aheadMs) => direction * aheadMs > toleranceMs).sort((a, b) => a - b);
      if (2 * agreeing.length <= nodes.length) continue;
      const aheadMs = agreeing[Math.floor(agreeing.length / 2)];
      return [clockOff({ aheadMs, toleranceMs, count: agreeing.length, nodes: nodes.length })];
    }
    return [];
  }
}
