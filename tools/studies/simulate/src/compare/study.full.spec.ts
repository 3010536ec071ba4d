import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { recordModels } from '@secagg/sandbox/compare/simulated-gateway';
import { createJudge, JUDGE_CALL_USD, JUDGES } from '@secagg/sandbox/compare/simulated-judge';
import { measureDegradation, measureFalseNotices, measureNewcomer, measureSavings } from './study';

describe('the compare study', () => {
  const workload = generateWorkload(uniform(1));
  // For code, `coder` is better and cheaper than the three costlier models.
  const models = recordModels(
    workload.models,
    workload.traffic.filter(({ task }) => task === 'code_generation'),
  ).slice(1, 5);
  const options = {
    dailyRequests: 4000,
    seeds: 3,
    judge: createJudge(JUDGES.useful),
    judgeCallUsd: JUDGE_CALL_USD,
  } as const;

  it('saves money if a cheaper model is better', () => {
    const { improvable, others, all } = measureSavings(models, options);
    expect(improvable.bill).toBeLessThan(0.6);
    expect(others.bill).toBeLessThan(1.025);
    expect(all.worse).toBe(0);
  });

  it('moves no traffic with a judge at chance', () => {
    expect(measureSavings(models, { ...options, judge: createJudge(JUDGES.chance) }).all.points).toBeCloseTo(0);
  });

  it('limits the bill that false notices add', () => {
    const { added_bill: added } = measureFalseNotices(models, options);
    expect(added).toBeGreaterThan(0);
    expect(added).toBeLessThan(0.02);
  });

  it('follows a degradation and a new model', () => {
    expect(measureDegradation(models, options).within_28_days).toBeGreaterThan(0);
    expect(measureNewcomer(models, options).within_28_days).toBeGreaterThan(0.5);
  });
});
