/**
 * Accepts vectors and returns the results of vector rounds (docs/features/vectors.md). No method contacts the
 * coordinator or affects whether the node joins a round, so other parties cannot detect whether or when a vector was
 * submitted.
 */
import {
  type ClusterBudget,
  type VectorAggregate,
  type VectorOptions,
  type VectorResult,
  type VectorSubmission,
} from '@secagg/client';
import { createVectorResult } from '@secagg/client/internal/router-node/vectors';
import { Changes } from '@secagg/http/changes';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { SecaggError, type VectorShape } from '@secagg/schema';
import { getVectorShape, measureVector, parseVector, type VectorLayout } from '@secagg/schema/internal/layout/vector';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observation-store';
import { type RouterStore } from '../store/router/router-store';
import { formatCondition } from '../conditions/reader';
import { budgetExhausted, type InsufficientBudget } from '../conditions/round-conditions';
import { checkAfter, checkExampleBound } from './vector-options';

/** How long a submission waits for the first responses from the coordinator after the node has started. */
const START_WAIT_MS = 5000;
/** How often a node polls the plan of a vector cluster. */
export const SHAPE_EVERY_MS = 5000;
/** How often a waiting call checks the conditions that do not notify it. */
const RECHECK_MS = 250;
/** Round numbers jump after a coordinator is restored, so only this many rounds of a gap are looked up. */
const MAX_GAP_LOOKUPS = 100;

/** The progress of the cluster's rounds, as last seen by this node. */
export interface RoundProgress {
  /** The latest round that the coordinator has reported, or undefined before its first response. */
  readonly reportedRound: number | undefined;
  /** Whether the node is still fetching the results that it missed while it was out of contact. */
  readonly isCatchingUp: boolean;
  /** The keys of rounds that the coordinator reports as finished without an outcome. */
  readonly undecided: ReadonlySet<string>;
}

const NO_PROGRESS: RoundProgress = { reportedRound: undefined, isCatchingUp: true, undecided: new Set() };

export class VectorService {
  private readonly changes = new Changes();
  private readonly closing = new AbortController();
  /** Undefined until the cluster's plan is known, and null if the cluster does not sum vectors. */
  private shape: VectorShape | null | undefined;
  private announcedRound = 0;
  /** When the node requested the latest plan that it has received, on the monotonic clock. */
  private planRequestedAtMs = -Infinity;
  /** The coordinator's latest budget report, unless a round has started since. */
  budgetReport: ClusterBudget | undefined;
  private getProgress = (): RoundProgress => NO_PROGRESS;

  constructor(
    private readonly config: Pick<Node['config'], 'cluster' | 'privacyUnit'>,
    private readonly store: Pick<RouterStore, 'journal' | 'decided' | 'vectorResults'>,
    private readonly observations: Pick<ObservationStore, 'putVector'>,
    private readonly checkBudget: (report: ClusterBudget | undefined) => InsufficientBudget | undefined,
  ) {}

  /** Undefined until the cluster's plan is known. */
  get isVectorCluster(): boolean | undefined {
    return this.shape === undefined ? undefined : this.shape !== null;
  }

  /** Sets the source of the rounds' progress. The participant is that source, and is created after this service. */
  followRounds(getProgress: () => RoundProgress): void {
    this.getProgress = getProgress;
  }

  /** Records the layout of the cluster's plan or, with `round`, of a verified announcement. */
  learn(layout: VectorLayout | undefined, round = 0): void {
    this.shape = layout ? getVectorShape(layout) : null;
    if (round > this.announcedRound) this.budgetReport = undefined;
    this.announcedRound = Math.max(this.announcedRound, round);
    this.changes.notify();
  }

  /** Records the response to a poll of the plan that started at `requestedAtMs`, a value of `performance.now()`. */
  learnPlan(layout: VectorLayout | undefined, requestedAtMs: number): void {
    this.planRequestedAtMs = requestedAtMs;
    this.learn(layout);
  }

  findExhaustedBudget(): InsufficientBudget | undefined {
    return this.checkBudget(this.budgetReport);
  }

  /** Wakes the waiting calls. Call this after a result has been stored. */
  notify(): void {
    this.changes.notify();
  }

  /** Makes every waiting call fail with `unavailable`. */
  close(): void {
    this.closing.abort(new SecaggError('unavailable', 'the node is shutting down'));
  }

  /**
   * Validates a vector and stores it durably for the next round.
   * @throws SecaggError `invalid` for a bad vector or option, `policy` if the node or its cluster does not accept
   * vectors, `budget_exhausted` if no round can use the vector for at least an hour, or `unavailable` if the node has
   * not reached the coordinator since it started
   */
  async submit(values: unknown, options: VectorOptions = {}): Promise<VectorSubmission> {
    // Copy the vector before the first wait, because the caller may reuse its array.
    const vector = parseVector(values);
    checkAfter(options.after);
    const shape = await this.waitForMatchingShape(vector.length, options);
    const { length, l2Bound, maxExamples = 1 } = shape;
    const { exampleBound } = options;
    checkExampleBound(exampleBound, shape, this.config.privacyUnit);
    if (vector.length !== length) parseVector(vector, length);
    const latest = this.getLatestRound();
    const { after = latest } = options;
    if (after > latest) {
      const problem = `invalid after: the latest round that this node knows is ${latest}, got ${after}`;
      throw new SecaggError('invalid', problem, { path: 'after' });
    }
    const isLate = this.store.vectorResults.latestRound(this.config.cluster) > after;
    const exhausted = isLate ? undefined : this.findExhaustedBudget();
    if (exhausted) throw toBudgetError(exhausted);
    const status = isLate ? 'too_late' : await this.observations.putVector({ after, values: vector, exampleBound });
    return { status, after, l2_bound: l2Bound, ...measureVector(vector, maxExamples * l2Bound) };
  }

  /**
   * Returns the first result above round `after`, or the latest result if `after` is omitted.
   * @returns undefined if there is no such result within `waitMs`
   * @throws SecaggError `policy` if the sum of that round is implausible, or `budget_exhausted` instead of waiting if
   * the cluster cannot start another round for at least an hour
   */
  async result({ after, signal, waitMs = 0 }: VectorOptions & { waitMs?: number } = {}): Promise<
    VectorResult | undefined
  > {
    checkAfter(after);
    if (typeof waitMs !== 'number' || !(waitMs >= 0)) {
      const problem = `invalid waitMs: expected a number of at least 0, got ${String(waitMs)}`;
      throw new SecaggError('invalid', problem, { path: 'waitMs' });
    }
    const find = (): number | undefined => {
      const found = this.findRound(after);
      const exhausted = found === undefined && waitMs > 0 && this.isUpToDate() && this.findExhaustedBudget();
      if (exhausted && exhausted.isClusterWide) throw toBudgetError(exhausted);
      return found;
    };
    const round = await this.waitFor(find, waitMs, signal);
    if (round === undefined) return undefined;
    const { description, sum } = this.read(round);
    return createVectorResult({ ...description, skipped_rounds: this.countSkipped(after ?? round - 1, round) }, sum);
  }

  /** Submits a vector and waits for the result of its round. */
  async aggregate(values: unknown, options: VectorOptions = {}): Promise<VectorAggregate> {
    const submission = await this.submit(values, options);
    const result = await this.result({ ...options, after: submission.after, waitMs: Infinity });
    return { ...(result as VectorResult), submission };
  }

  /** @throws SecaggError `not_found` if the round has no stored result, or `policy` if its sum is implausible */
  read(round: number) {
    const stored = this.store.vectorResults.get(this.config.cluster, round);
    if (!stored) throw new SecaggError('not_found', `this node has no vector result for round ${round}`, { round });
    if (stored.usable) return stored.usable;
    const problem = `the sum of round ${round} is impossible for honest nodes, so it is withheld`;
    throw new SecaggError('policy', `${problem}; continue with after=${round}`, { round });
  }

  /**
   * While the node is fetching missed results, returns the latest round before `round` that may have a result.
   * Otherwise returns 0.
   */
  findMissedRound(round: number): number {
    if (!this.getProgress().isCatchingUp) return 0;
    let missed = round - 1;
    while (missed > 0 && this.isAborted(missed)) missed--;
    return missed;
  }

  /**
   * If a vector does not fit the known plan, waits for the next regular poll, because the operator may have just
   * changed the plan. Polling immediately would reveal the submission to the coordinator.
   */
  private async waitForMatchingShape(
    length: number,
    { exampleBound = 0, signal }: VectorOptions,
  ): Promise<VectorShape> {
    const submittedAtMs = performance.now();
    const known = await this.waitForShape(signal);
    const fits = (shape: VectorShape | null | undefined): boolean =>
      shape?.length === length && exampleBound <= shape.l2Bound;
    if (fits(known)) return known;
    const isDecided = () => fits(this.shape) || this.planRequestedAtMs > submittedAtMs || undefined;
    await this.waitFor(isDecided, 2 * SHAPE_EVERY_MS, signal);
    return this.waitForShape(signal);
  }

  private async waitForShape(signal: AbortSignal | undefined): Promise<VectorShape> {
    if (this.config.privacyUnit === 'request')
      throw new SecaggError(
        'policy',
        "vectors require the privacy unit router or example; set SECAGG_PRIVACY_UNIT to your cluster's unit",
      );
    const getShape = () => (this.getProgress().reportedRound === undefined ? undefined : this.shape);
    const shape = await this.waitFor(getShape, START_WAIT_MS, signal);
    if (shape === undefined)
      throw new SecaggError(
        'unavailable',
        "the node has not yet received its cluster's plan from the coordinator; retry later",
      );
    if (shape === null)
      throw new SecaggError(
        'policy',
        "this node's cluster does not sum vectors; declare one with `secagg cluster set-vector`, and retry after 30 s",
      );
    return shape;
  }

  /** Returns true if no round that has started can still give this node a result. */
  private isUpToDate(): boolean {
    const latest = this.getLatestRound();
    const { cluster } = this.config;
    const { isCatchingUp, undecided } = this.getProgress();
    const hasResult = this.store.vectorResults.latestRound(cluster) === latest;
    return !isCatchingUp && (hasResult || this.isAborted(latest) || undecided.has(roundKey(cluster, latest)));
  }

  private getLatestRound(): number {
    const { journal, vectorResults } = this.store;
    const { cluster } = this.config;
    const answered = journal.hasBegun ? (journal.state.highestRound.get(cluster) ?? 0) : 0;
    const { reportedRound = 0 } = this.getProgress();
    return Math.max(this.announcedRound, answered, reportedRound, vectorResults.latestRound(cluster));
  }

  /** Holds a result back while an earlier round may still produce one, so that callers receive results in order. */
  private findRound(after: number | undefined): number | undefined {
    const { journal, vectorResults } = this.store;
    const { cluster } = this.config;
    if (after === undefined) return vectorResults.latestRound(cluster) || undefined;
    const next = vectorResults.nextRound(cluster, after);
    if (next === undefined || this.countSkipped(after, next) === 0) return next;
    const { isCatchingUp, undecided } = this.getProgress();
    const isUnsettled = [...journal.state.participations].some(
      ([key, { round, outcome }]) =>
        key === roundKey(cluster, round) && round > after && round < next && !outcome && !undecided.has(key),
    );
    return isCatchingUp || isUnsettled ? undefined : next;
  }

  /** Counts the rounds strictly between two numbers that are not known to be aborted. */
  private countSkipped(after: number, round: number): number {
    let aborted = 0;
    for (let other = Math.max(after + 1, round - MAX_GAP_LOOKUPS); other < round; other++)
      if (this.isAborted(other)) aborted++;
    return round - after - 1 - aborted;
  }

  private isAborted(round: number): boolean {
    const body = this.store.decided.decisionBody(roundKey(this.config.cluster, round));
    return body !== undefined && voteBodyMessage.decode(body).kind === 'abort';
  }

  private async waitFor<T>(find: () => T | undefined, waitMs: number, signal?: AbortSignal): Promise<T | undefined> {
    const stopped = signal ? AbortSignal.any([signal, this.closing.signal]) : this.closing.signal;
    for (const untilMs = performance.now() + waitMs; ;) {
      stopped.throwIfAborted();
      const found = find();
      const leftMs = untilMs - performance.now();
      if (found !== undefined || leftMs <= 0) return found;
      await this.changes.next(Math.min(leftMs, RECHECK_MS), stopped);
    }
  }
}

const toBudgetError = (budget: InsufficientBudget): SecaggError =>
  new SecaggError('budget_exhausted', formatCondition(budgetExhausted(budget)), {
    availableAtMs: budget.availableAtMs,
  });
