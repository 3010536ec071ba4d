/** Applies a skipped span to the parent with which it would have been merged, in whichever order the two arrive. */
import {
  canSkipParent,
  nameAnySkippedChild,
  nameSkippedChild,
  namesOf,
  type SkippedChild,
} from '@secagg/gateway-formats/nested-spans';
import { type KnownNames } from './known-names';
import { type ObservationTables } from '../observation-tables';
import { SpanJunctions, type SplitCall } from './span-junctions';

type Tables = Pick<ObservationTables, 'excluded' | 'observations' | 'requests'>;

/**
 * Connects the children of these spans to their parents. Withdraws the overridden parents that have arrived, and stores
 * a name for the others to find. It runs in the caller's transaction.
 */
export function skipParents(tables: Tables, children: readonly SkippedChild[], nowMs: number): void {
  const { observations, requests } = tables;
  let nextId = observations.nextId;
  requests.forgetOldest(nextId, children.length);
  const overriding = children.filter(canSkipParent);
  const names = requests.known(
    overriding.flatMap((child) => [
      nameSkippedChild(child),
      ...namesOf.overriddenParent(child),
      ...namesOf.countedSibling(child.place),
    ]),
  );
  const junctions = new SpanJunctions(
    names,
    children.map(({ place }) => place),
  );
  for (const child of children) {
    const { place } = child;
    const own = nameSkippedChild(child);
    const hasNewReason = canSkipParent(child) && names.first([own]) === undefined;
    const isNewSpan = !junctions.isBypassed(place);
    if (!hasNewReason && !isNewSpan) continue;
    // The names receive an id of their own, so that they expire like those of a request.
    const id = nextId++;
    if (hasNewReason) names.put({ own, others: [nameAnySkippedChild(place.trace, place.parent)], scoredAs: [] }, id);
    const call = isNewSpan ? junctions.bypass(place, id) : undefined;
    if (call) mergeCall(tables, names, call);
  }
  observations.reserveIdsBelow(nextId);
  names.write(nowMs);

  for (const child of overriding) {
    const parent = names.first(namesOf.overriddenParent(child));
    if (parent === undefined) continue;
    // A parent that was merged with another child stands for that child's request.
    const hasSibling = names.first(namesOf.countedSibling(child.place)) !== undefined;
    if (!hasSibling && !junctions.hasMergedChild(parent, child.place)) withdrawParent(tables, parent);
  }
}

/** The child decides the outcome, but it cannot replace a trial row or a row that a round may have used. */
function mergeCall({ excluded }: Tables, names: KnownNames, { parent, child }: SplitCall): void {
  const oldestFirst = [parent, child].sort((a, b) => a - b);
  const kept =
    oldestFirst.find((id) => excluded.precedesClaim(id) || excluded.hasTrialRow(id)) ??
    oldestFirst.find((id) => excluded.has(id)) ??
    child;
  names.merge(kept, kept === child ? parent : child);
}

function withdrawParent({ excluded, observations, requests }: Tables, id: number): void {
  if (excluded.precedesClaim(id)) return;
  // An excluded request only loses its trial row. Its names must keep the call's further reports out of rounds.
  if (excluded.has(id)) observations.evict([id]);
  else requests.forget(id);
}
