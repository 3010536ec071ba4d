/**
 * Decides whether a rejected request is evidence against a model. It is not if a second model rejects the same request,
 * unless a third model then answers it.
 */
import { BoundedMap } from '../bounded-map';
import { type Call } from './change-detection';
import { type ModelCircuit } from './model-circuit';

const MAX_REQUESTS = 2000;
const MAX_ATTEMPTS = 8;
/** Without a request id, a caller's call is taken for a fallback if it starts this close to the end of a rejection. */
const FALLBACK_GAP_MS = 1000;

interface Attempt {
  readonly circuit: ModelCircuit;
  readonly call: Call;
}

export class RejectedRequests {
  /** The rejected attempts of each request, oldest first. */
  private readonly requests = new BoundedMap<Attempt[]>(MAX_REQUESTS);

  /**
   * Records a rejection in the model's circuit, or retracts the request's earlier rejections.
   * @param request the keyed hash of the request id
   */
  addRejection(attempt: Attempt, request: string | undefined): void {
    const { circuit, call } = attempt;
    const earlier = this.findAttempts(call, request);
    const attempts = [...earlier, attempt];
    this.requests.set(toKey(call, request), attempts.slice(-MAX_ATTEMPTS));
    if (!spansModels(attempts)) circuit.record(call);
    else for (const other of earlier) other.circuit.retractRejection(other.call);
  }

  /** Restores the rejections of a request that another model has answered. */
  addAnswer({ circuit, call }: Attempt, request: string | undefined): void {
    const earlier = this.findAttempts(call, request);
    this.requests.delete(toKey(call, request));
    if (!spansModels(earlier) || earlier.some((other) => other.circuit === circuit)) return;
    for (const other of earlier) other.circuit.record({ ...other.call, reportedAtMs: call.reportedAtMs });
  }

  private findAttempts(call: Call, request: string | undefined): Attempt[] {
    const attempts = this.requests.get(toKey(call, request)) ?? [];
    const gapMs = call.endedAtMs - call.latencyMs - (attempts.at(-1)?.call.endedAtMs ?? -Infinity);
    return request !== undefined || Math.abs(gapMs) <= FALLBACK_GAP_MS ? attempts : [];
  }
}

const toKey = ({ caller = '' }: Call, request = ''): string => `${caller} ${request}`;

const spansModels = (attempts: readonly Attempt[]): boolean =>
  attempts.some(({ circuit }) => circuit !== attempts[0].circuit);
