/** Tracks the bills that the node lacks: those that reports omit, and those that it awaits from the default model. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { BoundedMap } from '../bounded-map';
import { FULL_CALLS } from './cost-cells';

/** A model's bills are unknown after this many consecutive answers without one. */
const MAX_UNBILLED_ANSWERS = 5;
/** A count expires after this long, so that the node notices a gateway that has started to report bills. */
const RETRY_MS = DAY_MS;
const MAX_ENTRIES = 10_000;

type Counts = BoundedMap<{ readonly count: number; readonly atMs: number }>;

function readCount(counts: Counts, key: string, nowMs: number): number {
  const entry = counts.get(key);
  return entry && Math.abs(nowMs - entry.atMs) < RETRY_MS ? entry.count : 0;
}

export class MissingBills {
  private readonly unbilledByModel: Counts = new BoundedMap(MAX_ENTRIES);
  private readonly awaitedByKind: Counts = new BoundedMap(MAX_ENTRIES);

  addAnswer(model: string, hasBill: boolean, nowMs: number): void {
    if (hasBill) this.unbilledByModel.delete(model);
    else this.unbilledByModel.set(model, { count: readCount(this.unbilledByModel, model, nowMs) + 1, atMs: nowMs });
  }

  isUnbilled(model: string, nowMs: number): boolean {
    return readCount(this.unbilledByModel, model, nowMs) >= MAX_UNBILLED_ANSWERS;
  }

  listUnbilled(nowMs: number): string[] {
    return this.unbilledByModel.entries().flatMap(([model]) => (this.isUnbilled(model, nowMs) ? model : []));
  }

  /** Limits the measurements that await a bill, so that late or missing reports cannot hold traffic on the model. */
  mayMeasure(kind: string, model: string, nowMs: number): boolean {
    return readCount(this.awaitedByKind, `${kind}\n${model}`, nowMs) < FULL_CALLS;
  }

  /** @param change 1 when a measurement starts, and -1 when its bill arrives */
  addAwaited(kind: string, model: string, change: 1 | -1, nowMs: number): void {
    const key = `${kind}\n${model}`;
    const count = Math.max(0, readCount(this.awaitedByKind, key, nowMs) + change);
    this.awaitedByKind.set(key, { count, atMs: nowMs });
  }
}
