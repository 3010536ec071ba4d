/** Shows how a simulated fleet detects a degraded model. The seed is fixed, so every run has the same outcome. */
import { describeRegression } from '@secagg/regressions/describe';
import { buildRegressionReport } from '@secagg/regressions/report';
import { type Workload } from '@secagg/sandbox/quality/workload';
import { RegressionSimulation } from '@secagg/sandbox/regressions/regression-simulation';
import { createComparisons, DAILY_COMPARISONS, tabulateOutcomes } from '@secagg/sandbox/regressions/traffic';
import { DAY_MS } from '@secagg/schema/internal/time-units';

const GATEWAYS = 40;
const WATCHED = ['large', 'medium', 'reasoner'];
const HEALTHY_DAYS = 28;
const DEGRADED_DAYS = 7;
const LOSS_POINTS = 10;

export function showRegression({ models, traffic }: Workload): string[] {
  const outcomes = tabulateOutcomes(
    models.map(({ name }) => name),
    traffic,
  );
  const startMs = Date.now() - (HEALTHY_DAYS + DEGRADED_DAYS) * DAY_MS;
  const [fleet, alone] = [GATEWAYS, 1].map((size) => {
    const simulated = new RegressionSimulation(createComparisons(outcomes, WATCHED), size, 'demo', startMs);
    for (let day = 0; day < HEALTHY_DAYS; day++) simulated.runRound();
    const before = buildRegressionReport(simulated.rounds, simulated.state);
    const conditions = { loss: LOSS_POINTS / 100 };
    const alarm = simulated.runUntilAlarm(DEGRADED_DAYS, conditions);
    for (let day = alarm?.days ?? DEGRADED_DAYS; day < DEGRADED_DAYS; day++) simulated.runRound(conditions);
    const outcome = alarm ? `raises an alarm on day ${HEALTHY_DAYS + alarm.days}` : 'raises no alarm within a week';
    return { before, outcome, after: buildRegressionReport(simulated.rounds, simulated.state) };
  });
  return [
    '3. A model that became worse (simulated gateways, judges and clock; real encoding, noise and alarm rule)',
    `${GATEWAYS} gateways each share about ${DAILY_COMPARISONS} comparisons a day of three models (${WATCHED.join(', ')}). On day ${HEALTHY_DAYS}:`,
    `  Within a week, this fleet can detect a loss of about ${fleet.before.detectable_loss?.points} points in a watched model's correct answers.`,
    `On day ${HEALTHY_DAYS + 1}, ${WATCHED[0]} silently loses ${LOSS_POINTS} points of correct answers. The fleet ${fleet.outcome}. On day ${HEALTHY_DAYS + DEGRADED_DAYS}:`,
    ...fleet.after.regressions.map((regression) => `  ${describeRegression(regression)}`),
    `One gateway alone ${alone.outcome}.`,
  ];
}
