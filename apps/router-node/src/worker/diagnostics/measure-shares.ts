/**
 * Finds the published measures of which this node supplied a large share, so that the status can warn its owner.
 *
 * A reader can add up rounds, or the pairs of one model, to obtain values that the noise of a single pair hides. The
 * share is therefore checked for each pair and for each model, both in the latest round that included this node and in
 * the total of that round and the earlier ones.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type FieldSpec, splitSignalKey } from '@secagg/schema';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { getDenominator } from '@secagg/schema/internal/layout/fields';
import { findHistogram, readKnotCounts, selectKnots } from '@secagg/schema/internal/layout/histogram';
import { type PoolableRound, selectPoolable } from '@secagg/schema/internal/layout/pool-rounds';
import { isClosed, listClosedOffsets, omitMeasurePresence } from '@secagg/schema/internal/layout/presence';
import { type MeasureName, MEASURES, type MeasureSpec } from '@secagg/schema/internal/signal/measures';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import {
  type ContributedPair,
  type ContributedPairs,
  REVIEWED_ROUNDS,
} from '../../store/observations/claims/contributed-pairs';
import { type DominatedMeasures, dominatesMeasure } from './contribution-conditions';

/** If two routers supply a measure, each can subtract its own part and read the other's, so this is below one half. */
const LARGE_SHARE = 0.4;

/** The order of the warning: first the measures that only some requests have, and the outcomes last. */
const LISTED_MEASURES: readonly MeasureSpec[] = [
  ...MEASURES.filter(({ count }) => count !== 'samples'),
  ...MEASURES.filter(({ count }) => count === 'samples').toReversed(),
];

interface Finding {
  readonly measure: MeasureName;
  readonly model: string;
  /** Absent if the finding applies to the total of the model's pairs. */
  readonly key?: string;
}

/** The sums of one pair or model. Each array has one element for each field of the latest layout, in its units. */
interface Totals {
  /** This node's exact part. */
  readonly own: Float64Array;
  /** The published sums of all routers, including the noise. */
  readonly all: Float64Array;
  readonly noiseVariances: Float64Array;
}

interface RunningTotals {
  readonly byPair: Map<string, Totals>;
  readonly byModel: Map<string, Totals>;
}

/** @param rounds the verified rounds, latest first */
export function checkMeasureShares(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
): Condition[] {
  const latestOwn = rounds.findIndex(({ isOurs }) => isOurs);
  if (latestOwn < 0) return [];
  const candidates = rounds.slice(latestOwn, latestOwn + REVIEWED_ROUNDS);
  const reviewed = selectPoolable(candidates) as (PoolableRound & KnownRound)[];
  const fields = omitMeasurePresence(reviewed.at(0)?.layout.fields ?? []);
  const totals: RunningTotals = { byPair: new Map(), byModel: new Map() };
  let inLatestRound: Finding[] = [];
  for (const round of reviewed) {
    const ownPairs = round.isOurs ? contributed.get(roundKey(round.cluster, round.round)) : [];
    // The node no longer knows its part of this round, so the total must not reach further back.
    if (!ownPairs) break;
    addRound(totals, fields, round, ownPairs);
    if (round === reviewed[0]) inLatestRound = findLargeShares(fields, totals);
  }
  const findings = [...inLatestRound, ...findLargeShares(fields, totals)];
  return findings.length > 0 ? [dominatesMeasure(groupFindings(findings))] : [];
}

/**
 * Adds the sums of each pair and measure that a round opened to the totals of that pair and of its model.
 * @param fields those of the totals. Quotas and the limit on scores change the weights of the counts.
 */
function addRound(
  { byPair, byModel }: RunningTotals,
  fields: readonly FieldSpec[],
  { layout, source }: PoolableRound,
  ownPairs: readonly ContributedPair[],
): void {
  const width = fields.length;
  const factors = fields.map(({ scale }, field) => scale / layout.fields[field].scale);
  const ownUnitsByIndex = new Map(ownPairs.map(({ index, units }) => [index, units]));
  for (const [pairIndex, key] of layout.keys.entries()) {
    if (isWatchKey(key) || isClosed(layout, source.sums, pairIndex)) continue;
    const closed = listClosedOffsets(layout, source.sums, pairIndex);
    const ownUnits = ownUnitsByIndex.get(pairIndex);
    const pairTotals = getOrCreateTotals(byPair, key, width);
    const modelTotals = getOrCreateTotals(byModel, splitSignalKey(key).model, width);
    for (const totals of [pairTotals, modelTotals]) {
      for (const [field, factor] of factors.entries()) {
        if (closed.includes(field)) continue;
        totals.own[field] += factor * (ownUnits?.[field] ?? 0);
        totals.all[field] += factor * source.sums[pairIndex * layout.fields.length + field];
        totals.noiseVariances[field] += factor * factor * source.noiseVariance;
      }
    }
  }
}

function getOrCreateTotals(byName: Map<string, Totals>, name: string, width: number): Totals {
  const totals = byName.get(name) ?? {
    own: new Float64Array(width),
    all: new Float64Array(width),
    noiseVariances: new Float64Array(width),
  };
  byName.set(name, totals);
  return totals;
}

function findLargeShares(fields: readonly FieldSpec[], { byPair, byModel }: RunningTotals): Finding[] {
  const findings: Finding[] = [];
  for (const measure of LISTED_MEASURES) {
    for (const [key, totals] of byPair) {
      const isLarge = computeOwnShare(fields, measure, totals) >= LARGE_SHARE;
      if (isLarge) findings.push({ measure: measure.name, model: splitSignalKey(key).model, key });
    }
    for (const [model, totals] of byModel) {
      const isLarge = computeOwnShare(fields, measure, totals) >= LARGE_SHARE;
      if (isLarge) findings.push({ measure: measure.name, model });
    }
  }
  return findings;
}

/** Returns the node's share of the values from which the decoder estimates a measure, or 0 if it withholds them. */
function computeOwnShare(
  fields: readonly FieldSpec[],
  measure: MeasureSpec,
  { own, all, noiseVariances }: Totals,
): number {
  const histogram = findHistogram(fields, measure.name);
  if (histogram) {
    // The decoder uses only the knots whose counts stand out from the noise.
    const allCounts = readKnotCounts(histogram, all, 0);
    const isSelected = selectKnots(allCounts, Math.sqrt(noiseVariances[histogram.offset]) / histogram.scale);
    if (!isSelected.includes(true)) return 0;
    const ownCounts = readKnotCounts(histogram, own, 0);
    return sumSelected(ownCounts, isSelected) / sumSelected(allCounts, isSelected);
  }
  // Only a measure with a mean can be a sum that is divided by a count.
  if (!measure.mean || !fields.some(({ name }) => name === measure.name)) return 0;
  const countName = getDenominator(measure.name, fields);
  const countField = fields.findIndex(({ name }) => name === countName);
  const halfRequest = fields[countField].scale / 2;
  const noiseDeviation = Math.sqrt(noiseVariances[countField]);
  const isPublished = all[countField] >= Math.max(halfRequest, DEFAULT_WITHHOLD_BELOW * noiseDeviation);
  return isPublished ? own[countField] / all[countField] : 0;
}

const sumSelected = (counts: readonly number[], isSelected: readonly boolean[]): number =>
  counts.filter((_, knot) => isSelected[knot]).reduce((sum, count) => sum + count, 0);

/** Lists the measures by pair. It names a whole model only for the measures that none of its pairs explains. */
function groupFindings(findings: readonly Finding[]): DominatedMeasures[] {
  const pairFindings = findings.filter(({ key }) => key);
  const explained = new Set(pairFindings.map(({ measure, model }) => `${measure} ${model}`));
  const measuresByName = new Map<string, Set<MeasureName>>();
  for (const { measure, model, key } of findings) {
    if (!key && explained.has(`${measure} ${model}`)) continue;
    const name = key ?? model;
    const measures = measuresByName.get(name) ?? new Set<MeasureName>();
    measures.add(measure);
    measuresByName.set(name, measures);
  }
  // Every request has an outcome, so a large share of `successes` means that the node uses the pair heavily. Its owner
  // expects to dominate such a pair, so these names come last.
  const sorted = [...measuresByName].sort(([, a], [, b]) => Number(a.has('successes')) - Number(b.has('successes')));
  return sorted.map(([name, measures]) => ({
    name,
    nouns: LISTED_MEASURES.filter((measure) => measures.has(measure.name)).map(({ plural }) => plural),
  }));
}
