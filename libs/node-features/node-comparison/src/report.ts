/** Reports the node's recommendations, and the problems that prevent them. */
import { PAYBACK_DAYS } from '@secagg/comparison/advisor';
import { type LiveEvaluation } from '@secagg/comparison/advisor-state';
import { describeCallFailure } from '@secagg/comparison/call';
import { findBest, sumBy } from '@secagg/comparison/counts';
import { isJudgeRejected } from '@secagg/comparison/evaluation';
import { CAVEATS, isMostlyTruncated } from '@secagg/comparison/format';
import { reportEvaluation } from '@secagg/comparison/report';
import { type Recommendation, type Recommendations } from '@secagg/comparison/report-schema';
import { describeSkips } from '@secagg/comparison/skip-reasons';
import { type Condition } from '@secagg/conditions/condition';
import { type ComparisonService } from './comparison-service';
import { type Obstacle } from './tester';
import {
  comparisonCallsFailing,
  comparisonCap,
  comparisonJudge,
  comparisonSkips,
  comparisonUnpriced,
} from './conditions';

const MIN_SKIPS_FOR_WARNING = 20;

const OBSTACLES: Record<Obstacle & string, string> = {
  no_samples: 'The node is waiting for more requests that it can compare.',
  caller_share: "The node is waiting for requests from other keys, because it limits each key's share of the evidence.",
  budget: 'The next test must wait until the budget has grown with the bill.',
  cap: 'The cap, less its reserve for the watch, does not cover the next test. Raise compareMaxUsd to continue.',
};

export const DISABLED_REPORT: Recommendations = {
  enabled: false,
  summary: 'There are no private tests, because compareTraffic or compareCandidates is not set.',
  recommendations: [],
  spent_usd: 0,
  allowed_usd: 0,
  max_usd: 0,
  daily_bill_usd: 0,
  eligible: 0,
  skipped: {},
  without_result: {},
  caveats: [],
};

function describeEvaluation({ advisor, tester }: ComparisonService, evaluation: LiveEvaluation): Recommendation {
  const obstacle = tester.obstacles.get(evaluation);
  return reportEvaluation(evaluation, {
    rules: advisor.rules,
    prices: advisor.prices,
    serving: findBest(evaluation.servedBy, ([, requests]) => requests)?.[0] ?? evaluation.baseline,
    paybackRequests: PAYBACK_DAYS * advisor.getDailyRequests(evaluation),
    pace: { dailyRequests: advisor.getDailyRequests(evaluation), days: advisor.budget.days },
    failures: tester.pauses.listLastingFailures(),
    obstacle:
      typeof obstacle === 'object'
        ? `Tests are paused because ${describeCallFailure(obstacle)}.`
        : obstacle && OBSTACLES[obstacle],
    overrideName: 'compareMaxContradictions',
  });
}

export function buildReport(service: ComparisonService): Recommendations {
  const { advisor, tester, eligible, skipped } = service;
  const { budget } = advisor;
  const recommendations = advisor.listEvaluations().map((evaluation) => describeEvaluation(service, evaluation));
  const missing = describeSkips(skipped).at(0) ?? "The node has not received a billed request from the gateway's log.";
  return {
    enabled: true,
    summary: recommendations.at(0)?.summary ?? `There is too little evidence so far. ${missing}`,
    recommendations,
    spent_usd: budget.ledger.spentUsd,
    allowed_usd: budget.getAllowance('monitor'),
    max_usd: budget.limits.maxUsd,
    daily_bill_usd: budget.dailyBillUsd,
    eligible,
    skipped,
    without_result: tester.withoutResult,
    caveats: CAVEATS,
  };
}

export function listWarnings(service: ComparisonService): Condition[] {
  const { advisor, tester, priceCheck } = service;
  const { judge, candidates, maxUsd } = advisor.rules;
  const unpriced = [...new Set([judge, ...candidates])].filter((model) => !advisor.prices.has(model));
  const failures = tester.pauses.listLastingFailures();
  const rejected = buildReport(service).recommendations.find((entry) => isJudgeRejected(entry.judge));
  const isCutOff = rejected?.judge.state === 'malformed' && isMostlyTruncated(rejected.judge);
  const { assumedUsd } = advisor.budget.ledger;
  return [
    checkSkips(service),
    priceCheck && unpriced.length > 0 && comparisonUnpriced({ models: unpriced, cause: priceCheck.problem }),
    failures.length > 0 && comparisonCallsFailing({ causes: failures.map(describeCallFailure) }),
    rejected && comparisonJudge({ judge, state: rejected.judge.state, isCutOff, model: rejected.model }),
    (advisor.listEvaluations().some((evaluation) => tester.obstacles.get(evaluation) === 'cap') ||
      (Boolean(assumedUsd) && advisor.budget.capUsd === 0)) &&
      tester.running.size === 0 &&
      comparisonCap({ maxUsd, assumedUsd }),
  ].filter((warning) => typeof warning === 'object');
}

/** Traffic that the operator has excluded is a problem only if there is no other traffic. */
function checkSkips({ eligible, skipped }: ComparisonService): Condition | undefined {
  const { not_allowed: _excluded, duplicate: _repeated, ...unintended } = skipped;
  const counts = eligible > 0 ? unintended : skipped;
  const total = sumBy(Object.values(counts), (count) => count);
  if (total < MIN_SKIPS_FOR_WARNING || total <= eligible) return undefined;
  return comparisonSkips({ eligible, skipped: total, causes: describeSkips(counts) });
}
