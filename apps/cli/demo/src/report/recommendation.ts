/** Shows what the node's comparison logic recommends to a simulated gateway. */
import { PAYBACK_DAYS } from '@secagg/comparison/advisor';
import { formatDollars } from '@secagg/comparison/format';
import { reportEvaluation } from '@secagg/comparison/report';
import { recordModels, SimulatedGateway } from '@secagg/sandbox/compare/simulated-gateway';
import { createJudge, JUDGE_CALL_USD, JUDGES } from '@secagg/sandbox/compare/simulated-judge';
import { type Workload } from '@secagg/sandbox/quality/workload';
import { uniform } from '@secagg/test-support/random';

const DAILY_REQUESTS = 4000;
const DEFAULT_MODEL = 'large';
const DAYS = 7;

export function showRecommendation(workload: Workload): string[] {
  const models = recordModels(
    workload.models,
    workload.traffic.filter(({ task }) => task === 'code_generation'),
  );
  const [baseline] = models.filter(({ name }) => name === DEFAULT_MODEL);
  const options = {
    dailyRequests: DAILY_REQUESTS,
    judge: createJudge(JUDGES.useful),
    judgeCallUsd: JUDGE_CALL_USD,
  };
  const gateway = new SimulatedGateway(models, baseline, options, uniform(1));
  let days = 0;
  for (; days < DAYS && gateway.serving === baseline; days++) gateway.run(1);
  gateway.run(DAYS - days);
  const { advisor, serving } = gateway;
  const { summary } = reportEvaluation(advisor.listEvaluations()[0], {
    rules: advisor.rules,
    prices: advisor.prices,
    serving: serving.name,
    paybackRequests: PAYBACK_DAYS * DAILY_REQUESTS,
    pace: { dailyRequests: DAILY_REQUESTS, days: DAYS },
    overrideName: 'compareMaxContradictions',
  });
  const [before, after] = [baseline, serving].map(({ mean }) => Math.round(100 * mean.correct));
  return [
    '2. A recommendation (simulated models, judge and clock; real comparison logic with default settings)',
    `One gateway sends ${DAILY_REQUESTS} coding requests a day to the model "${DEFAULT_MODEL}". ` +
      `On day ${days}, its node recommends "${serving.name}", and the operator switches. ` +
      `After ${DAYS} days and ${formatDollars(gateway.summarise().tests_usd)} of tests, the node reports:`,
    `  ${summary}`,
    `True values: ${serving.name} answers ${after}% of these requests correctly, and ${DEFAULT_MODEL} ${before}%.`,
  ];
}
