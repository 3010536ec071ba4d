/** Makes the nodes in the Jest worker recompute their priors as often as they would on a fast machine. */
import { PriorCache } from '@secagg/node-routing/beliefs/prior-cache';

/** A node pauses ten times as long as its last computation of priors took, which has no limit on a busy machine. */
export function fixPauseBetweenPriors(): jest.SpyInstance {
  const prototype = PriorCache.prototype as unknown as { untilDue(minMs: number, signal: AbortSignal): Promise<void> };
  const { untilDue } = prototype;
  return jest.spyOn(prototype, 'untilDue').mockImplementation(function (this: unknown, _minMs, signal) {
    return untilDue.call(this, 2000, signal);
  });
}
