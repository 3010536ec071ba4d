/**
 * A router's rules for retaining totals and adding them to a later round (docs/design/protocol.md, "Carried totals").
 * They bound one request's total effect on all rounds, which an individual Rényi filter turns into a guarantee (Feldman
 * and Zrnic, NeurIPS 2021; docs/design/privacy-analysis.md, "Carried totals").
 */
import { type RoundConfig } from '../messages/round';
import { SecaggError } from '../problems';
import { isWatchKey } from '../signal/watch-keys';
import { type FieldSpec, findScoreLimit, getFieldMeasure } from './fields';
import { findPresence, type KeyedLayout, limitPresence } from './presence';
import { getPairLimit } from './signed-pairs';
import { CARRIED_VALUES, type CarriedValue, type SpentValues } from './spans';

/** One router's data of one period. */
export interface PeriodTotals {
  /** The router's vector before noise, and before a signal is scaled to the limit. */
  readonly totals: Float64Array;
  /** Whether any signal of the period has a rounded rate. */
  readonly isRounded: boolean;
}

/** Maps each key that a later round may carry to the value's coordinates, which are omitted if all are zero. */
type RetainedValues = Readonly<Record<string, readonly number[]>>;

/** The totals that a router retains of one round. They can be stored as JSON. */
export interface RetainedTotals extends Readonly<Record<CarriedValue, RetainedValues>> {
  readonly startMs: number;
  readonly isRounded: boolean;
}

type CarryingRound = Pick<RoundConfig, 'round' | 'layout' | 'carried'>;

/** Returns the positions of each value's fields among a pair's coordinates. */
function locateValues(fields: readonly FieldSpec[]): Record<CarriedValue, number[]> {
  const isScore = (f: number): boolean => getFieldMeasure(fields[f].name) === 'quality';
  const offsets = [...fields.keys()];
  return { requests: offsets.filter((f) => !isScore(f)), scores: offsets.filter(isScore) };
}

/** Divides a period's totals into values. Apply {@link omitSpentValues} with the round's outcome before any use. */
export function splitTotals({ keys, fields }: KeyedLayout, startMs: number, own: PeriodTotals): RetainedTotals {
  const offsets = locateValues(fields);
  const split = (value: CarriedValue): RetainedValues => {
    const entries = keys.flatMap((key, k) => {
      const units = offsets[value].map((f) => own.totals[k * fields.length + f]);
      return isWatchKey(key) ? [] : [[key, units.some(Boolean) ? units : []] as const];
    });
    return Object.fromEntries(entries);
  };
  return { startMs, isRounded: own.isRounded, requests: split('requests'), scores: split('scores') };
}

/** Removes the values that this round or a later one has opened or tried again. */
export function omitSpentValues(retained: RetainedTotals, spent: SpentValues): RetainedTotals {
  const omit = (value: CarriedValue): RetainedValues => {
    const keys = new Set(spent[value]);
    return Object.fromEntries(Object.entries(retained[value]).filter(([key]) => !keys.has(key)));
  };
  return { ...retained, requests: omit('requests'), scores: omit('scores') };
}

/** Creates the error of a router that cannot carry what a round names. */
export const createCarryError = (round: number, cause: string): SecaggError =>
  new SecaggError('policy', `this router cannot carry the totals that round ${round} names: ${cause}`, {
    round,
    check: 'carry.totals',
  });

export interface Carrier {
  readonly router: string;
  /** The router's own limit on a pair's requests. The period's own totals must be within it. */
  readonly pairLimit?: number | undefined;
  /** Returns the totals of an earlier round, if the router has verified that they stayed encrypted. */
  getRetained(round: number): RetainedTotals | undefined;
}

/** Adds up each listed key's span, reading one round at a time. Returns the keys whose span has a rounded rate. */
function addSpans(config: CarryingRound, totals: Float64Array, carrier: Carrier): Set<number> {
  const { keys, fields } = config.layout;
  const { rounds = [], keys: listed = [] } = config.carried ?? {};
  const offsets = locateValues(fields);
  const rounded = new Set<number>();
  for (const [index, { round, start_ms: startMs, without }] of rounds.entries()) {
    if (without?.some((router) => router === carrier.router)) continue;
    const retained = carrier.getRetained(round);
    if (retained?.startMs !== startMs) throw createCarryError(config.round, `it has not retained round ${round}`);
    for (const entry of listed) {
      for (const value of CARRIED_VALUES.filter((name) => entry[name] >= rounds.length - index)) {
        const key = keys[entry.key];
        if (!Object.hasOwn(retained[value], key))
          throw createCarryError(config.round, `it has not retained the ${value} of ${key} from round ${round}`);
        retained[value][key].forEach((units, i) => (totals[entry.key * fields.length + offsets[value][i]] += units));
        if (retained.isRounded) rounded.add(entry.key);
      }
    }
  }
  return rounded;
}

/**
 * Replaces the coordinates of the keys that a round carries with the totals of their spans.
 * @param vector the integers that the router would send without carrying
 * @throws SecaggError `policy` if the router lacks any totals that the round names for it
 */
export function carryTotals(config: CarryingRound, vector: Float64Array, own: PeriodTotals, carrier: Carrier): void {
  const { layout, carried } = config;
  if (!carried) return;
  const { keys, fields } = layout;
  const width = fields.length;
  const offsets = locateValues(fields);
  const scoreCount = fields.findIndex(({ name }) => name === 'quality_samples');
  const totals = own.totals.slice();
  const rounded = addSpans(config, totals, carrier);
  for (const { key: k, scores } of carried.keys) {
    const [span, sent] = [totals, vector].map((values) => values.subarray(k * width, (k + 1) * width));
    /** Returns the number that the router sends. */
    const sendWithin = (value: CarriedValue, count: number, limit: number): number => {
      const total = span[count] / fields[count].scale;
      for (const f of offsets[value]) sent[f] = total > limit ? (span[f] * limit) / total : span[f];
      return Math.min(total, limit);
    };
    const requests = sendWithin('requests', 0, Math.min(getPairLimit(layout, keys[k]), carrier.pairLimit ?? Infinity));
    // The proof allows no more scores than requests.
    if (scores > 0) sendWithin('scores', scoreCount, Math.min(requests, findScoreLimit(fields) ?? Infinity));
    // At the limit, a request with a rounded rate would also rescale the other measures, which the norm does not cover.
    if (own.isRounded || rounded.has(k)) sent.fill(0, 2);
    sent[findPresence(fields)] = sent[0];
    limitPresence({ ...layout, keys: [keys[k]] }, sent);
    // Adding 0 converts -0 to 0.
    sent.forEach((units, f) => (sent[f] = Math.round(units) + 0));
  }
  totals.fill(0);
}
