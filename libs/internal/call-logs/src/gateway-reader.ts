/** Reads LiteLLM's rows and OTLP with the node's own code, whose store decides which reports describe the same call. */
import { on } from 'node:events';
import {
  type BodyPart,
  type LogReplayRequest,
  type ReplayOutcome,
  type ReplayRejection,
  type ReplayStep,
} from '@secagg/gateway-formats/log-replay';
import { InvalidValueError } from '@secagg/host';
import { type AccountBuilder } from './account';
import { startNodeThread } from './node-thread';
import { BodySplitter, PART_BYTES } from './request-bodies';

export interface GatewayLog {
  readonly format: 'litellm' | 'otlp';
  readonly text: AsyncIterable<string>;
  readonly listedTasks: readonly string[] | undefined;
  readonly nodeProgram: string;
}

/** @throws InvalidValueError if the log is malformed, with a message that continues the file's name */
export async function readGatewayLog(log: GatewayLog, account: AccountBuilder): Promise<void> {
  const { format, text, listedTasks, nodeProgram } = log;
  const workerData: LogReplayRequest = { log: { listedTasks } };
  const worker = startNodeThread(nodeProgram, workerData);
  // The iterator also retains an error that the thread throws while no step is waiting.
  const messages = on(worker, 'message', { close: ['exit'] });
  const send = async (step: ReplayStep): Promise<ReplayOutcome> => {
    worker.postMessage(step);
    const { done, value } = await messages.next();
    if (done) throw new Error("the node's thread exited without a result");
    const [outcome] = value as [ReplayOutcome];
    recordOutcome(outcome, format, account);
    return outcome;
  };
  try {
    const splitter = new BodySplitter(format);
    const parts: BodyPart[] = [];
    for await (const chunk of text) {
      for (const part of splitter.write(Buffer.from(chunk))) parts.push(part);
      const size = parts.reduce((sum, { bytes }) => sum + bytes.length, 0);
      if (size >= PART_BYTES) await send({ parts: parts.splice(0), endsLog: false });
    }
    const { unmatchedScores } = await send({ parts: [...parts, ...splitter.end()], endsLog: true });
    if (unmatchedScores > 0) account.notes.add(`scores that found no call that counts: ${unmatchedScores}`);
    if (splitter.metricExports > 0) account.notes.add(`ignored exports of metrics: ${splitter.metricExports}`);
  } finally {
    await worker.terminate();
  }
}

function recordOutcome(outcome: ReplayOutcome, format: GatewayLog['format'], account: AccountBuilder): void {
  const { calls, skipped, rejected, scores, problem } = outcome;
  if (problem)
    throw new InvalidValueError(
      `cannot be read in the JSON value that starts in line ${problem.line} (${problem.message}); ` +
        'complete or remove that value',
    );
  for (const call of calls) account.count(call);
  for (const [reason, rows] of skipped) account.skip(reason, rows);
  for (const rejection of rejected) account.reject(rejection.message, locate(rejection, format), rejection.rows);
  account.scores += scores;
}

function locate({ line, index }: ReplayRejection, format: GatewayLog['format']): string {
  if (index === undefined) return `line ${line} or later`;
  if (format === 'otlp') return `item ${index + 1} of the export in line ${line}`;
  return line === 1 ? `row ${index + 1}` : `row ${index + 1} from line ${line}`;
}
