/** Explains why a result lacks a pair, or one of a pair's measures. */
import { type Withheld } from '@secagg/schema';
import { findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { findPresence, locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { MEASURES, type MeasureSpec } from '@secagg/schema/internal/signal/measures';
import { type DisplayedQuantity, QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { countNeededValues, getPresenceThreshold } from '@secagg/protocol/internal/core/round/pair-minimum';
import { pluralise } from '../base/output';
import { readCell } from '../rounds/result-cells';
import { type SimulatedWeek } from './simulate-week';
import { type PairTruth } from './true-values';

export interface Missing {
  /** The measure's name in the policy. Absent if the whole pair is missing. */
  readonly measure?: string;
  /** The reason in the result, `no_requests` for an unused pair, `not_logged` for a measure that no call has, or `unknown` for a success rate that a log does not show. */
  readonly reason: Withheld['reason'] | 'no_requests' | 'not_logged' | 'unknown';
  /** The numbers behind the reason. */
  readonly detail: string;
}

export const formatCount = (count: number): string => count.toLocaleString('en');

/** Returns true if the report must hide a value of the simulated result. */
export const isUnknown = (missing: readonly Missing[], name: DisplayedQuantity): boolean =>
  name === 'success_rate' && missing.some(({ reason }) => reason === 'unknown');

/** Returns nothing for a pair that is published with every measure of the policy. */
export function explainMissing(
  simulated: SimulatedWeek,
  pair: number,
  { supply, hasUnknownSuccess }: PairTruth,
): Missing[] {
  const { plan, traffic, result, week } = simulated;
  const { key, requests, presence } = traffic[pair];
  const withheld = result.withheld.filter((entry) => entry.key === key);
  const describeSupply = (measure: string): string =>
    `${formatCount(supply[measure].requests)} from ${pluralise(supply[measure].routers, 'router')}`;

  if (!findEntry(result, key)) {
    if (requests === 0) return [{ reason: 'no_requests', detail: 'no requests' }];
    const reason = withheld.find(({ measure }) => measure === undefined)?.reason ?? 'noise';
    const progress = reason === 'few_routers' ? `, of which at most ${formatCount(presence)} count in one attempt` : '';
    return [{ reason, detail: `requests: ${describeSupply('success')}${progress}` }];
  }

  const unknown: Missing[] = hasUnknownSuccess
    ? [{ measure: 'success', reason: 'unknown', detail: 'a log does not show it' }]
    : [];
  const isMissing = ({ policyName, quantities }: MeasureSpec): boolean =>
    plan.measures.includes(policyName) &&
    quantities.every(({ name }) => !readCell(result, key, QUANTITY_BY_NAME[name]));
  const absent = MEASURES.filter(isMissing).map(({ policyName: measure, plural, quantities }): Missing => {
    if (supply[measure].requests === 0) return { measure, reason: 'not_logged', detail: `no ${plural}` };
    const stated = withheld.find((entry) => quantities.some(({ name }) => name === entry.measure));
    const detail = `${plural}: ${describeSupply(measure)} in ${pluralise(week.rounds, 'round')}`;
    return { measure, reason: stated?.reason ?? 'noise', detail };
  });
  return [...unknown, ...absent];
}

/** A round decrypts a sum only above `needed` values, of which one router supplies at most `per_router`. */
export interface Threshold {
  readonly needed: number;
  readonly per_router: number;
}

/** Returns the threshold of a pair under `requests`, and of each measure that has one under its name. */
export function listThresholds({ plan: { rounds } }: SimulatedWeek): Partial<Record<string, Threshold>> {
  const { layout, privacy, routers } = rounds;
  const { fields, pair_minimum: minimum } = layout;
  if (!minimum) return {};
  const variance = { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator };
  const values = countNeededValues(layout, variance, routers);
  const measures = locateGatedMeasures(fields).map(
    ({ name }) => [name, { needed: values[name] as number, per_router: minimum.measures?.[name] as number }] as const,
  );
  const { scale } = fields[findPresence(fields)];
  const needed = Math.ceil(getPresenceThreshold(minimum, scale, variance, routers) / scale);
  return { requests: { needed, per_router: minimum.requests }, ...Object.fromEntries(measures) };
}
