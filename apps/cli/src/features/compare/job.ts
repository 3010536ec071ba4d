/** Compares models on a file of prompts, and writes the report. */
import { accessSync, constants, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describeCallFailure } from '@secagg/comparison/call';
import { formatCandidateLines, listEntryNotes } from '@secagg/comparison/display';
import { type Rules } from '@secagg/comparison/evaluation';
import { CAVEATS, formatDollars } from '@secagg/comparison/format';
import { describeSkips } from '@secagg/comparison/skip-reasons';
import { GatewayClient, KEY_VARIABLE, parseGatewayKey, readPriceFile } from '@secagg/gateway-client';
import { getErrorMessage, HostFault, toHostFault } from '@secagg/host/faults';
import { renderReport } from './html-report';
import { PaidCalls } from './paid-calls';
import { describeColumns, describeIgnoredText } from './prompt-columns';
import { describeSampling, type PromptFile, readPromptFile } from './prompt-file';
import { Replay } from './replay';
import { isStreamPath, makeDirectory, replaceSecret } from '../../base/files';
import { stopsOnHangup } from '../../base/hangup';
import { CommandError, CommandResult, ExitWithStatus, type Output, UsageError, pluralise } from '../../base/output';

const PROGRESS_INTERVAL_MS = 3000;
const INTERRUPTED = 130;

interface Job extends PromptFile {
  readonly baseline: string;
  readonly rules: Rules;
  readonly maxUsd: number;
  readonly directory: string;
}

interface CompareOptions {
  readonly gateway: string;
  readonly default: string;
  readonly candidates: readonly string[];
  readonly judge: string;
  readonly maxUsd: number;
  readonly prices?: string;
  readonly goal: Rules['goal'];
  readonly tolerance: number;
  readonly maxContradictions: number;
  readonly column?: string[];
  readonly out?: string;
}

async function requirePrices(gateway: GatewayClient, { baseline, rules: { judge, candidates } }: Job): Promise<void> {
  const problem = await gateway.refreshPrices();
  const { prices } = gateway;
  const needed = new Set([baseline, judge, ...(candidates.some((model) => prices.has(model)) ? [] : candidates)]);
  const missing = [...needed].filter((model) => !prices.has(model));
  const cause = problem ?? `the priced models include ${[...prices.keys()].slice(0, 12).join(', ') || 'none'}`;
  if (missing.length > 0)
    throw new CommandError(
      `found no price for ${missing.join(', ')}: ${cause}; check the gateway and the names, or pass --prices`,
    );
  const { inputUsdPerToken, outputUsdPerToken } = prices.get(baseline)!;
  if (inputUsdPerToken + outputUsdPerToken === 0)
    throw new CommandError(`${baseline} is free, so no model can cost less; pass its real cost with --prices`);
}

function prepareDirectory(directory: string): void {
  try {
    makeDirectory(directory, 0o700);
    accessSync(directory, constants.W_OK);
  } catch (error) {
    const message = `cannot write the report (${getErrorMessage(error)}); name another directory with --out`;
    throw new HostFault(toHostFault(error).exitCode, message);
  }
}

async function runJob(job: Job, gateway: GatewayClient, output: Output): Promise<CommandResult> {
  const { directory, maxUsd, prompts } = job;
  const interruption = new AbortController();
  const interrupt = () => {
    output.err('Waiting for the calls in progress. Run the same command again to resume.');
    interruption.abort(new ExitWithStatus(INTERRUPTED));
  };
  prepareDirectory(directory);
  const calls = new PaidCalls(join(directory, 'calls.db'), {
    gateway,
    maxUsd,
    signal: interruption.signal,
    notify: output.err,
  });
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  // A closing terminal can send this signal twice.
  if (stopsOnHangup()) process.on('SIGHUP', interrupt);
  try {
    const resumed = calls.spentUsd > 0 ? ` Resuming a run that has spent ${formatDollars(calls.spentUsd)}.` : '';
    output.err(`Read ${pluralise(prompts.length, 'prompt')}.${resumed}`);
    for (const line of [...describeColumns(job.columns), ...listFileNotes(job)]) output.err(line);
    const replay = new Replay({
      ...job,
      prices: gateway.prices,
      call: (model, request) => calls.call(model, request),
      discard: (model, request) => calls.discard(model, request),
    });
    let shownAtMs = -Infinity;
    for (let model = await replay.step(); model !== undefined; model = await replay.step()) {
      if (performance.now() - shownAtMs < PROGRESS_INTERVAL_MS) continue;
      shownAtMs = performance.now();
      output.err(
        `Testing ${model}: ${pluralise(replay.examples.length, 'comparison')} in all, ${formatDollars(calls.spentUsd)} of ${formatDollars(maxUsd)} spent.`,
      );
    }
    return publish(job, replay, calls);
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt).off('SIGHUP', interrupt);
    calls.close();
  }
}

const listFileNotes = (file: PromptFile): string[] => [...describeIgnoredText(file.columns), ...describeSampling(file)];

function publish(job: Job, replay: Replay, calls: PaidCalls): CommandResult {
  const { directory, maxUsd, prompts, unsampled, skipped, columns } = job;
  const { examples, withoutResult } = replay;
  const spentUsd = calls.spentUsd;
  const unansweredUsd = calls.readUnansweredUsd();
  const report = replay.report();
  const lost = Object.entries(withoutResult).map(([problem, count]) => `${count} (${problem})`);
  const runNotes = [
    ...listFileNotes(job),
    ...Array.from(
      replay.repeated,
      ([model, count]) =>
        `An earlier run had ${count} unusable answers of ${model}, which were requested again and no longer count.`,
    ),
  ];
  const notes = [
    ...runNotes,
    `The tests cost ${formatDollars(spentUsd)}, of at most ${formatDollars(maxUsd)}.`,
    ...(unansweredUsd > 0
      ? [`The cost includes up to ${formatDollars(unansweredUsd)} for calls that failed or were interrupted.`]
      : []),
    ...listEntryNotes(report),
    ...describeSkips(skipped),
    ...(lost.length > 0 ? [`Tests without a result: ${lost.join(', ')}.`] : []),
    ...CAVEATS,
  ];
  const path = join(directory, 'report.html');
  replaceSecret(path, Buffer.from(renderReport(report, notes, examples)));
  const blocks = [[report.summary], formatCandidateLines(report), notes, [`Check the judge's verdicts in ${path}`]];
  const causes = report.state === 'insufficient_evidence' ? replay.listBlockingFailures().map(describeCallFailure) : [];
  return new CommandResult(
    {
      ...report,
      notes: [...runNotes, ...report.notes],
      spent_usd: spentUsd,
      prompts: prompts.length,
      unsampled,
      columns,
      skipped,
      without_result: withoutResult,
      caveats: CAVEATS,
      report: path,
    },
    blocks
      .filter((lines) => lines.length > 0)
      .map((lines) => lines.join('\n'))
      .join('\n\n'),
    causes.length > 0
      ? new CommandError(`${causes.join('; ')}; repeat the command to resume when this is fixed`)
      : undefined,
  );
}

const createStreamError = (file: string): UsageError =>
  new UsageError(`cannot write the report next to ${file}, which is a stream; name a directory with --out`);

/** Returns the default directory for the report and the stored answers. */
export function locateReport(file: string): string {
  if (isStreamPath(file)) throw createStreamError(file);
  return `${file}.comparison`;
}

export async function compareModels(file: string, options: CompareOptions, output: Output): Promise<CommandResult> {
  const { default: baseline, judge, goal, tolerance, maxContradictions, maxUsd } = options;
  const candidates = options.candidates.filter((model) => model !== baseline);
  if (candidates.length === 0) throw new UsageError('--candidates must name a model other than the default model');
  const key = parseGatewayKey(process.env[KEY_VARIABLE], KEY_VARIABLE);
  const content = await readPromptFile(file, options.column, baseline);
  const { prompts, skipped } = content;
  if (prompts.length === 0)
    throw new CommandError([`${file} has no usable prompts.`, ...describeSkips(skipped)].join(' '));
  if (options.out === undefined && !statSync(file).isFile()) throw createStreamError(file);
  const prices =
    options.prices === undefined ? undefined : readPriceFile(options.prices, [baseline, judge, ...candidates]);
  const rules = { candidates, judge, goal, tolerance, maxContradictions };
  const job = {
    ...content,
    baseline,
    rules,
    maxUsd,
    directory: resolve(options.out ?? locateReport(file)),
  };
  const gateway = new GatewayClient({ url: options.gateway, key, prices });
  try {
    await requirePrices(gateway, job);
    return await runJob(job, gateway, output);
  } finally {
    await gateway.close();
  }
}
