/**
 * Derives the counts that give each optional measure a minimum of routers, and those that show clipping
 * (docs/design/protocol.md, "A minimum per measure" and "Clipped values").
 *
 * These counts are added after all other weights are fixed. One request changes each by at most its scale, so the norm
 * still covers every change that it covered before (docs/design/privacy-analysis.md, "The minimum per measure").
 */
import { type SignedLayoutKind } from '../signal/measure-declaration';
import { BOUNDED_MEASURES, PRESENCE_MEASURES, type PresenceMeasureName, toRecord } from '../signal/measures';
import { fieldMagnitude, type FieldSpec } from './fields';
import { type PairMinimum, type SignedPairs } from './signed-pairs';

/** Quality would need too many scores to exceed a higher limit, so it then gets a count with a cap of its own. */
const MAX_SHARED_CAP = 500;

type MeasureCaps = NonNullable<PairMinimum['measures']>;

interface MeasuredLayout {
  readonly input: SignedLayoutKind;
  readonly measures: readonly string[];
  readonly pairs?: SignedPairs | undefined;
}

function listPresenceShares({ input, measures }: MeasuredLayout): [PresenceMeasureName, number][] {
  return PRESENCE_MEASURES.flatMap(({ name, policyName, presenceShares }) => {
    const share = (presenceShares as Partial<Record<SignedLayoutKind, number>>)[input];
    return share !== undefined && measures.includes(policyName) ? [[name, share] as [typeof name, number]] : [];
  });
}

/** Returns the measures of a layout that a router can omit from its requests. */
export const listPresenceMeasures = (layout: MeasuredLayout): PresenceMeasureName[] =>
  listPresenceShares(layout).map(([name]) => name);

/** Returns a valid cap for each optional measure of a layout. A cap that `wanted` lacks is as high as the limits allow. */
export function fitMeasureCaps(
  layout: MeasuredLayout,
  { max_requests: requests, max_scores: scores = Infinity }: Pick<SignedPairs, 'max_requests' | 'max_scores'>,
  wanted: MeasureCaps,
): MeasureCaps {
  return toRecord(listPresenceMeasures(layout), (name) => {
    const cap = Math.min(wanted[name] ?? Infinity, requests);
    if (name !== 'quality') return [name, cap];
    // A cap that equals the limit selects the shared count.
    return [name, scores <= MAX_SHARED_CAP ? scores : Math.min(cap, scores - 1)];
  });
}

/** @param fields the fields of a signed layout, with one field for each histogram */
export function addMeasureCounts(fields: readonly FieldSpec[], layout: MeasuredLayout): FieldSpec[] {
  const { minimum, max_scores: maxScores, counts_clipping: countsClipping } = layout.pairs ?? {};
  const squaredNorm = fields.reduce((sum, field) => sum + fieldMagnitude(field) * fieldMagnitude(field), 0);
  const createCount = (name: FieldSpec['name'], share: number): FieldSpec => {
    const scale = Math.floor(Math.sqrt(Math.floor((squaredNorm * share) / 100)));
    return { name, scale, bound_units: scale, centre_units: 0 };
  };
  const clipped = BOUNDED_MEASURES.filter(({ policyName }) => countsClipping && layout.measures.includes(policyName));
  const sharesCount = maxScores !== undefined && minimum?.measures?.quality === maxScores;
  const gated = listPresenceShares(layout).filter(
    ([name]) => minimum?.measures && !(name === 'quality' && sharesCount),
  );
  return [
    ...fields.map((field) => (sharesCount && field.max_scores ? { ...field, as_presence: true as const } : field)),
    ...clipped.map(({ name, bound }) => createCount(`${name}_clipped`, bound.clippedShare)),
    ...gated.map(([name, share]) => createCount(`${name}_presence`, share)),
  ];
}
