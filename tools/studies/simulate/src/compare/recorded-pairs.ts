/** Replays each recorded pair of models through the planner, with a challenger that costs a twentieth. */
import {
  addComparison,
  checkJudge,
  createEvaluation,
  DEFAULT_RULES,
  isJudgeRejected,
  updateRecommendation,
} from '@secagg/comparison/evaluation';
import { listProspects } from '@secagg/comparison/search';
import { type RecordedModel, SimulatedGateway } from '@secagg/sandbox/compare/simulated-gateway';
import { getJudgementUsd, type Judge } from '@secagg/sandbox/compare/simulated-judge';
import { hashSeed, type Uniform, uniform } from '@secagg/test-support/random';
import { getMean } from '@secagg/sandbox/statistics';
import { drawOutcome, type Recording, replayVerdicts, swapModels } from './recordings';
import { DAYS, type StudyOptions } from './study';

/** A shorter recording reveals too little about the true lead and the true share of contradictions. */
const MIN_PROMPTS = 400;
/** `secagg compare` runs this many comparisons between two decisions. */
const FILE_STEP = 4;
const TOKENS = 300;

const createModel = (name: string, usd: number): RecordedModel => ({
  name,
  price: { inputUsdPerToken: usd / (2 * TOKENS), outputUsdPerToken: usd / (2 * TOKENS) },
  correct: [1],
  costUsd: [usd],
  mean: { correct: 1, usd, inputTokens: TOKENS, outputTokens: TOKENS },
});
const BASELINE = createModel('baseline', 0.003);
const CHALLENGER = createModel('challenger', 0.003 / 20);

type Options = Omit<StudyOptions, 'judge'>;
type Run = Record<'recommended' | 'judge_rejected' | 'tests_usd', number>;

/** Uses each prompt at most once, in random order. */
function runFile(verdicts: readonly string[], { judgeCallUsd }: Options, random: Uniform): Run {
  const rules = { ...DEFAULT_RULES, judge: 'judge', candidates: [CHALLENGER.name] };
  const prices = new Map([BASELINE, CHALLENGER].map(({ name, price }) => [name, price]));
  const baselineUsd = BASELINE.mean.usd;
  const challengerUsd = CHALLENGER.mean.usd;
  const evaluation = createEvaluation(BASELINE.name);
  Object.assign(evaluation.traffic, { requests: 1, usd: baselineUsd, inputTokens: TOKENS, outputTokens: TOKENS });
  const isRejected = (): boolean => isJudgeRejected(checkJudge(evaluation, rules));
  const unused = [...verdicts];
  let spentUsd = 0;
  while (unused.length > 0 && !isRejected() && listProspects(evaluation, rules, prices, BASELINE.name).length > 0) {
    for (let i = 0; i < FILE_STEP && unused.length > 0; i++) {
      const [pair] = unused.splice(Math.floor(random() * unused.length), 1);
      const outcome = replayVerdicts(pair, random);
      const judgeUsd = getJudgementUsd(outcome, judgeCallUsd);
      addComparison(evaluation, CHALLENGER.name, { outcome, baselineUsd, challengerUsd, judgeUsd });
      spentUsd += baselineUsd + challengerUsd + judgeUsd;
    }
    updateRecommendation(evaluation, rules);
  }
  return {
    recommended: Number(evaluation.recommended !== undefined),
    judge_rejected: Number(isRejected()),
    tests_usd: spentUsd,
  };
}

function runNode(verdicts: readonly string[], options: Options, random: Uniform): Run {
  const judge: Judge = () => drawOutcome(verdicts, random);
  const gateway = new SimulatedGateway([BASELINE, CHALLENGER], BASELINE, { ...options, judge }, random);
  gateway.run(DAYS);
  return {
    recommended: Number(gateway.serving === CHALLENGER),
    judge_rejected: Number(gateway.wasJudgeRejected),
    tests_usd: gateway.summarise().tests_usd,
  };
}

const count = (verdicts: readonly string[], ...kinds: string[]): number =>
  verdicts.filter((pair) => kinds.includes(pair)).length;

const isWithinLimit = (verdicts: readonly string[]): boolean =>
  count(verdicts, 'bc', 'cb') <= DEFAULT_RULES.maxContradictions * count(verdicts, 'bc', 'cb', 'bb', 'cc');

const LEAD_GROUPS: Record<string, (lead: number) => boolean> = {
  'ahead by 10 or more': (lead) => lead >= 0.1,
  'ahead by 10 to 20': (lead) => lead >= 0.1 && lead <= 0.2,
  'within 3': (lead) => Math.abs(lead) <= 0.03,
  'behind by more than 3': (lead) => lead < -0.03,
  all: () => true,
};

/** Tests each pair with either model as the challenger. Only judges within the limit on contradictions count. */
export function measureRecordedPairs(recordings: readonly Recording[], options: Options) {
  const pairs = recordings
    .filter(({ verdicts }) => verdicts.length >= MIN_PROMPTS && isWithinLimit(verdicts))
    .flatMap(({ verdicts }) => [verdicts, verdicts.map(swapModels)]);
  const table: Record<string, Run & { pairs: number }> = {};
  for (const [mode, run] of Object.entries({ file: runFile, node: runNode })) {
    const results = pairs.map((verdicts, i) => ({
      lead: (count(verdicts, 'cc') - count(verdicts, 'bb')) / verdicts.length,
      runs: Array.from({ length: options.seeds }, (_, seed) =>
        run(verdicts, options, uniform(hashSeed(`${i}/${seed}`))),
      ),
    }));
    for (const [name, includes] of Object.entries(LEAD_GROUPS)) {
      const group = results.filter(({ lead }) => includes(lead));
      const average = (field: keyof Run) => getMean(group.flatMap(({ runs }) => runs.map((result) => result[field])));
      table[`${mode}: ${name}`] = {
        pairs: group.length,
        recommended: average('recommended'),
        judge_rejected: average('judge_rejected'),
        tests_usd: average('tests_usd'),
      };
    }
  }
  return table;
}
