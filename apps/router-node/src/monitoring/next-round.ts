/**
 * Decides what the status may promise about the waiting requests. It reads the same problems as the verdict and the
 * page's headline, so that they cannot disagree (docs/design/adr/0343-one-answer-about-the-next-round.md).
 */
import { type Condition } from '@secagg/conditions/condition';
import { listBlockingProblems } from '@secagg/conditions/verdict';

/** The expectations for the next round. */
export interface Outlook {
  /** Undefined if the time is unknown or has passed. */
  readonly nextRoundMs: number | undefined;
  /** A clause that explains why the round may not count the waiting requests. */
  readonly obstacle: string | undefined;
  /** True if the node declines rounds until its owner consents, so that the next round is the owner's deadline. */
  readonly needsConsent?: boolean;
}

export interface NextRoundFacts {
  readonly problems: readonly Pick<Condition, 'reason' | 'severity'>[];
  readonly nextRoundMs?: number | undefined;
  /** The error code with which the node rejected its latest round. */
  readonly rejection?: string | undefined;
  /** Whether the node is new, and the fleet's current period began before it joined. */
  readonly hasJoinedLate?: boolean;
  /** Whether the node lacks the start of the fleet's current period. */
  readonly isPartial?: boolean;
}

const NO_CONSENT = 'the node declines rounds until you consent';
const NO_BUDGET = 'the node skips rounds while its privacy budget is exhausted';

const OBSTACLES = new Map([
  ['terms_weakened', NO_CONSENT],
  ['consent_needed', NO_CONSENT],
  ['budget_exhausted', NO_BUDGET],
  ['budget_ends', NO_BUDGET],
  ['quarantined', 'the node is quarantined'],
]);

export function assessNextRound(facts: NextRoundFacts): Outlook {
  const obstacle = findObstacle(facts);
  return { nextRoundMs: facts.nextRoundMs, obstacle, needsConsent: obstacle === NO_CONSENT };
}

function findObstacle({ problems, rejection, hasJoinedLate, isPartial }: NextRoundFacts): string | undefined {
  const obstacles = listBlockingProblems(problems).map(({ reason }) => OBSTACLES.get(reason));
  if (obstacles.includes(NO_CONSENT)) return NO_CONSENT;
  if (obstacles.length > 0) return obstacles[0] ?? 'the node cannot take part in rounds';
  if (rejection === 'budget_exhausted') return NO_BUDGET;
  if (hasJoinedLate) return 'the node expects to skip the next round, whose period began before it started';
  if (isPartial) return "the fleet's period began earlier, so the node may have to skip one round";
  return undefined;
}
