/**
 * Retries models that lost their rank through failures in their priors. Such a model gets no traffic, so nothing else
 * would reveal that it has recovered. The rule needs only the priors, and therefore survives a restart.
 */
import { type Estimates, type Prior } from '@secagg/priors';
import { MIN_OWN_EVIDENCE } from '@secagg/priors/internal/own-estimates';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { BoundedMap } from '../bounded-map';
import { SUCCESS_MARGIN } from '../score/utility-scorer';
import { FIRST_PROBE_MS, MIN_REQUESTS_BETWEEN_PROBES, RELAPSE_RECOVERY_SUCCESSES } from './breaker';
import { type Call } from './change-detection';

const MAX_PAIRS = 4000;
const MAX_CALLERS = 40_000;
/** If this many retries are never reported under their callers, the gateway's reports use other ids. */
const MAX_UNREPORTED_PROBES = 3;
const MIN_FAILURE_RATE = 0.01;
/** A prior with a smaller `beta` is pessimistic for lack of data, and not because of failures. */
const MIN_FAILURES = 3;
/** The wait and the requests between probes start as in a breaker, and double with each series up to this limit. */
const MAX_DOUBLINGS = 7;
/** A model that has not answered at all is in an outage, which can end at any time. */
const MAX_DOUBLINGS_IN_OUTAGE = 2;
/** The wait after a success, and after finding that failures do not explain a caller's ranking. */
const SHORT_WAIT_MS = 1000;
/** The CUSUM threshold (see change-detection.ts) at which the model fails as often as its prior claims. */
const RELAPSE_THRESHOLD = 5;

type Beta = Prior['success'];
export type FindPrior = (model: string) => Prior | undefined;

interface Retry {
  /** The failure rate in the model's prior, and that of the most reliable candidate. */
  rates: readonly [prior: number, normal: number];
  readonly key: string;
  /** The number of retries so far, or undefined once a retried caller has reported a call. */
  unreportedProbes: number | undefined;
  series: number;
  successes: number;
  hasAnswered: boolean;
  lastProbeMs: number;
  waitMs: number;
  requestsToSkip: number;
  /** The evidence of a relapse. Defined while the model is reinstated. */
  relapse: number | undefined;
}

/** The retries that concern one request. */
export interface RequestRetries {
  /** Returns priors in which a reinstated model is as reliable as the most reliable candidate. */
  readonly findPrior: FindPrior;
  plan(request: RetryRequest): RetryPlan;
  /** Notes the chosen model, so that the caller's calls can reveal a relapse if the model is reinstated. */
  noteChosen(model: string, caller: string | undefined): void;
}

export interface RetryPlan {
  /** A candidate that is due for a retry, and would be chosen if it had not failed. */
  readonly model: string | undefined;
  /** Counts the request, and starts the model's next wait. */
  commit(): void;
}

interface RetryRequest {
  /** The keyed hash of the caller id. */
  readonly caller: string | undefined;
  readonly defaultModel: string | undefined;
  /** Returns true if the model is unusable for this caller alone. */
  readonly isBlocked: (model: string) => boolean;
  /** Returns the first candidate under the given priors. */
  readonly findBest: (findPrior: FindPrior) => string;
}

export class RetrySchedule {
  private readonly retries = new BoundedMap<Retry>(MAX_PAIRS);
  /** The callers that were sent to each pair. Only their calls count, because a model may fail only for them. */
  private readonly callers = new BoundedMap<true>(MAX_CALLERS);
  /** When each kind of request last had nothing to retry. It must not delay the retries of other kinds. */
  private readonly checkedAtMs = new BoundedMap<number>(MAX_PAIRS);

  constructor(private readonly resolveModel: (candidate: string) => string) {}

  prepare(candidates: readonly string[], task: string, findStored: FindPrior, nowMs: number): RequestRetries {
    const stored = new Map(candidates.map((model) => [model, findStored(model)]));
    const reliable = findMostReliable([...stored.values()]);
    const unreliable = new Map<string, Retry>();
    for (const [model, prior] of stored) {
      if (!prior || !reliable || getRates(prior).success.beta < MIN_FAILURES) continue;
      if (getFailureRate(prior) < getFailureRate(reliable) + SUCCESS_MARGIN) continue;
      const key = joinKey(this.resolveModel(model), task);
      const retry = this.retries.get(key) ?? createRetry(key);
      retry.rates = [getFailureRate(prior), Math.max(MIN_FAILURE_RATE, getFailureRate(reliable))];
      this.retries.set(key, retry);
      unreliable.set(model, retry);
    }
    const forgiving =
      (retried: readonly string[] = []): FindPrior =>
      (model) => {
        const prior = stored.get(model);
        const isForgiven = retried.includes(model) || unreliable.get(model)?.relapse !== undefined;
        return prior && reliable && isForgiven ? forgive(prior, reliable) : prior;
      };
    return {
      findPrior: forgiving(),
      plan: ({ caller, defaultModel, isBlocked, findBest }) => {
        const waiting = [...unreliable].filter(([model, { relapse }]) => relapse === undefined && !isBlocked(model));
        const due = waiting.filter(([, retry]) => isDue(retry, nowMs)).map(([model]) => model);
        const count = (): void => waiting.forEach(([, retry]) => countRequest(retry, nowMs));
        const kind = due.length > 0 && JSON.stringify([caller, task, defaultModel]);
        if (!kind || Math.abs(nowMs - (this.checkedAtMs.get(kind) ?? Infinity)) < SHORT_WAIT_MS)
          return { model: undefined, commit: count };
        const chosen = findBest(forgiving());
        const demoted = due.filter((model) => model !== chosen);
        const model = demoted.length > 0 ? findBest(forgiving(demoted)) : chosen;
        const retry = demoted.includes(model) ? unreliable.get(model) : undefined;
        const commit = (): void => {
          count();
          if (!retry) return this.checkedAtMs.set(kind, nowMs);
          startProbe(retry, nowMs);
          this.addCaller(retry, caller);
        };
        return { model: retry && model, commit };
      },
      noteChosen: (model, caller) => {
        const retry = unreliable.get(model);
        if (retry?.relapse !== undefined) this.addCaller(retry, caller);
      },
    };
  }

  record(model: string, { task, failure, caller }: Call): void {
    const retry = task === undefined ? undefined : this.retries.get(joinKey(model, task));
    if (!retry || retry.lastProbeMs === -Infinity) return;
    if (caller !== undefined && this.callers.get(`${caller} ${retry.key}`)) retry.unreportedProbes = undefined;
    else if (caller !== undefined && (retry.unreportedProbes ?? 0) <= MAX_UNREPORTED_PROBES) return;
    if (retry.relapse !== undefined) {
      const [prior, normal] = retry.rates;
      retry.relapse = Math.max(0, retry.relapse + Math.log(failure ? prior / normal : (1 - prior) / (1 - normal)));
      if (retry.relapse >= RELAPSE_THRESHOLD) Object.assign(retry, { relapse: undefined, successes: 0 });
    } else if (failure) {
      if (retry.successes > 0) Object.assign(retry, { successes: 0 }, getPause(retry));
    } else {
      Object.assign(retry, { hasAnswered: true, waitMs: SHORT_WAIT_MS });
      retry.requestsToSkip = Math.min(retry.requestsToSkip, MIN_REQUESTS_BETWEEN_PROBES);
      if (++retry.successes >= RELAPSE_RECOVERY_SUCCESSES) Object.assign(retry, { relapse: 0 }, getPause(retry));
    }
  }

  private addCaller(retry: Retry, caller: string | undefined): void {
    if (caller !== undefined) this.callers.set(`${caller} ${retry.key}`, true);
  }
}

const createRetry = (key: string): Retry => ({
  rates: [0, 0],
  key,
  unreportedProbes: 0,
  series: 0,
  successes: 0,
  hasAnswered: false,
  lastProbeMs: -Infinity,
  waitMs: 0,
  requestsToSkip: MIN_REQUESTS_BETWEEN_PROBES,
  relapse: undefined,
});

const isDue = ({ requestsToSkip, lastProbeMs, waitMs }: Retry, nowMs: number): boolean =>
  requestsToSkip <= 0 && Math.max(0, nowMs - lastProbeMs) >= waitMs;

function countRequest(retry: Retry, nowMs: number): void {
  // If the clock was set back, restart the wait instead of waiting for the clock to catch up.
  retry.lastProbeMs = Math.min(retry.lastProbeMs, nowMs);
  retry.requestsToSkip -= 1;
}

function startProbe(retry: Retry, nowMs: number): void {
  if (retry.successes === 0)
    retry.series = Math.min(retry.series + 1, 1 + (retry.hasAnswered ? MAX_DOUBLINGS : MAX_DOUBLINGS_IN_OUTAGE));
  Object.assign(retry, { lastProbeMs: nowMs }, getPause(retry));
  if (retry.unreportedProbes !== undefined) retry.unreportedProbes += 1;
}

function getPause({ series }: Retry): Pick<Retry, 'waitMs' | 'requestsToSkip'> {
  const factor = 2 ** Math.max(0, series - 1);
  return { waitMs: FIRST_PROBE_MS * factor, requestsToSkip: MIN_REQUESTS_BETWEEN_PROBES * factor };
}

/** With few own requests, the fleet's failures may explain the model's rank. */
const getRates = (prior: Prior): Estimates => (prior.own_requests >= MIN_OWN_EVIDENCE ? (prior.own ?? prior) : prior);

function getFailureRate(prior: Prior): number {
  const { alpha, beta } = getRates(prior).success;
  return beta / (alpha + beta);
}

function findMostReliable(priors: readonly (Prior | undefined)[]): Prior | undefined {
  let best: Prior | undefined;
  for (const prior of priors) if (prior && (!best || getFailureRate(prior) < getFailureRate(best))) best = prior;
  return best;
}

/** The result is slightly less reliable than `reliable`, so that the model needs another reason to rank first. */
function forgive(prior: Prior, reliable: Prior): Prior {
  const weaken = ({ alpha, beta }: Beta): Beta => ({ alpha, beta: beta * 1.001 });
  const { success, draw } = getRates(reliable);
  const rates = { success: weaken(success), draw: draw && weaken(draw) };
  return { ...prior, ...rates, own: prior.own && { ...prior.own, ...rates } };
}
