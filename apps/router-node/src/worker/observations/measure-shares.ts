/**
 * Finds the published measures of which this node supplied a large share. If two routers supply a measure, each can
 * subtract its own part and read the other's, so the limit is below one half.
 */
import { type Condition } from '@secagg/conditions';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol';
import { DEFAULT_WITHHOLD_BELOW, type FieldSpec, splitSignalKey } from '@secagg/schema';
import {
  findHistogram,
  getDenominator,
  isClosed,
  isWatchKey,
  type PoolableRound,
  readKnotCounts,
  selectCompatible,
  selectKnots,
} from '@secagg/schema/internal';
import { type ContributedPairs, REVIEWED_ROUNDS } from '../../store/observations/contributed-pairs';
import { type DominatedMeasures, dominatesMeasure } from './contribution-conditions';

const LARGE_SHARE = 0.4;

const NOUNS = { quality: 'scores', cost: 'costs', speed: 'speeds', latency: 'latencies', successes: 'outcomes' };
type Measure = keyof typeof NOUNS;
const MEASURES = Object.keys(NOUNS) as Measure[];

interface Finding {
  readonly measure: Measure;
  readonly model: string;
  /** Absent if the finding applies to the total of the model's pairs. */
  readonly key?: string;
}

interface Totals {
  readonly own: Float64Array;
  readonly all: Float64Array;
  noiseVariance: number;
}

/**
 * Checks the latest round that included this node, and its combination with earlier rounds, because combining rounds
 * or tasks publishes values that the noise of one pair hides.
 * @param rounds the verified rounds, latest first
 */
export function checkMeasureShares(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
): Condition[] {
  const first = rounds.findIndex(({ isOurs }) => isOurs);
  if (first < 0) return [];
  const recent = selectCompatible(rounds.slice(first, first + REVIEWED_ROUNDS)) as (PoolableRound & KnownRound)[];
  const fields = recent.at(0)?.layout.fields ?? [];
  const byPair = new Map<string, Totals>();
  const byModel = new Map<string, Totals>();
  const findings: Finding[] = [];
  const check = (): void => {
    for (const measure of MEASURES) {
      const listLarge = (byName: ReadonlyMap<string, Totals>): string[] =>
        [...byName].filter(([, totals]) => measureShare(fields, measure, totals) >= LARGE_SHARE).map(([name]) => name);
      for (const key of listLarge(byPair)) findings.push({ measure, model: splitSignalKey(key).model, key });
      for (const model of listLarge(byModel)) findings.push({ measure, model });
    }
  };
  for (const [age, round] of recent.entries()) {
    const own = round.isOurs ? contributed.get(roundKey(round.cluster, round.round)) : [];
    if (!own) break;
    addRound(round, new Map(own.map(({ index, units }) => [index, units])), byPair, byModel);
    if (age === 0) check();
  }
  check();
  return findings.length > 0 ? [dominatesMeasure(groupFindings(findings))] : [];
}

function addRound(
  { layout, source }: PoolableRound,
  own: ReadonlyMap<number, readonly number[]>,
  byPair: Map<string, Totals>,
  byModel: Map<string, Totals>,
): void {
  const width = layout.fields.length;
  for (const [k, key] of layout.keys.entries()) {
    if (isWatchKey(key) || isClosed(layout, source.sums, k)) continue;
    const units = own.get(k);
    for (const totals of [getTotals(byPair, key, width), getTotals(byModel, splitSignalKey(key).model, width)]) {
      totals.noiseVariance += source.noiseVariance;
      for (let f = 0; f < width; f++) {
        totals.own[f] += units?.[f] ?? 0;
        totals.all[f] += source.sums[k * width + f];
      }
    }
  }
}

function getTotals(byName: Map<string, Totals>, name: string, width: number): Totals {
  const totals = byName.get(name) ?? { own: new Float64Array(width), all: new Float64Array(width), noiseVariance: 0 };
  byName.set(name, totals);
  return totals;
}

/** Names a whole model only for the measures that none of its pairs explains. */
function groupFindings(findings: readonly Finding[]): DominatedMeasures[] {
  const explained = new Set(findings.flatMap(({ measure, model, key }) => (key ? `${measure} ${model}` : [])));
  const measuresByName = new Map<string, Set<Measure>>();
  for (const { measure, model, key } of findings) {
    if (!key && explained.has(`${measure} ${model}`)) continue;
    const name = key ?? model;
    measuresByName.set(name, (measuresByName.get(name) ?? new Set<Measure>()).add(measure));
  }
  // An owner expects to dominate a pair that it uses heavily, so a lone measure comes first.
  const sorted = [...measuresByName].sort(([, a], [, b]) => Number(a.has('successes')) - Number(b.has('successes')));
  return sorted.map(([name, measures]) => ({
    name,
    nouns: MEASURES.filter((measure) => measures.has(measure)).map((measure) => NOUNS[measure]),
  }));
}

/** Returns the node's share of the values from which the decoder estimates a measure, or 0 if it withholds them. */
function measureShare(fields: readonly FieldSpec[], measure: Measure, { own, all, noiseVariance }: Totals): number {
  const noise = Math.sqrt(noiseVariance);
  const histogram = findHistogram(fields, measure);
  if (histogram) {
    const counts = readKnotCounts(histogram, all, 0);
    const selected = selectKnots(counts, noise / histogram.scale);
    const add = (values: readonly number[]): number => values.reduce((sum, n, i) => (selected[i] ? sum + n : sum), 0);
    return selected.includes(true) ? add(readKnotCounts(histogram, own, 0)) / add(counts) : 0;
  }
  if (measure === 'speed' || !fields.some(({ name }) => name === measure)) return 0;
  const at = fields.findIndex(({ name }) => name === getDenominator(measure, fields));
  const isPublished = all[at] >= Math.max(fields[at].scale / 2, DEFAULT_WITHHOLD_BELOW * noise);
  return isPublished ? own[at] / all[at] : 0;
}
