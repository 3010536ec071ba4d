/** The `compare` scenario. */
import { getErrorMessage } from '@secagg/host/faults';
import { outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { writeJson } from '@secagg/sandbox/report';
import { uniform } from '@secagg/test-support/random';
import { readWorkload } from '../quality/read-workload';
import { type RecordedModel, recordModels } from '@secagg/sandbox/compare/simulated-gateway';
import { createJudge, JUDGE_CALL_USD, JUDGES } from '@secagg/sandbox/compare/simulated-judge';
import { measureRecordedPairs } from './recorded-pairs';
import { createRecordedJudge, readRecordings, type Recording } from './recordings';
import { measureDegradation, measureFalseNotices, measureNewcomer, measureSavings } from './study';

export const parseCompareOptions = (args: readonly string[]) =>
  toolCommand('simulate --scenario compare', 'Measures 28 days of following the recommendations of comparisons.')
    .option('--data <dir>', 'directory with models.json and open.jsonl.gz (default: generated answers)')
    .option('--verdicts <file>', 'recorded verdicts to use instead of a simulated judge')
    .option('--judge <name>', 'the recorded judge with which to measure the savings', (name) => name, 'gpt-4')
    .option('--requests <n>', 'requests a day', wholeNumber(1, 1_000_000), 4000)
    .option('--seeds <n>', 'runs for each default model', wholeNumber(1, 10_000), 50)
    .option('--json <file>', 'write the results to this file', outputFile)
    .option('--scenario <name>', 'compare')
    .parse([...args], { from: 'user' })
    .opts();

export function runCompare({
  data,
  verdicts,
  judge: judgeName,
  requests,
  seeds,
  json,
}: ReturnType<typeof parseCompareOptions>): number {
  let models: RecordedModel[];
  let recordings: Recording[] | undefined;
  let judge = createJudge(JUDGES.useful);
  try {
    if (verdicts !== undefined) {
      recordings = readRecordings(verdicts);
      judge = createRecordedJudge(recordings, judgeName);
    }
    const workload = data === undefined ? generateWorkload(uniform(1)) : readWorkload({ data, fold: 0, without: [] });
    models = recordModels(workload.models, [...workload.traffic, ...workload.test]);
  } catch (error) {
    console.error(`error: ${getErrorMessage(error)}`);
    return 2;
  }
  const options = { dailyRequests: requests, seeds, judge, judgeCallUsd: JUDGE_CALL_USD };
  const { defaults, ...groups } = measureSavings(models, options);
  const totals = {
    ...groups,
    judge_at_chance: measureSavings(models, { ...options, judge: createJudge(JUDGES.chance) }).all,
  };
  const changes = { degraded: measureDegradation(models, options), newcomer: measureNewcomer(models, options) };
  const attack = { false_member: measureFalseNotices(models, options) };
  const pairs = recordings && measureRecordedPairs(recordings, options);
  writeJson(json, { requests, seeds, defaults, ...totals, ...changes, ...attack, recorded_pairs: pairs });
  for (const table of [{ ...defaults, ...totals }, changes, attack]) console.table(roundNumbers(table));
  if (pairs) console.table(roundNumbers(pairs));
  return 0;
}

const roundNumbers = (table: object): unknown =>
  JSON.parse(JSON.stringify(table), (_, value: unknown) =>
    typeof value === 'number' ? Number(value.toFixed(3)) : value,
  );
