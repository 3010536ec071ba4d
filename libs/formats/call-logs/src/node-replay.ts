/** Sends reports to the thread that runs the node's code, and adds their outcomes to the account. */
import { on } from 'node:events';
import { type Worker } from 'node:worker_threads';
import {
  type BodyPart,
  type LogReplayRequest,
  type ReplayOutcome,
  type ReplayRejection,
} from '@secagg/gateway-formats/log-replay';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type AccountBuilder } from './account';
import { PART_LENGTH } from './export-splitter';
import { startNodeThread } from './node-thread';

type RowSource = 'litellm' | 'traces';

const joinRows = (source: RowSource, rows: readonly string[]): string =>
  source === 'litellm' ? rows.join('\n') : `{"resourceSpans":[{"scopeSpans":[{"spans":[${rows.join()}]}]}]}`;

export class NodeReplay {
  private readonly worker: Worker;
  private readonly messages: AsyncIterator<unknown[], unknown>;
  private readonly parts: BodyPart[] = [];
  /** The payloads or spans that will form the next body, and their places. */
  private readonly rows: string[] = [];
  private rowSource: RowSource = 'litellm';
  private readonly places: string[] = [];
  private length = 0;

  constructor(
    nodeProgram: string,
    listedTasks: readonly string[] | undefined,
    private readonly account: AccountBuilder,
  ) {
    this.worker = startNodeThread(nodeProgram, { log: { listedTasks } } satisfies LogReplayRequest);
    // The iterator also retains an error that the thread throws while no step is waiting.
    this.messages = on(this.worker, 'message', { close: ['exit'] });
  }

  async addPart(part: BodyPart): Promise<void> {
    this.parts.push(part);
    if ((this.length += part.bytes.length) >= PART_LENGTH) await this.send(false);
  }

  /**
   * @param source the same for all rows
   * @param text one of LiteLLM's payloads, or a span in OTLP JSON
   */
  async addRow(source: RowSource, text: string, place: string): Promise<void> {
    this.rowSource = source;
    this.rows.push(text.replaceAll('\n', ' '));
    this.places.push(place);
    if ((this.length += text.length) >= PART_LENGTH) await this.send(false);
  }

  /** Waits for the outcome of every report. */
  async finish(): Promise<void> {
    const { unmatchedScores } = await this.send(true);
    if (unmatchedScores > 0) this.account.notes.add(`scores that found no call that counts: ${unmatchedScores}`);
  }

  async close(): Promise<void> {
    await this.worker.terminate();
  }

  private async send(endsLog: boolean): Promise<ReplayOutcome> {
    const [parts, places] = [this.parts.splice(0), this.places.splice(0)];
    const bytes = new TextEncoder().encode(joinRows(this.rowSource, this.rows.splice(0)));
    if (places.length > 0) parts.push({ source: this.rowSource, place: places[0], bytes, endsBody: true });
    this.length = 0;
    this.worker.postMessage({ parts, endsLog });
    const { done, value } = await this.messages.next();
    if (done) throw new Error("the node's thread exited without a result");
    const [outcome] = value as [ReplayOutcome];
    const { problem } = outcome;
    if (problem) throw new InvalidValueError(`cannot be read in ${problem.place} (${problem.message})`);
    this.record(outcome, places);
    return outcome;
  }

  private record({ calls, skipped, rejected, rejectedCalls, scores }: ReplayOutcome, places: readonly string[]): void {
    const { account } = this;
    const locate = ({ place, index }: ReplayRejection): string =>
      index === undefined ? place : (places[index] ?? `item ${index + 1} of the export in ${place}`);
    for (const call of calls) account.count(call);
    for (const [reason, rows] of skipped) account.skip(reason, rows);
    for (const rejection of rejected) account.reject(rejection.message, locate(rejection), rejection.rows);
    for (const call of rejectedCalls) account.describeRejected(call);
    account.scores += scores;
  }
}
