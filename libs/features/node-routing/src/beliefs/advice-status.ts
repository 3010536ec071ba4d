/** Reports whether the fleet's scores agree with the node's own, and whether they are worth following. */
import { type RouterNodeStatus } from '@secagg/client';
import { type Warning } from '@secagg/node-feature/warning';
import { type RoundSource } from '@secagg/priors';
import { type FleetAgreement } from '@secagg/priors/internal';
import { type FleetAdvice } from '@secagg/routing/internal';

type AdviceStatus = NonNullable<RouterNodeStatus['fleet_advice']>;

/** The trial takes half of the node's scores, so a fleet that returns less than this share of them is not worth it. */
const MIN_USEFUL_RATIO = 0.5;
/** The comparison needs this many own scores, and rounds that span this long. */
const MIN_OWN_SCORES = 100;
const MIN_HISTORY_MS = 6 * 86_400_000;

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
): Warning[] {
  if (own === null) return [];
  if (verdict === 'disagrees')
    return [
      {
        code: 'fleet_disagrees',
        detail: "the fleet's scores contradict this gateway's own, so they count for less",
        action:
          "check your judge and your aliases, and ask the fleet's operator whether a member sends false scores" +
          (mode === 'follow' ? '; set fleetAdvice to verify' : ''),
      },
    ];
  if (!isRouting) return [];
  if (mode === 'verify' && own === 0 && fleet > 0)
    return [
      {
        code: 'fleet_unverified',
        detail: "this gateway has no scores with which to verify the fleet's advice, so routing ignores that advice",
        action: 'configure a judge, or set fleetAdvice to follow if you trust every member',
      },
    ];
  const historyMs = rounds.length > 0 ? Date.parse(rounds[0].time) - Date.parse(rounds[rounds.length - 1].time) : 0;
  if (historyMs < MIN_HISTORY_MS || own < MIN_OWN_SCORES || fleet >= MIN_USEFUL_RATIO * own) return [];
  return [
    {
      code: 'fleet_too_noisy',
      detail:
        `the fleet is too small or too noisy to help routing: after noise, its rounds are worth ${fleet} scores, ` +
        `and this gateway has ${own} of its own`,
      action:
        "ask the fleet's operator to add members that score their answers; with secagg cluster watch, the fleet can still detect regressions",
    },
  ];
}
