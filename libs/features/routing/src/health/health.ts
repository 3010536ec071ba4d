/**
 * Tracks which models are failing right now.
 *
 * Normal failure rates range from 0.1% to 50%, so each breaker compares with its model's prior instead of a fixed
 * ratio. A missing report does not indicate a hanging call, because a gateway may report only a sample.
 */
import { type PriorIndex } from '@secagg/priors';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { BoundedMap } from '../bounded-map';
import { type KeyedHash } from '../conversation/affinity';
import { type ModelHealth } from '../schemas';
import { getOwnEstimates } from '../score/fleet-advice';
import { type Call, MIN_NORMAL_RATE } from './change-detection';
import { ModelCircuit } from './model-circuit';
import { type CallOutcome, type OutageFailures } from './outcomes';
import { RejectedRequests } from './rejections';
import { type RetrySchedule } from './retries';

const MAX_MODELS = 1000;
const MAX_REMEMBERED_IDS = 40_000;
/** Older reports do not describe the current state of a model. */
const MAX_REPORT_AGE_MS = 5 * MINUTE_MS;
/** Added to the prior of a model–task pair, so that a model with little history is assumed to be reliable. */
const ASSUMED_SUCCESSES = 20;

export type Priors = Pick<PriorIndex, 'get'>;

type FindPriors = (caller: string | undefined) => Priors;

interface Tally {
  calls: number;
  failures: number;
}

export class HealthTracker {
  lateReports = 0;
  private readonly circuits = new BoundedMap<ModelCircuit>(MAX_MODELS);
  private readonly seenIds = new BoundedMap<true>(MAX_REMEMBERED_IDS);
  private readonly rejections = new RejectedRequests();

  constructor(
    private readonly hash: KeyedHash,
    private readonly onOutageFailures: (failures: OutageFailures[]) => void,
    private readonly retries: RetrySchedule,
  ) {}

  findCircuit(model: string): ModelCircuit | undefined {
    return this.circuits.get(model);
  }

  /** Returns the circuit of a model, creating it if necessary, and protects it from eviction. */
  useCircuit(model: string): ModelCircuit {
    const circuit = this.circuits.get(model) ?? new ModelCircuit(model, this.onOutageFailures);
    this.circuits.set(model, circuit);
    return circuit;
  }

  record(outcomes: readonly CallOutcome[], findPriors: FindPriors, nowMs: number): void {
    const imported = tallyUntimed(outcomes);
    const getEnd = ({ endedAtMs = nowMs }: CallOutcome): number => endedAtMs;
    // The attempts of one request concern different models, and must be recorded in order.
    for (const outcome of [...outcomes].sort((a, b) => getEnd(a) - getEnd(b))) {
      const { task, caller, failure, latencyMs, firstContentMs, callerKey, isInPriors = false } = outcome;
      if (nowMs - getEnd(outcome) > MAX_REPORT_AGE_MS) this.lateReports += 1;
      else
        this.recordCall(outcome, {
          task,
          caller: caller === undefined ? undefined : this.hash(caller),
          failure,
          latencyMs: latencyMs ?? 0,
          isUntimed: latencyMs === undefined,
          firstContentMs,
          callerKey,
          endedAtMs: Math.min(getEnd(outcome), nowMs),
          reportedAtMs: nowMs,
          normalRate: estimateNormalRate(outcome, findPriors, imported),
          isInPriors,
        });
    }
  }

  /** Lists unhealthy models first, and otherwise sorts by name. */
  getStatus(nowMs: number): ModelHealth[] {
    const isHealthy = ({ health }: ModelHealth): number => Number(health === 'healthy');
    return this.circuits
      .entries()
      .flatMap(([, circuit]) => circuit.getStatus(nowMs) ?? [])
      .sort((a, b) => isHealthy(a) - isHealthy(b) || (a.model < b.model ? -1 : 1));
  }

  private recordCall(outcome: CallOutcome, reported: Call): void {
    const { model, id, failure, silence, requestId } = outcome;
    const circuit = this.useCircuit(model);
    const call = failure && silence ? circuit.answerTimes.weighSilence(reported, silence) : reported;
    if (!call || (id !== undefined && !this.isFirstReport(id))) return;
    const hashRequest = () => (requestId === undefined ? undefined : this.hash(requestId));
    if (failure === 'request') return this.rejections.addRejection({ circuit, call }, hashRequest());

    const { caller, reportedAtMs: nowMs } = call;
    const breaker = circuit.findOpenBreaker(caller, nowMs);
    const isGeneral = breaker === circuit.findOpenBreaker(undefined, nowMs);
    // A caller whose calls fail while other callers' succeed must not keep the model from regaining its rank.
    if (isGeneral || !breaker) this.retries.record(model, call);
    circuit.record(call);
    if (failure) return;
    circuit.answerTimes.add(call);
    this.rejections.addAnswer({ circuit, call }, hashRequest());
  }

  private isFirstReport(id: string): boolean {
    const key = this.hash(id);
    if (this.seenIds.get(key)) return false;
    this.seenIds.set(key, true);
    return true;
  }
}

/**
 * Counts the calls without a timestamp by model–task pair. Such calls may be imported history, so they are included in
 * the estimate of the normal failure rate. Otherwise, importing the history of an unreliable model would open its
 * breaker.
 */
function tallyUntimed(outcomes: readonly CallOutcome[]): Map<string, Tally> {
  const tallies = new Map<string, Tally>();
  for (const { model, task, failure, endedAtMs } of outcomes) {
    if (endedAtMs !== undefined || task === undefined) continue;
    const key = joinKey(model, task);
    const { calls, failures } = tallies.get(key) ?? { calls: 0, failures: 0 };
    tallies.set(key, { calls: calls + 1, failures: failures + (failure ? 1 : 0) });
  }
  return tallies;
}

function estimateNormalRate(
  { model, task, caller, failure }: CallOutcome,
  findPriors: FindPriors,
  imported: Map<string, Tally>,
): number {
  // The normal failure rate matters only for errors and rate limits. It does not affect the weight of a success, and
  // priors do not track any other cause of failure.
  if (task === undefined || (failure !== 'error' && failure !== 'rate_limit')) return MIN_NORMAL_RATE;
  const key = joinKey(model, task);
  // The fleet's counts are unverified, and false failures would slow the breaker down.
  const { alpha = 0, beta = 0 } = getOwnEstimates(findPriors(caller).get(key))?.success ?? {};
  const { calls = 0, failures = 0 } = imported.get(key) ?? {};
  return Math.max(MIN_NORMAL_RATE, (beta + failures) / (alpha + beta + calls + ASSUMED_SUCCESSES));
}
