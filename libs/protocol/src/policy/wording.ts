/** Formats the values that the texts of several terms share. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type ClusterPolicy } from '@secagg/schema';
import * as z from 'zod';
import { clusterBudget } from '../core/round/budget';
import { type Consent, relyOn, type Reliance } from './term';

export const countNoun = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

export const formatRoundEpsilon = (units: number): string =>
  String(Number(rhoToEpsilon(unitsToRho(units), DEFAULT_DELTA).toPrecision(3)));

/** Rounds up to two decimals, so that a guarantee never understates a cost. */
export const toStatedEpsilon = (units: number, delta: number): number =>
  Math.ceil(100 * rhoToEpsilon(unitsToRho(units), delta)) / 100;

export function describeBudgetSpan(cluster: ClusterPolicy): string {
  const { window, protects } = clusterBudget(cluster);
  return protects === 'event' || window === 'lifetime' ? 'in total' : `in any ${countNoun(window.days, 'day')}`;
}

/** A node records the policy's limits when it joins, and a later policy cannot exceed them without its owner. */
export const requestConsent = (change: string, effect: string, value: string): string =>
  `members must consent to ${change}: ${effect}, so each owner must set it to ${value}, and restart the node`;

export const formatRhoLimit = (units: number): string =>
  `${Number((1.001 * unitsToRho(units)).toPrecision(4))} or more`;

export const POOLING_ENDS =
  'the fields of a round change, so results from before and after this policy cannot be pooled';

/** Returns a consent whose one sentence is short enough for a terminal too. */
export const stateBriefly = (sentence: string): Consent => ({ full: [sentence], summary: [sentence] });

export const formatLimit = (value: number | null): string =>
  value === null ? 'any number of' : String(Number(value.toPrecision(7)));

/** Declares an upper limit, which is weaker if it rises or is removed. Null means that the policy has no such limit. */
export const relyOnLimit = (
  key: string,
  [subject, unit]: readonly [string, string],
  read: Reliance<number | null>['read'],
): Reliance<number | null> =>
  relyOn({
    key,
    schema: z.number().nullable(),
    read,
    describeWeaker: (earlier, active) =>
      (active ?? Infinity) > (earlier ?? Infinity) &&
      `${subject} ${formatLimit(active)} ${unit} instead of ${formatLimit(earlier)}`,
  });
