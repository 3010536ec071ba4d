/** Remembers how long a model usually takes, to decide whether a call that got no answer is evidence against it. */
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { BoundedMap } from '../bounded-map';
import { type Call, MIN_NORMAL_RATE } from './change-detection';
import { type Silence } from './outcomes';

const MAX_SAMPLES = 128;
const MAX_CALLERS = 256;
/** A caller's or a task's own times are used if there are at least this many. */
const MIN_SAMPLES = 5;
/** The median of fewer times is unreliable, so that one slow answer can still excuse a wait. */
const RELIABLE_SAMPLES = 20;
/** A wait counts if it is at least this many times the median, and not negligible. */
const MEDIAN_FACTOR = 3;
const MIN_WAIT_MS = 250;
/**
 * Callers with tight timeouts never wait that long. A shorter wait counts if no recent answer took as long, but with
 * this normal rate, at which ten calls in a row are needed.
 */
const WEAK_MEDIAN_FACTOR = 1.5;
const WEAK_NORMAL_RATE = 0.5;
/** A call that is still waiting may yet succeed, so it must also have waited this many times the slowest answer. */
const SLOWEST_FACTOR = 2;
/** An earlier abandoned call is comparable if it waited this fraction as long, because timeouts are not exact. */
const COMPARABLE_WAIT = 0.8;
/** The waits that count if the model's usual time is unknown. */
const UNKNOWN_MODEL_WAIT_MS = 1000;
const UNKNOWN_MODEL_PENDING_MS = 5 * MINUTE_MS;

interface Sample extends Pick<Call, 'caller' | 'task' | 'latencyMs' | 'endedAtMs'> {
  /** The time to the first content of a stream, or else the duration of the call. */
  readonly contentMs: number;
  /** The wait of the call that this caller abandoned since its previous answer, or 0 if there is none. */
  readonly abandonedMs: number;
}

export class AnswerTimes {
  private readonly samples: Sample[] = [];
  /** The wait of each caller's latest abandoned call, until that caller receives an answer. */
  private readonly abandoned = new BoundedMap<number>(MAX_CALLERS);

  add({ caller, task, latencyMs, endedAtMs, isUntimed, firstContentMs: contentMs = latencyMs }: Call): void {
    const abandonedMs = this.abandoned.get(caller ?? '') ?? 0;
    this.abandoned.delete(caller ?? '');
    if (isUntimed) return;
    this.samples.push({ caller, task, latencyMs, endedAtMs, contentMs, abandonedMs });
    if (this.samples.length > MAX_SAMPLES) this.samples.shift();
  }

  /** Returns the call weighted as evidence, or undefined if its wait was not unusually long. */
  weighSilence(reported: Call, { waitedMs, isStream = false, isPending = false }: Silence): Call | undefined {
    const call = { ...reported, isStream };
    if (!isPending) this.abandoned.set(call.caller ?? '', waitedMs);
    const getTime = (sample: Sample): number => (isStream ? sample.contentMs : sample.latencyMs);
    if (isPending && !this.isOverdue(call, waitedMs, this.samples.map(getTime))) return undefined;
    if (this.samples.length === 0)
      return waitedMs < UNKNOWN_MODEL_WAIT_MS ? undefined : { ...call, excusedByMs: waitedMs / MEDIAN_FACTOR };
    const times = this.findSimilar(call, MIN_SAMPLES)
      .map(getTime)
      .sort((a, b) => a - b);
    const medianMs = times[Math.floor((times.length - 1) / 2)];
    // This caller would abandon the same share of normal calls.
    const slowerShare = times.filter((time) => time > waitedMs).length / times.length;
    const isLong = waitedMs >= MEDIAN_FACTOR * medianMs;
    if (waitedMs < Math.max(MIN_WAIT_MS, WEAK_MEDIAN_FACTOR * medianMs)) return undefined;
    if (!isLong && slowerShare > 0) return undefined;
    const normalRate = isLong
      ? Math.max(MIN_NORMAL_RATE, slowerShare, this.estimateAbandonedShare(call, waitedMs))
      : WEAK_NORMAL_RATE;
    if (times.length < RELIABLE_SAMPLES) return { ...call, normalRate, excusedByMs: waitedMs / MEDIAN_FACTOR };
    return { ...call, normalRate, excusedByMs: isPending ? waitedMs : undefined };
  }

  /**
   * Estimates the share of calls that are normally abandoned after such a wait. The answers' times cannot show it if
   * all callers have the same timeout. A series of abandoned calls counts once, so that an outage does not become
   * normal.
   */
  private estimateAbandonedShare(call: Call, waitedMs: number): number {
    const samples = this.findSimilar(call, RELIABLE_SAMPLES);
    const { length } = samples.filter(({ abandonedMs }) => abandonedMs >= COMPARABLE_WAIT * waitedMs);
    return Math.min(WEAK_NORMAL_RATE, length / samples.length);
  }

  /** A pending call is not overdue if the model has answered a call that started later. */
  private isOverdue(call: Call, waitedMs: number, times: readonly number[]): boolean {
    const silentFromMs = call.endedAtMs - waitedMs;
    if (this.samples.some(({ endedAtMs, latencyMs }) => endedAtMs - latencyMs > silentFromMs)) return false;
    const minimumMs = times.length < MIN_SAMPLES ? UNKNOWN_MODEL_PENDING_MS : 0;
    return waitedMs >= Math.max(minimumMs, SLOWEST_FACTOR * Math.max(...times));
  }

  /** Prefers the caller's own calls, so that other callers' prompts do not change this caller's usual time. */
  private findSimilar({ caller, task }: Call, minSamples: number): Sample[] {
    const ofCaller = this.samples.filter((sample) => sample.caller === caller);
    const hasTask = (sample: Sample): boolean => sample.task === task;
    const groups = [ofCaller.filter(hasTask), ofCaller, this.samples.filter(hasTask)];
    return groups.find(({ length }) => length >= minSamples) ?? this.samples;
  }
}
