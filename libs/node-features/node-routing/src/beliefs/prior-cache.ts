/**
 * Caches the priors that the node serves, and recomputes them after a round, after local requests, and as they age. The
 * observation store's thread computes them and returns them in small batches, because the main thread polls and sends,
 * and its timing must not reveal this work.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { Changes } from '@secagg/http/changes';
import { type Prior, type PriorIndex, type PriorOptions, type PriorsPack } from '@secagg/priors';
import { type FleetAgreement } from '@secagg/priors/internal/fleet-weight';
import { preferOwnEstimates } from '@secagg/priors/internal/own-estimates';
import { expiryOf, type PriorProblem, type RoundSource } from '@secagg/priors/internal/pack';
import { type TaskChoice } from '@secagg/priors/internal/rank';
import { SecaggError } from '@secagg/schema';
import { type OwnValues } from '@secagg/schema/internal/own-values';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type RoutingJobs } from '../host';
import { type RoutingSettings } from '../settings';
import { TASKS } from '../tasks';
import { CallerPriors, type PriorSets } from './caller-priors';
import { type OwnCounts, type PriorsPart } from './prior-calculator';

/** The minimum interval between recomputations. Local requests arrive continuously. */
const SETTLE_MS = 2_000;
/** The maximum interval between recomputations, because evidence loses weight over time. */
const AGE_MS = 5 * MINUTE_MS;
const RETRY_MS = 5_000;
const MAX_PROVISIONAL_PRIORS = 10_000;

interface CurrentPriors extends PriorSets {
  readonly published: ServedPriors;
  readonly private: ServedPriors;
  readonly index: PriorIndex;
  readonly choices: readonly TaskChoice[];
  readonly agreement: FleetAgreement | undefined;
  readonly ownValues: OwnValues;
}

type Settings = Pick<RoutingSettings, 'cluster' | 'priorExploration' | 'fleetAdvice'>;
type End = NonNullable<PriorsPart['end']>;
type Store = Pick<RoutingJobs, 'priors' | 'provisionalPriors'>;

export class PriorCache {
  current: CurrentPriors | undefined;
  private version = 0;
  readonly changes = new Changes();
  readonly callers: CallerPriors;
  private wake: (() => void) | undefined;
  private isDue = true;
  /** Priors that were computed on demand, until the first complete set is ready. */
  private readonly provisional = new Map<string, Prior>();

  /** @param fleet returns undefined until the fleet documents are known */
  constructor(
    private readonly options: PriorOptions,
    private readonly store: Store,
    private readonly fleet: () => string | undefined,
    private readonly now: () => number,
    private readonly tasks: BackgroundTasks,
    private readonly config: Settings,
  ) {
    this.callers = new CallerPriors(now, () => this.changed());
  }

  /** @throws SecaggError `unavailable` until the priors have been computed for the first time */
  get ready(): CurrentPriors {
    if (!this.current)
      throw new SecaggError('unavailable', 'the priors are still being computed; retry in 1 s', { retryAfterS: 1 });
    return this.current;
  }

  /**
   * Returns an index that covers these keys. At startup, computing every prior of a large catalogue takes seconds.
   * Until that finishes, the requested priors are computed on demand, so that ranking is available immediately.
   */
  async findPriors(keys: readonly string[]): Promise<PriorIndex> {
    if (this.current) return this.current.index;
    if (this.provisional.size > MAX_PROVISIONAL_PRIORS) this.provisional.clear();
    const index = new Map<string, Prior>();
    for (const key of keys) if (this.provisional.has(key)) index.set(key, this.provisional.get(key) as Prior);
    const missing = keys.filter((key) => !index.has(key));
    if (missing.length === 0) return index;
    const { options, config } = this;
    const request = { keys: missing, nowMs: this.now(), options, exploration: config.priorExploration };
    const priors = await this.store.provisionalPriors(request);
    addToIndex(this.provisional, priors);
    return addToIndex(index, priors);
  }

  changed(): void {
    this.isDue = true;
    this.wake?.();
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.isDue = false;
      const startedMs = performance.now();
      if (await this.tasks.attempt(TASKS.priors, () => this.refresh(), { signal })) {
        // Wait longer after a slow refresh, so that a large catalogue does not monopolise the store's thread.
        await this.untilDue(Math.max(SETTLE_MS, 10 * (performance.now() - startedMs)), signal);
      } else {
        await pause(RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  private async untilDue(minMs: number, signal: AbortSignal): Promise<void> {
    await pause(minMs, signal).catch(() => undefined);
    if (this.isDue || signal.aborted) return;
    const stop = new AbortController();
    this.wake = () => stop.abort();
    await pause(AGE_MS, AbortSignal.any([signal, stop.signal])).catch(() => undefined);
    this.wake = undefined;
  }

  private async refresh(): Promise<void> {
    const nowMs = this.now();
    const published = new PriorCollector();
    const own = new PriorCollector();
    const index = new Map<string, Prior>();
    const bounded = new Map<string, Prior>();
    const views = new Map<string, Map<string, Prior>>();
    const { options, config } = this;
    let part = await this.store.priors({
      nowMs,
      options,
      exploration: config.priorExploration,
      hasViews: this.callers.needsViews,
    });
    for (;;) {
      published.add(part.published);
      own.add(part.private.map(preferOwnEstimates));
      addToIndex(index, part.private);
      addToIndex(bounded, part.bounded ?? []);
      if (part.view) {
        const view = views.get(part.view.caller) ?? new Map<string, Prior>();
        views.set(part.view.caller, addToIndex(view, part.view.priors));
      }
      if (part.end) break;
      await turn();
      part = await this.store.priors();
    }
    this.version += 1;
    const serve = (kind: PriorsPack['kind'], collected: PriorCollector, end: End): ServedPriors =>
      collected.served(this.buildMetadata(kind, end, nowMs), `"${kind}-${nowMs.toString(36)}-${this.version}"`);
    this.current = {
      published: serve('published', published, part.end),
      private: serve('private', own, part.end),
      index,
      bounded,
      views,
      reporters: new Set(part.end.reporters),
      choices: part.end.choices,
      agreement: part.end.agreement,
      ownValues: part.end.ownValues,
    };
    this.provisional.clear();
    this.changes.notify();
  }

  private buildMetadata(
    kind: PriorsPack['kind'],
    { own, rounds, totals, modelVersion }: End,
    nowMs: number,
  ): Omit<PriorsPack, 'priors'> {
    const ageLimitMs = this.options.age_limit_hours * HOUR_MS;
    const isPrivate = kind === 'private';
    const times = (isPrivate ? [...rounds, ...totals] : rounds).flatMap(({ of_use, time }) =>
      of_use ? [Date.parse(time)] : [],
    );
    const newestMs = isPrivate && own.requests > 0 ? nowMs : times.length === 0 ? undefined : Math.max(...times);
    return {
      schema_version: 1,
      model_version: modelVersion,
      kind,
      fleet: this.fleet() ?? null,
      cluster: this.config.cluster,
      made_at: new Date(nowMs).toISOString(),
      expires_at: newestMs === undefined ? null : expiryOf(newestMs, this.options),
      options: this.options,
      problems: listProblems(isPrivate ? own : undefined, rounds, nowMs - ageLimitMs),
      rounds: [...rounds],
      ...(isPrivate && totals.length > 0 ? { totals: [...totals] } : {}),
      ...(isPrivate && { fleet_advice: this.config.fleetAdvice }),
    };
  }
}

function addToIndex(index: Map<string, Prior>, priors: readonly Prior[]): Map<string, Prior> {
  for (const prior of priors) index.set(joinKey(prior.model, prior.task), prior);
  return index;
}

/** @param own undefined for published priors, which must reveal nothing about this node */
function listProblems(own: OwnCounts | undefined, rounds: readonly RoundSource[], limitMs: number): PriorProblem[] {
  const latest = rounds.at(0);
  const usable = rounds.find((round) => round.of_use);
  const problems: PriorProblem[] = [];
  const add = (code: PriorProblem['code'], detail: string): number => problems.push({ code, detail });
  if (!latest) add('no_round', 'no round of the cluster has been verified yet');
  else if (!usable)
    add('no_usable_round', 'every key was withheld in every round so far, so the rounds provide little evidence');
  else if (!latest.of_use)
    add(
      'latest_round_empty',
      `every key in round ${latest.round} is withheld; round ${usable.round} is the latest usable round`,
    );
  if (usable && Date.parse(usable.time) < limitMs)
    add('rounds_too_old', `the latest usable round (${usable.round}) is past the age limit, so its weight is low`);
  if (!own) return problems;
  if (own.requests === 0) add('no_own_requests', 'the gateway has not reported any requests recently');
  if (own.unlisted > 0 && latest)
    add(
      'own_names_unlisted',
      own.unlisted === own.requests
        ? 'the catalogue has none of the names that the gateway reports; see GET /v1/names'
        : 'the catalogue lacks some of the names that the gateway reports; see GET /v1/names',
    );
  return problems;
}

export interface ServedPriors {
  readonly pack: PriorsPack;
  readonly etag: string;
  json(): string;
}

/** Collects priors and serialises each batch on arrival, so that a large catalogue never blocks the event loop. */
export class PriorCollector {
  readonly priors: Prior[] = [];
  private readonly pieces: string[] = [];

  add(priors: readonly Prior[]): void {
    this.priors.push(...priors);
    if (priors.length > 0) this.pieces.push(JSON.stringify(priors).slice(1, -1));
  }

  served(metadata: Omit<PriorsPack, 'priors'>, etag: string): ServedPriors {
    const head = JSON.stringify({ ...metadata, priors: [] }).slice(0, -2);
    return { pack: { ...metadata, priors: this.priors }, etag, json: () => `${head}${this.pieces.join()}]}` };
  }
}
