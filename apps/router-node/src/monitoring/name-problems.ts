/** Distinguishes names that should match the catalogue from new models, and from models that only this member uses. */
import { type Condition } from '@secagg/conditions/condition';
import { type Participation } from '@secagg/protocol/internal/core/router/state';
import { splitSignalKey } from '@secagg/schema';
import { type UnlistedModels } from '../worker/account/unlisted-models';
import { type StoreStatus } from '../worker/messages';
import { namesUnlisted } from '../conditions/name-conditions';

const MAX_NAMED_MODELS = 5;

type Names = Pick<StoreStatus, 'waiting' | 'names' | 'missingKeys' | 'nearMatch' | 'mixedNames'>;
type PastRound = Pick<Participation, 'outcome' | 'observations'>;

interface History {
  readonly unlisted?: UnlistedModels | undefined;
  /** The names that `names_stopped_matching` reports, which hides all but another busy or misspelt name. */
  readonly successors?: readonly string[] | undefined;
  /** The node's cluster, if the policy has several. */
  readonly cluster?: string | undefined;
}

/** @param participations the node's rounds, oldest first */
export function checkNames(
  held: Names,
  participations: Iterable<PastRound>,
  { unlisted, successors, cluster }: History = {},
): Condition[] {
  const { waiting, names, missingKeys, mixedNames = [] } = held;
  if (names.catalogue === null) return [];
  // Unlisted pairs in signals have their own warning.
  const requests = waiting === 0 ? 0 : names.unlisted;
  const [mostCommon] = Object.entries(missingKeys).sort(([, a], [, b]) => b - a);
  // The first request after a round proves nothing, so also consider what that round counted.
  const counted = [...participations].filter(({ outcome }) => outcome === 'included').at(-1)?.observations ?? 0;
  const hasMatches = requests === 0 || names.listed > 0 || counted > 0;
  const similar = requests > 0 && held.nearMatch ? splitSignalKey(held.nearMatch.key).model : undefined;
  const isExplained = (model: string): boolean => successors?.includes(model) === true;
  const nearMatch =
    similar === undefined || mixedNames.includes(similar) || isExplained(similar) ? undefined : held.nearMatch;
  const models = unlisted?.models.filter(([model]) => !isExplained(model)).slice(0, MAX_NAMED_MODELS) ?? [];
  if (models.length === 0 && (requests === 0 || (successors && !nearMatch?.isSpelling))) return [];
  const candidates = models
    .map(([model]) => model)
    .filter((model) => !mixedNames.includes(model) && !(nearMatch?.isSpelling && model === similar));
  const week = unlisted && models.length > 0 ? { ...unlisted, models, candidates, cluster } : undefined;
  return [
    namesUnlisted({
      week,
      requests,
      mostCommon: mostCommon?.[0],
      nearMatch,
      hasMatches: hasMatches || successors !== undefined,
    }),
  ];
}
