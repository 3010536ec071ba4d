/** Accounts for the calls or signals that were meant for one node. */
import { type ExportAnswer } from '@secagg/client/internal/router-node/replies';
import { type ExportClient } from './export-client';

/** `accepted`, `duplicate`, `unsent` and the numbers in `skipped` and `rejected` add up to `total`. */
export interface DeliveryReport {
  readonly total: number;
  readonly accepted: number;
  /** The node had received these before, or they occur in several of the files. */
  readonly duplicate: number;
  /** By reason, such as `no_time`, `too_old` or `future`. */
  readonly skipped: Readonly<Record<string, number>>;
  readonly rejected: readonly { readonly count: number; readonly message: string }[];
  /** The accepted and duplicate calls whose model the fleet does not list. */
  readonly unlisted: number;
  readonly warnings: readonly string[];
  /** The node has not acknowledged these, because of `error`. */
  readonly unsent: number;
  readonly error: string | undefined;
}

const sum = (counts: Iterable<number>): number => [...counts].reduce((total, count) => total + count, 0);

export class Delivery {
  accepted = 0;
  /** The warnings of the node's latest response that had any. */
  warnings: readonly string[] = [];
  private unlisted = 0;
  private readonly skipped = new Map<string, number>();
  private readonly rejected = new Map<string, { count: number; readonly message: string }>();

  constructor(private readonly total: number) {}

  skip(reason: string, count = 1): void {
    if (count > 0) this.skipped.set(reason, (this.skipped.get(reason) ?? 0) + count);
  }

  /** Retains only the first message of each kind, because messages can contain values. */
  reject(kind: string, message: string): void {
    this.rejected.getOrInsert(kind, { count: 0, message }).count += 1;
  }

  addAnswer({ accepted, skipped, outside, rejected, unlisted = 0, warnings }: ExportAnswer): void {
    this.accepted += accepted;
    this.unlisted += unlisted;
    for (const [reason, count] of Object.entries({ ...skipped, ...outside })) this.skip(reason, count);
    for (const { code, path, message } of rejected) this.reject(`${code} ${path}`, message);
    this.warnings = warnings ?? this.warnings;
  }

  build(error?: string): DeliveryReport {
    const { total, accepted, unlisted, warnings } = this;
    const { duplicate = 0, ...skipped } = Object.fromEntries(this.skipped);
    const rejected = [...this.rejected.values()];
    const unsent = total - accepted - sum(this.skipped.values()) - sum(rejected.map(({ count }) => count));
    return { total, accepted, duplicate, skipped, rejected, unlisted, warnings, unsent, error };
  }
}

/** The checked contents of one router's files. */
export interface Payload {
  readonly unit: 'call' | 'signal';
  readonly total: number;
  /** @throws SecaggError if the node stops responding, after recording everything that it has acknowledged */
  send(client: ExportClient, delivery: Delivery): Promise<void>;
}
