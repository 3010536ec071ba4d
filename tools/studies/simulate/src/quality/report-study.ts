/** Measures how well one node's savings report estimates the true gain of its routing (tools/studies/routing-estimates.md). */
import { randomUUID } from 'node:crypto';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { RoutingPipeline, UsageLedger, type UsageReport } from '@secagg/routing';
import { BatchBuilder } from './request-batch';
import { PERIOD_MS, START_MS } from './run-fleet';
import { Knowledge, PRIOR_OPTIONS } from './study-router';
import { createRequest, type Workload } from '@secagg/sandbox/quality/workload';
import { type Uniform, unsafeSeededRandom } from '@secagg/test-support/random';
import { type QualityOptions } from './options';
import { listSeeds } from './seeds';
import { findDefaultModel } from './study';

const EQUAL_QUALITY = 0.75;
/** The default model loses fewer of its scores than the others, which would bias a plain average of the scores. */
const LOST_SCORES = { baseline: 0.02, others: 0.1 };

export interface ReportSettings {
  readonly defaultModel: string;
  readonly rounds: number;
  readonly requests: number;
  readonly scored: number;
  readonly maxCostRatio?: number | undefined;
  readonly preview?: boolean;
}

/** Returns the workload with the same prices and lengths, but with models that are equally good. */
export const makeEqual = (workload: Workload): Workload => ({
  ...workload,
  traffic: workload.traffic.map((prompt) => ({ ...prompt, correct: prompt.correct.map(() => EQUAL_QUALITY) })),
});

/** Routes every request through the node's pipeline and ledger. The trial runs as it does before the first round. */
export function runNode(
  { models, traffic }: Workload,
  settings: ReportSettings,
  random: Uniform,
): { report: UsageReport; trueGain: number } {
  const { defaultModel, rounds, requests, scored: scoredShare, maxCostRatio, preview } = settings;
  const request = { ...createRequest(models, defaultModel), can_score: true };
  const { candidates } = request;
  const pipeline = new RoutingPipeline({ hash: (text) => text, scoredShare, maxCostRatio, preview });
  const ledger = new UsageLedger();
  const knowledge = new Knowledge();
  const published = computePublishedPriors([], PRIOR_OPTIONS);
  const baseline = candidates.indexOf(defaultModel);
  let nowMs = START_MS;
  let gain = 0;
  for (let period = 0; period < rounds; period++) {
    const priors = knowledge.computePriors(nowMs);
    const batch = new BatchBuilder(models);
    for (let i = 0; i < requests; i++) {
      nowMs += PERIOD_MS / requests;
      const prompt = traffic[Math.floor(random() * traffic.length)];
      Object.assign(request, { task: prompt.task, input_tokens: prompt.inputTokens });
      const { answer, isComparable, draw } = pipeline.decide(request, { priors, nowMs, random }, published);
      const model = candidates.indexOf(answer.best);
      gain += prompt.correct[model] - prompt.correct[baseline];
      ledger.addDecision(answer, defaultModel, nowMs);
      const comparison = isComparable ? ledger.addComparable(draw, nowMs) : undefined;
      const isScored = answer.score_requested && random() >= LOST_SCORES[model === baseline ? 'baseline' : 'others'];
      const quality = Number(random() < prompt.correct[model]);
      if (isScored && comparison) ledger.addComparedScore({ comparison, quality }, nowMs);
      batch.add(prompt, model, isScored ? quality : 'unscored');
    }
    knowledge.addRequests(batch.build(), nowMs - PERIOD_MS / 2);
  }
  return { report: ledger.report('month', nowMs, preview), trueGain: gain / (rounds * requests) };
}

/** Uses a cryptographic generator, as the node does. */
function createUniform(seed: string): Uniform {
  const randomBytes = unsafeSeededRandom(seed);
  let words: Uint32Array = new Uint32Array(0);
  let next = 0;
  return () => {
    if (next === words.length) [words, next] = [new Uint32Array(randomBytes(16_384).buffer), 0];
    return words[next++] / 2 ** 32;
  };
}

/** All results are in points, except for `coverage`, which is the percentage of intervals that contain the truth. */
export function measureReport(workload: Workload, settings: ReportSettings, seeds: readonly string[]) {
  const runs = seeds.map((seed) => {
    const { report, trueGain } = runNode(workload, settings, createUniform(seed));
    const { chosen = 0, default: baseline = 0, difference_sd: sd = Infinity } = report.quality ?? {};
    return { trueGain, error: chosen - baseline - trueGain, margin: 2 * sd };
  });
  const average = (read: (run: (typeof runs)[number]) => number): number =>
    (100 * runs.reduce((sum, run) => sum + read(run), 0)) / runs.length;
  const bias = average(({ error }) => error);
  return {
    true_gain: average(({ trueGain }) => trueGain),
    bias,
    bias_se: Math.sqrt((100 * average(({ error }) => error ** 2) - bias ** 2) / runs.length),
    margin: average(({ margin }) => margin),
    coverage: average(({ error, margin }) => Number(Math.abs(error) <= margin)),
  };
}

export const checkReport = (workload: Workload, options: QualityOptions) =>
  measureReport(
    options.checkReport === 'equal' ? makeEqual(workload) : workload,
    { ...options, defaultModel: findDefaultModel(workload.models, options.defaultModel) },
    listSeeds(options.seed ?? randomUUID(), options.seeds),
  );
