/** The messages with which the reader of log files has the node's code count LiteLLM's rows and spans. */
import { type RewardObservation } from '@secagg/schema';
import { type ReportSource } from './sources';

/** Starts the thread, which then responds to each {@link ReplayStep} with a {@link ReplayOutcome}. */
export interface LogReplayRequest {
  readonly log: {
    /** The tasks that the node may detect from prompts. By default, it may detect all. */
    readonly listedTasks: readonly string[] | undefined;
  };
}

/** A part of a request's body. The parts of one body are consecutive. */
export interface BodyPart {
  readonly source: ReportSource;
  /** The line of the file in which the body starts. */
  readonly line: number;
  readonly bytes: Uint8Array;
  readonly endsBody: boolean;
}

export interface ReplayStep {
  readonly parts: readonly BodyPart[];
  readonly endsLog: boolean;
}

export interface ReplayRejection {
  readonly message: string;
  /** The line in which the body starts. */
  readonly line: number;
  /** The row's position in the body, counting from 0. Undefined for the rows that the response only counts. */
  readonly index: number | undefined;
  readonly rows: number;
}

/** The rows whose outcome has become final. A call's outcome follows some steps later, because later rows can change it. */
export interface ReplayOutcome {
  readonly calls: { readonly observation: RewardObservation; readonly timeMs: number | undefined }[];
  readonly skipped: [reason: string, rows: number][];
  readonly rejected: ReplayRejection[];
  scores: number;
  /** The scores so far that have found no call that counts. */
  unmatchedScores: number;
  /** Present if the rest of a body cannot be read. */
  problem?: { readonly message: string; readonly line: number };
}
