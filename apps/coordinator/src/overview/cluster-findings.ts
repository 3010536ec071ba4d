/** Detects the conditions that follow from a cluster's past rounds and its terms. They never block a result. */
import { type Condition } from '@secagg/conditions/condition';
import { type ListedRound } from '@secagg/coordinator-api/coordinator/replies';
import { describeMissingPeriods, findPeriodsConflict } from '@secagg/protocol/internal/core/round/periods';
import { type ClusterPolicy } from '@secagg/schema';
import { formatOmitted } from '@secagg/schema/internal/short-list';
import { type Excuse, noNoise, noPeriods } from '../conditions/round-conditions';
import { invalidInputs, routersDecline } from '../conditions/router-conditions';
import { type NextFacts } from '../schedule/obstacles';
import { type KnownAbsences } from '../store/attendance-store';
import { explainRound } from '../results/round-advice';

export interface ClusterFacts extends Pick<NextFacts, 'cluster' | 'budget'> {
  /** Recent rounds, latest first. */
  readonly rounds: readonly ListedRound[];
  /** The routers that are proven to have sent an invalid input. */
  readonly invalidSenders?: readonly string[];
  /** The names of the local limits that cause active nodes to decline rounds. */
  readonly declined?: ReadonlySet<string>;
  /** Why the last round lacks routers. */
  readonly absences?: KnownAbsences | undefined;
  readonly excuse?: Excuse | undefined;
  /** A round that is being aborted, because too few routers contributed. */
  readonly failingRound?: number | undefined;
  /** The routers that did not contribute to a round that had too few. `ids` may omit some of them. */
  readonly absent?: { readonly round: number; readonly count: number; readonly ids: readonly string[] } | undefined;
}

/** Maps the name of each limit check to an explanation that names the node's setting. */
const LIMITS: Readonly<Record<string, string>> = {
  'limits.round_cost': 'its cost exceeds `maxRoundRho`',
  'limits.honest_quorum': 'it has fewer honest routers than `minHonestPerGroup`',
  'limits.noise': 'it has no noise, and `unsafeNoNoise` is not set',
  'limits.privacy_unit': 'its privacy unit differs from `privacyUnit`',
};

function formatAbsent({ absent }: ClusterFacts, round: number | undefined): string {
  if (!absent || absent.round !== round) return '';
  const { count, ids } = absent;
  return ` (no contribution from ${ids.join(', ')}${formatOmitted(count - ids.length)})`;
}

function checkLastRound(facts: ClusterFacts): Condition[] {
  const { failingRound, rounds, excuse, absences } = facts;
  const finished = rounds.find(({ finished_at: at }) => at !== null);
  const round = failingRound ?? finished?.round;
  const absent = formatAbsent(facts, round);
  const found: Condition[] = [];
  const limits = [...(facts.declined ?? [])].flatMap((check) => LIMITS[check] ?? []);
  if (limits.length > 0) found.push(routersDecline({ limits, absent }));
  const outcome =
    failingRound === undefined
      ? finished && explainRound({ ...finished, absences }, finished.advice?.reason ?? null, excuse)
      : explainRound({ phase: 'aborting', result: null, absences }, 'insufficient_participants');
  if (outcome) found.push({ ...outcome, detail: `round ${round}: ${outcome.detail}${absent}` });
  return found;
}

export function listClusterFindings(facts: ClusterFacts): Condition[] {
  const { budget, invalidSenders = [] } = facts;
  const found = checkLastRound(facts);
  if (invalidSenders.length > 0) found.push(invalidInputs({ names: invalidSenders }));
  if (typeof budget?.without_noise === 'number') found.push(noNoise({ round: budget.without_noise }));
  return found;
}

export function checkPeriods(policy: ClusterPolicy): Condition[] {
  const note = describeMissingPeriods(policy);
  if (!note) return [];
  const obstacle = findPeriodsConflict(policy) && note.action;
  return [noPeriods({ cluster: policy.cluster, detail: note.detail, obstacle })];
}
