/** Reports whether the fleet's scores agree with the node's own, and whether they are worth following. */
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { type FleetAgreement } from '@secagg/priors/internal/fleet-weight';
import { type RoundSource } from '@secagg/priors/internal/pack';
import { type FleetAdvice } from '@secagg/routing';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { fleetDisagrees, fleetTooNoisy, fleetUnverified } from '../conditions';

type AdviceStatus = NonNullable<RouterNodeStatus['fleet_advice']>;

/** The trial takes half of the node's scores, so a fleet that returns less than this share of them is not worth it. */
const MIN_USEFUL_RATIO = 0.5;
/** The comparison needs this many own scores, and rounds that span this long. */
const MIN_OWN_SCORES = 100;
const MIN_HISTORY_MS = 6 * DAY_MS;

/** @param agreement undefined before the first round */
export const describeAdvice = (mode: FleetAdvice, agreement: FleetAgreement | undefined): AdviceStatus => ({
  mode,
  verdict: agreement?.verdict ?? 'no_rounds',
  weight: agreement && agreement.fleetScores > 0 ? agreement.weight : null,
  own_scores: agreement ? Math.round(agreement.ownScores) : null,
  fleet_scores: Math.round(agreement?.fleetScores ?? 0),
});

/**
 * @param rounds latest first
 * @param isRouting whether the gateway has requested rankings recently
 */
export function listAdviceWarnings(
  { mode, verdict, own_scores: own, fleet_scores: fleet }: AdviceStatus,
  rounds: readonly Pick<RoundSource, 'time'>[],
  isRouting: boolean,
): Condition[] {
  if (own === null) return [];
  if (verdict === 'disagrees') return [fleetDisagrees({ isFollowing: mode === 'follow' })];
  if (!isRouting) return [];
  if (mode === 'verify' && own === 0 && fleet > 0) return [fleetUnverified()];
  const historyMs = rounds.length > 0 ? Date.parse(rounds[0].time) - Date.parse(rounds[rounds.length - 1].time) : 0;
  if (historyMs < MIN_HISTORY_MS || own < MIN_OWN_SCORES || fleet >= MIN_USEFUL_RATIO * own) return [];
  return [fleetTooNoisy({ fleet, own })];
}
