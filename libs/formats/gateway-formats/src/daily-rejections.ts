/**
 * Detects the rejections that affect a round's values. It covers a day, which is the default period, so that a run of
 * valid reports does not hide them.
 */
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ModelOutcomes, OutcomeCounts } from './outcome-counts';
import { MIN_REPORTS } from './recent-losses';

export interface Distortion {
  /** Undefined for the rate of all models together. */
  readonly model: string | undefined;
  /** The success rate of the accepted calls. */
  readonly counted: number;
  /** The success rate that includes the rejected calls. */
  readonly reported: number;
}

export interface Rejections {
  readonly reports: number;
  readonly rejected: number;
  /** The causes, most frequent first. */
  readonly causes: readonly string[];
  /** The largest change that the rejections make to a success rate, if it is material. */
  readonly distortion: Distortion | undefined;
}

interface Hour {
  reports: number;
  readonly causes: Map<string, number>;
  readonly outcomes: OutcomeCounts;
}

const MAX_SHARE = 0.01;
/** A success rate is distorted if at least `MIN_CALLS` rejections move it by more than this. */
const MAX_SHIFT = 0.005;
const MIN_CALLS = 5;

const addCauses = (total: Map<string, number>, causes: ReadonlyMap<string, number>): void =>
  causes.forEach((count, cause) => total.set(cause, (total.get(cause) ?? 0) + count));

export class DailyRejections {
  /** By the start of the hour. */
  private readonly hours = new Map<number, Hour>();

  constructor(private readonly now: () => number) {}

  /** @param reports the size of the batch, including the rejected reports */
  add(reports: number, causes: ReadonlyMap<string, number>): void {
    const hour = this.selectHour();
    hour.reports += reports;
    addCauses(hour.causes, causes);
  }

  addOutcomes(outcomes: readonly ModelOutcomes[]): void {
    this.selectHour().outcomes.addAll(outcomes);
  }

  find(): Rejections | undefined {
    this.expire();
    const byCause = new Map<string, number>();
    const outcomes = new OutcomeCounts();
    let reports = 0;
    for (const hour of this.hours.values()) {
      reports += hour.reports;
      addCauses(byCause, hour.causes);
      outcomes.addAll(hour.outcomes.list());
    }
    const rejected = [...byCause.values()].reduce((sum, count) => sum + count, 0);
    const distortion = findDistortion(outcomes.list());
    if (reports < MIN_REPORTS || (rejected <= MAX_SHARE * reports && !distortion)) return undefined;
    const causes = [...byCause].sort(([, a], [, b]) => b - a).map(([cause]) => cause);
    return { reports, rejected, causes, distortion };
  }

  private selectHour(): Hour {
    const startMs = Math.floor(this.now() / HOUR_MS) * HOUR_MS;
    let hour = this.hours.get(startMs);
    if (!hour) {
      this.expire();
      this.hours.set(startMs, (hour = { reports: 0, causes: new Map(), outcomes: new OutcomeCounts() }));
    }
    return hour;
  }

  /** The age is absolute, so that hours also expire if the clock was set back. */
  private expire(): void {
    const nowMs = this.now();
    for (const startMs of this.hours.keys()) if (Math.abs(nowMs - startMs) >= DAY_MS) this.hours.delete(startMs);
  }
}

/** The total of all models also reveals the rejected calls that name none. */
export function findDistortion(outcomes: readonly ModelOutcomes[], minCalls = MIN_CALLS): Distortion | undefined {
  const total = new OutcomeCounts();
  total.addAll(outcomes.map((counts) => ({ ...counts, model: undefined })));
  const getShift = ({ counted, reported }: Distortion): number => Math.abs(counted - reported);
  return [...outcomes.filter(({ model }) => model !== undefined), ...total.list()]
    .filter(({ accepted, rejected }) => accepted.calls > 0 && rejected.calls >= minCalls)
    .map(({ model, accepted, rejected }) => ({
      model,
      counted: accepted.successes / accepted.calls,
      reported: (accepted.successes + rejected.successes) / (accepted.calls + rejected.calls),
    }))
    .sort((a, b) => getShift(b) - getShift(a))
    .find((distortion) => getShift(distortion) > MAX_SHIFT);
}
