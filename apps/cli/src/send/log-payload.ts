/** Reads a router's logs into batches of calls. A call has only the fields of an observation, and so no prompt. */
import { CallLog, type ColumnMap, type LogAccount, LogError, type LoggedCall } from '@secagg/call-logs';
import { requireProgram } from '../base/executables';
import { CommandError } from '../base/output';
import { CallIds } from './call-ids';
import { type Delivery, type Payload } from './delivery';
import { type ExportClient } from './export-client';

/** A node stores a batch in one step, during which it does no other work. */
const BATCH_CALLS = 2000;

export class LogPayload implements Payload {
  readonly unit = 'call';
  total = 0;
  private readonly batches: Buffer[] = [];
  private lines: string[] = [];
  /** The node would skip these calls, so they need neither memory nor a request. */
  private readonly outside = { no_time: 0, too_old: 0 };

  /** @param earliestMs the time of the oldest call that the node accepts, if calls need a time */
  constructor(private readonly earliestMs: number | undefined) {}

  /** @throws CommandError if the log is unreadable, or if its calls would distort the fleet's success rates */
  async read(path: string, columns: ColumnMap | undefined): Promise<LogAccount> {
    const ids = new CallIds();
    const log = new CallLog(path, { columns, findNodeProgram: () => requireProgram('router-node') });
    const account = await log
      .read((call) => this.add(call, ids))
      .catch((error: unknown) => {
        throw error instanceof LogError ? new CommandError(`${error.message}; nothing was sent`) : error;
      });
    if (account.unknownSuccess !== undefined)
      throw new CommandError(
        `the success rate in ${path} is unknown, because ${account.unknownSuccess}; nothing was sent`,
      );
    this.closeBatch();
    return account;
  }

  async send(client: ExportClient, delivery: Delivery): Promise<void> {
    for (const [reason, count] of Object.entries(this.outside)) delivery.skip(reason, count);
    for (const batch of this.batches) delivery.addAnswer(await client.postCalls(batch));
  }

  private add(call: LoggedCall, ids: CallIds): void {
    this.total += 1;
    if (this.earliestMs !== undefined && (call.timeMs ?? -Infinity) < this.earliestMs)
      this.outside[call.timeMs === undefined ? 'no_time' : 'too_old'] += 1;
    else if (this.lines.push(JSON.stringify(ids.identify(call))) === BATCH_CALLS) this.closeBatch();
  }

  private closeBatch(): void {
    if (this.lines.length > 0) this.batches.push(Buffer.from(this.lines.join('\n')));
    this.lines = [];
  }
}
