/** Reads each router's log once, and divides the fleet's routers among the logs. */
import { statSync } from 'node:fs';
import { CallLog, type ColumnMap, type LogAccount, LogError } from '@secagg/call-logs';
import { requireProgram } from '../base/executables';
import { CommandError } from '../base/output';
import { CallTable } from './call-table';
import { findTimeRange, type TimeRange } from './time-range';

export interface RouterLog {
  readonly path: string;
  readonly calls: CallTable;
  readonly account: LogAccount;
  readonly isDirectory: boolean;
  /** Undefined if no call has a time. */
  readonly range: TimeRange | undefined;
}

/** Receives a description of the current step, as often as that step likes. */
export type ShowProgress = (text: string) => void;

interface ReadOptions {
  readonly columns?: ColumnMap | undefined;
  readonly tasks?: readonly string[] | undefined;
}

const findNodeProgram = (): string => requireProgram('router-node');

/** @throws CommandError if a file is unreadable or ambiguous, or has no call that a node would count */
export async function readLog(
  path: string,
  { columns, tasks }: ReadOptions,
  showProgress: ShowProgress,
): Promise<RouterLog> {
  const calls = new CallTable(path);
  try {
    const account = await new CallLog(path, { columns, listedTasks: tasks && [...tasks], findNodeProgram }).read(
      ({ observation, timeMs }) => calls.add(observation, timeMs),
      (bytes, fileBytes) => showProgress(`Reading ${path}: ${Math.floor((100 * bytes) / fileBytes)}%`),
    );
    return { path, calls, account, isDirectory: statSync(path).isDirectory(), range: findTimeRange(calls) };
  } catch (error) {
    throw error instanceof LogError ? new CommandError(error.message) : error;
  }
}

/** Divides `total` into this many whole parts, which differ by at most 1. */
export const divideEvenly = (total: number, parts: number): number[] =>
  Array.from({ length: parts }, (_, part) => Math.floor(total / parts) + (part < total % parts ? 1 : 0));
