/** Adds up the keystreams of a decided group, once for all openings of a round. */
import { wipe } from '@secagg/crypto';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type Bytes, SecaggError, type SubsetMask } from '@secagg/schema';
import { type DecidedGroup } from '../round/decision';
import { hasPairMinimum } from '../round/openings';
import { hex } from '../wire/documents';
import { type OpenedViews } from './check-views';

type PieceSums = readonly (readonly [SubsetMask, Bytes])[];

/** Routers are processed in batches, so that each sum stays in the CPU cache and few keys are in memory. */
const ROUTERS_PER_BATCH = 64;

/**
 * Returns the packed sum for each piece that the member holds. With a minimum per pair, the sums are cached in `opened`,
 * and the caller must reveal only erased copies of them.
 * @throws SecaggError `recovery_failed`, naming a router whose seeds are missing.
 */
export function getKeystreamSums(opened: OpenedViews, decisionHash: Bytes, group: DecidedGroup): PieceSums {
  const cache = hasPairMinimum(opened.round) ? opened.keystreamSums : undefined;
  const key = `${hex(decisionHash)}/${group.group}`;
  const sums = cache?.get(key) ?? sumKeystreams(opened, group);
  cache?.set(key, sums);
  return sums;
}

function sumKeystreams(opened: OpenedViews, group: DecidedGroup): PieceSums {
  const { round, member } = opened;
  const index = new Map(opened.headers.map((entry, i) => [entry.header.router, i]));
  const held = round.epoch.pieces.filter((piece) => holds(member, piece));
  // Find every seed first, so that a missing one leaves no derived key or partial sum in memory.
  const routers = group.members.map(({ header: { router } }) => {
    const known = opened.seeds[index.get(router) as number];
    const seeds = held.map((piece) => {
      const seed = known?.get(piece);
      if (seed) return seed;
      const at = { party: router, round: round.config.round };
      throw new SecaggError('recovery_failed', `the seeds of ${router} are missing`, at);
    });
    return { router, seeds };
  });
  const cipher = round.cipher();
  const sums = held.map(() => cipher.newKeystreamSum());
  for (let next = 0; next < routers.length; next += ROUTERS_PER_BATCH) {
    const batch = routers.slice(next, next + ROUTERS_PER_BATCH);
    const keys = batch.map(({ router, seeds }) => round.pad(router).streamKeys(held, seeds));
    sums.forEach((sum, i) => sum.addKeystreams(keys.map((routerKeys) => routerKeys[i])));
    wipe(...keys.flat());
  }
  return held.map((piece, i) => {
    const words = sums[i].toPacked();
    sums[i].wipe();
    return [piece, words];
  });
}
