/** Reports the counts of shared comparisons, and the problems that prevent or distort them. */
import { type RouterNodeStatus } from '@secagg/client';
import { sumBy } from '@secagg/comparison/counts';
import { formatDollars } from '@secagg/comparison/format';
import { type Condition } from '@secagg/conditions/condition';
import { type DrawRules } from '@secagg/node-feature/pair-draw/draw';
import {
  countPending,
  DAILY_LIMIT_FACTOR,
  type DrawState,
  findWatchedPair,
  getDrawState,
} from '@secagg/node-feature/pair-draw/ledger';
import { type SharingCounts } from './worker';
import { sharingFailures, sharingJudge, sharingPairs, sharingPaused, sharingTraffic } from './conditions';

const MIN_FAILURES_FOR_WARNING = 5;
/** The traffic is far from the configured one if it differs by more than this factor. */
const TRAFFIC_TOLERANCE = 1.5;

const PAUSES: Record<Exclude<DrawState, 'drawing'>, string> = {
  no_round: 'the node has not taken part in a recent round',
  no_pair: 'the fleet watches no pair of the allowed models',
  unsuitable_round: "the fleet's rounds have no quality field",
  signals: 'the latest round used precomputed signals instead of requests',
  daily_limit: `today's eligible requests have reached ${DAILY_LIMIT_FACTOR} times shareDailyRequests`,
};

export interface SharingFacts {
  readonly counts: SharingCounts;
  readonly rules: DrawRules;
  /** The node's judge, by the fleet's name. */
  readonly judge: string;
  readonly priceProblem?: string | undefined;
  readonly nowMs: number;
}

type SharingStatus = NonNullable<RouterNodeStatus['shared_comparisons']>;

export function describeSharing({ counts, rules, judge, nowMs }: SharingFacts): SharingStatus {
  const { drawn, completed, contributed, failed, spentUsd } = counts;
  const state = getDrawState(counts, rules, nowMs);
  const pairs = rules.pairs.filter((pair) => findWatchedPair(counts, pair));
  const reasons = Object.entries(failed).map(([reason, count]) => `${count} ${reason}`);
  const failures = sumBy(Object.values(failed), (count) => count);
  return {
    state,
    summary:
      `Shared comparisons: ${drawn} drawn, ${completed} completed, ${contributed} contributed and ${failures} failed` +
      `${failures > 0 ? ` (${reasons.join(', ')})` : ''}, for ${formatDollars(spentUsd)}.` +
      (counts.aboveCallerLimit
        ? ` Requests above their key's daily limit, which are not drawn: ${counts.aboveCallerLimit}.`
        : '') +
      (state === 'drawing' ? '' : ` Drawing is paused, because ${PAUSES[state]}.`),
    pairs: pairs.map(({ names }) => [...names]),
    judge,
    fleet_judge: counts.round?.judge ?? null,
    expected_per_day: (Math.round(rules.probability * rules.dailyRequests) * pairs.length) / rules.pairs.length,
    daily_requests: rules.dailyRequests,
    eligible_today: counts.eligibleToday,
    eligible_yesterday: counts.eligibleYesterday,
    drawn,
    pending: countPending(counts),
    completed,
    contributed,
    failed,
    spent_usd: spentUsd,
  };
}

export const listSharingWarnings = (facts: SharingFacts): Condition[] =>
  [checkPause, checkPairs, checkJudge, checkFailures, checkTraffic].flatMap((check) => check(facts) ?? []);

/** Waiting for the first round is normal, and the other states have warnings of their own. */
function checkPause({ counts, rules, nowMs }: SharingFacts): Condition | undefined {
  const state = getDrawState(counts, rules, nowMs);
  if (!counts.round || state === 'drawing' || state === 'no_pair' || state === 'daily_limit') return undefined;
  return sharingPaused({ cause: PAUSES[state], hasSignals: state === 'signals' });
}

function checkPairs({ counts, rules }: SharingFacts): Condition | undefined {
  const watched = rules.pairs.filter((pair) => findWatchedPair(counts, pair)).length;
  if (!counts.round || watched === rules.pairs.length) return undefined;
  return sharingPairs({ models: counts.round.models, watched, pairs: rules.pairs.length });
}

function checkJudge({ counts, judge }: SharingFacts): Condition | undefined {
  const wanted = counts.round?.judge;
  if (wanted === undefined || wanted === judge) return undefined;
  return sharingJudge({ wanted, judge });
}

function checkFailures({ counts: { recent }, priceProblem }: SharingFacts): Condition | undefined {
  const reasons = recent.filter((reason) => reason !== null);
  const isFailing = reasons.length >= MIN_FAILURES_FOR_WARNING && reasons.length > recent.length / 2;
  if (!isFailing && !priceProblem) return undefined;
  return sharingFailures({ reasons, recent: recent.length, priceProblem });
}

function checkTraffic({ counts, rules: { dailyRequests } }: SharingFacts): Condition | undefined {
  const isToday = counts.eligibleToday > TRAFFIC_TOLERANCE * dailyRequests;
  const requests = isToday ? counts.eligibleToday : counts.eligibleYesterday;
  if (requests === null || Math.max(requests / dailyRequests, dailyRequests / requests) <= TRAFFIC_TOLERANCE)
    return undefined;
  return sharingTraffic({ requests, isToday, dailyRequests });
}
