/** Distinguishes names that should match the catalogue from models that only this member uses. */
import { type Condition } from '@secagg/conditions';
import { type Participation } from '@secagg/protocol/internal';
import { splitSignalKey } from '@secagg/schema';
import { type StoreStatus } from '../worker/messages';
import { namesUnlisted } from '../conditions/name-conditions';

type Names = Pick<StoreStatus, 'waiting' | 'names' | 'missingKeys' | 'nearMatch' | 'mixedNames'>;
type PastRound = Pick<Participation, 'outcome' | 'observations'>;

/**
 * @param participations the node's rounds, oldest first
 * @param successors the names that `names_stopped_matching` reports, which hides all but another name's misspelling
 */
export function checkNames(
  held: Names,
  participations: Iterable<PastRound>,
  successors?: readonly string[],
): Condition[] {
  const { waiting, names, missingKeys, mixedNames = [] } = held;
  // Unlisted pairs in signals have their own warning.
  if (waiting === 0 || names.catalogue === null || names.unlisted === 0) return [];
  const [mostCommon] = Object.entries(missingKeys).sort(([, a], [, b]) => b - a);
  // The first request after a round proves nothing, so also consider what that round counted.
  const counted = [...participations].filter(({ outcome }) => outcome === 'included').at(-1)?.observations ?? 0;
  const hasMatches = names.listed > 0 || counted > 0;
  const isMixed = held.nearMatch && mixedNames.includes(splitSignalKey(held.nearMatch.key).model);
  const nearMatch = isMixed ? undefined : held.nearMatch;
  if (successors && (!nearMatch?.isSpelling || successors.includes(splitSignalKey(nearMatch.key).model))) return [];
  return [namesUnlisted({ requests: names.unlisted, mostCommon: mostCommon?.[0], nearMatch, hasMatches })];
}
