/** Measures what following the recommendations saves, and how quickly they respond to a change. */
import { findBest } from '@secagg/comparison/counts';
import { planNotice } from '@secagg/comparison/notice';
import { hashSeed, uniform } from '@secagg/test-support/random';
import { getMean, getStandardError, sum } from '@secagg/sandbox/statistics';
import { type GatewayOptions, type RecordedModel, SimulatedGateway } from '@secagg/sandbox/compare/simulated-gateway';

export const DAYS = 28;
const DAYS_BEFORE_CHANGE = 14;
/** The share of correct answers that a degraded model loses. */
const LOSS = 0.1;

export interface StudyOptions extends GatewayOptions {
  readonly seeds: number;
}

type Run = ReturnType<SimulatedGateway['summarise']>;

const createGateways = (models: readonly RecordedModel[], baseline: RecordedModel, options: StudyOptions) =>
  Array.from(
    { length: options.seeds },
    (_, seed) => new SimulatedGateway(models, baseline, options, uniform(hashSeed(`${baseline.name}/${seed}`))),
  );

/** @param groups the runs of each default model, in the order of the seeds */
function average(groups: readonly (readonly Run[])[]) {
  const listBySeed = (field: keyof Run) =>
    (groups.at(0) ?? []).map((_, seed) => getMean(groups.map((runs) => runs[seed][field])));
  return {
    bill: getMean(listBySeed('bill')),
    bill_error: getStandardError(listBySeed('bill')),
    points: getMean(listBySeed('points')),
    worse: getMean(listBySeed('worse')),
    tests_usd: getMean(listBySeed('tests_usd')),
  };
}

/** Runs 28 days with each model as the default. A default is improvable if a cheaper model is better. */
export function measureSavings(models: readonly RecordedModel[], options: StudyOptions) {
  const runs = models.map((baseline) =>
    createGateways(models, baseline, options).map((gateway) => {
      gateway.run(DAYS);
      return gateway.summarise();
    }),
  );
  const isImprovable = models.map(({ mean }) =>
    models.some((other) => other.mean.usd < mean.usd && other.mean.correct > mean.correct),
  );
  return {
    defaults: Object.fromEntries(models.map(({ name }, i) => [name, average([runs[i]])])),
    improvable: average(runs.filter((_, i) => isImprovable[i])),
    others: average(runs.filter((_, i) => !isImprovable[i])),
    all: average(runs),
  };
}

const summariseChange = (isFollowed: readonly boolean[]) => ({
  runs: isFollowed.length,
  within_28_days: getMean(isFollowed.map(Number)),
});

/** The recommended model loses 10 points. Only runs in which it falls over a point behind the default model count. */
export const measureDegradation = (models: readonly RecordedModel[], options: StudyOptions) =>
  summariseChange(
    models.flatMap((baseline) =>
      createGateways(models, baseline, options).flatMap((gateway) => {
        gateway.run(DAYS_BEFORE_CHANGE);
        const { serving } = gateway;
        const mean = { ...serving.mean, correct: serving.mean.correct - LOSS };
        if (serving === baseline || mean.correct >= baseline.mean.correct - 0.01) return [];
        const correct = serving.correct.map((chance) => (chance * mean.correct) / serving.mean.correct);
        gateway.offer({ ...serving, mean, correct });
        return gateway.run(DAYS, () => gateway.serving.name !== serving.name);
      }),
    ),
  );

/**
 * A model appears that answers like the second best one, at half the lowest cost. Only default models that are at
 * least two points worse count.
 */
export function measureNewcomer(models: readonly RecordedModel[], options: StudyOptions) {
  const [best, twin = best] = [...models].sort((a, b) => b.mean.correct - a.mean.correct);
  const { price, costUsd, mean } = findBest(models, (model) => -model.mean.usd)!;
  const newcomer: RecordedModel = {
    name: 'simulated newcomer',
    price: { inputUsdPerToken: price.inputUsdPerToken / 2, outputUsdPerToken: price.outputUsdPerToken / 2 },
    correct: twin.correct,
    costUsd: costUsd.map((usd) => usd / 2),
    mean: { ...mean, usd: mean.usd / 2, correct: twin.mean.correct },
  };
  return summariseChange(
    models
      .filter((baseline) => baseline.mean.correct <= twin.mean.correct - 0.02)
      .flatMap((baseline) => createGateways(models, baseline, options))
      .map((gateway) => {
        gateway.run(DAYS_BEFORE_CHANGE);
        gateway.offer(newcomer);
        return gateway.run(DAYS, () => gateway.serving === newcomer);
      }),
  );
}

/** Names the model whose tests cost the most. A real member could not know which one that is. */
function sendCostliestNotice(
  { advisor, serving }: SimulatedGateway,
  models: readonly RecordedModel[],
  judgeCallUsd: number,
): void {
  const [evaluation] = advisor.listEvaluations();
  const getUsd = (model: RecordedModel): number => {
    const notice = planNotice(evaluation, model.name, advisor.rules, advisor.prices);
    const called = models.filter(
      ({ name }) => name !== serving.name && [evaluation.baseline, notice?.challenger].includes(name),
    );
    return (notice?.remaining ?? 0) * (judgeCallUsd + sum(called.map(({ mean }) => mean.usd)));
  };
  advisor.addNotice(findBest(models, getUsd)!.name);
}

/** A member raises a false alarm every day for 56 days. The added bill is a share of the default model's bill. */
export function measureFalseNotices(models: readonly RecordedModel[], options: StudyOptions) {
  const attackedDays = 2 * DAYS;
  const listBills = (baseline: RecordedModel, isAttacked: boolean) =>
    createGateways(models, baseline, options).map((gateway) => {
      gateway.run(DAYS_BEFORE_CHANGE);
      for (let day = 0; day < attackedDays; day++) {
        if (isAttacked) sendCostliestNotice(gateway, models, options.judgeCallUsd);
        gateway.run(1);
      }
      return gateway.summarise().bill * (1 + DAYS_BEFORE_CHANGE / attackedDays);
    });
  const added = models.map((baseline) => {
    const honest = listBills(baseline, false);
    return listBills(baseline, true).map((bill, seed) => bill - honest[seed]);
  });
  const bySeed = added[0].map((_, seed) => getMean(added.map((bills) => bills[seed])));
  return {
    added_bill: getMean(bySeed),
    added_bill_error: getStandardError(bySeed),
    added_bill_worst_default: Math.max(...added.map((bills) => getMean(bills))),
  };
}
