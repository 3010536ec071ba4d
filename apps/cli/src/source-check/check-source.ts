/** Runs the owner's command once for each case, and reports how a node would count its spans. */
import { writeFileSync } from 'node:fs';
import { version } from '../../package.json';
import { CommandError, type CommandOutput, type CommandResult } from '../base/output';
import { ANSWER, CASES } from './cases';
import { judgeCase, RAISE_TIME_LIMIT } from './judge-case';
import { SDK_BYPASSED } from './remedies';
import { buildReport, type CaseResult, type SpanCheck } from './report';
import { type CaseRun, runCase } from './run-case';

interface CheckOptions {
  readonly record?: string;
  readonly timeoutS: number;
}

/** @throws CommandError if the first run shows that the command is unsuitable for the check */
export async function checkSource(
  command: readonly string[],
  { record, timeoutS }: CheckOptions,
  output: CommandOutput,
): Promise<CommandResult<SpanCheck>> {
  const warnings = record ? [`The spans in ${record} can contain prompts. Read the file before you share it.`] : [];
  const saveLine = (line: object, flag: 'w' | 'a'): void => {
    if (record) writeFileSync(record, `${JSON.stringify(line)}\n`, { flag, mode: 0o600 });
  };
  saveLine({ versions: { secagg: version } }, 'w');

  const results: CaseResult[] = [];
  for (const testCase of CASES) {
    if (output.isReadable) output.err(`Running case ${results.length + 1} of ${CASES.length}: ${testCase.title}`);
    const run = await runCase(testCase, command, timeoutS * 1000);
    saveLine({ case: testCase.name, exports: run.exports }, 'a');
    const problem = testCase === ANSWER ? findSetupProblem(run, timeoutS) : undefined;
    if (problem) throw new CommandError([problem, ...warnings, ...describeExit(run)].join('\n'));
    results.push({ testCase, run, checks: judgeCase(testCase, run, results.at(0)?.run ?? run) });
  }
  return buildReport(results, warnings);
}

function findSetupProblem(run: CaseRun, timeoutS: number): string | undefined {
  const { hasTimedOut, status, requests, spans, rejected, usesSdk } = run;
  if (hasTimedOut)
    return (
      `the check is inconclusive, because the first run reached its time limit of ${timeoutS} s` +
      `${requests === 0 ? ' without calling the mock provider' : ''}. ${RAISE_TIME_LIMIT}`
    );
  if (requests === 0)
    return (
      `the command never called the mock provider. ${status === 0 ? '' : 'It may have failed before its call. '}` +
      'Its client must read the URL from OPENAI_BASE_URL or ANTHROPIC_BASE_URL.'
    );
  if (spans === 0 && rejected.length > 0)
    return `the command's spans could not be read: ${rejected[0]}. Use a standard exporter for OTLP over HTTP.`;
  if (spans === 0)
    return (
      'the command called the mock provider, but exported no span. ' +
      (usesSdk ? '' : `${SDK_BYPASSED} Instrument your framework instead. `) +
      'If the call is instrumented, the exporter was probably not flushed: shut down the tracer provider before the ' +
      'script exits. Also check that the exporter sends OTLP over HTTP, not gRPC, to OTEL_EXPORTER_OTLP_TRACES_ENDPOINT.'
    );
  if (requests > 1)
    return `expected one model call, but the command made ${requests}. Make a single call that accepts any answer.`;
  return undefined;
}

const describeExit = ({ hasTimedOut, status, stderr }: CaseRun): string[] => [
  ...(hasTimedOut || status === 0 ? [] : [`The command exited with status ${status}.`]),
  ...(stderr ? ["The command's standard error ended with:", stderr.replace(/^/gm, '  ')] : []),
];
