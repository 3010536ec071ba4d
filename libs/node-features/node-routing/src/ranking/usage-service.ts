/** Tracks what routing has cost and whether scores are arriving, and saves the totals regularly. */
import {
  type Draw,
  type RouteAnswer,
  type StoredUsage,
  UsageLedger,
  type UsagePeriod,
  type UsageReport,
} from '@secagg/routing';
import { type Bill } from '@secagg/routing/internal/cost/bills';
import { type SpendingCeiling } from '@secagg/routing/internal/cost/ceiling';
import { type ComparedScore, type Comparison } from '@secagg/routing/internal/report/gain-totals';
import { findStoredDebt } from '@secagg/routing/internal/report/usage-ledger';
import { type ScoreStatus } from '@secagg/routing/internal/report/usage-schemas';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type RoutingJobs } from '../host';
import { TASKS } from '../tasks';
import { saveRegularly } from './regular-saving';

/** The maximum number of models with a request counter of their own. */
const MAX_COUNTED_MODELS = 1000;

const SCORE_ADVICE =
  'Set ROUTER_NODE_JUDGE to a model in the LiteLLM proxy, or send scores to POST /v1/scores. ' +
  'Until then, this node cannot measure the quality of its own answers.';

export class UsageService {
  /** Counters since the node started, for metrics. Models beyond the limit share the empty name. */
  readonly counters = { requests: new Map<string, number>(), scoresRequested: 0, scoresReceived: 0 };
  private readonly ledger: UsageLedger;
  private isRestored = false;

  constructor(
    private readonly store: Pick<RoutingJobs, 'loadUsage' | 'saveUsage'>,
    private readonly now: () => number,
    private readonly tasks: BackgroundTasks,
    private readonly ceiling?: SpendingCeiling,
  ) {
    this.ledger = new UsageLedger(ceiling?.ratio);
  }

  addDecision(
    answer: RouteAnswer,
    defaultModel: string | undefined,
    defaultUsd?: number | null,
    isCompared?: boolean,
  ): void {
    this.ledger.addDecision(answer, defaultModel, this.now(), defaultUsd, isCompared);
    this.recordDebt();
    const { requests } = this.counters;
    const model = requests.has(answer.best) || requests.size < MAX_COUNTED_MODELS ? answer.best : '';
    requests.set(model, (requests.get(model) ?? 0) + 1);
    if (answer.score_requested === true) this.counters.scoresRequested += 1;
  }

  addBill(bill: Bill): void {
    this.ledger.addBill(bill, this.now());
    this.ceiling?.settle(bill, this.now());
    this.recordDebt();
  }

  addComparable(draw: Draw | undefined): Comparison | undefined {
    return this.ledger.addComparable(draw, this.now());
  }

  addComparedScores(scores: readonly ComparedScore[]): void {
    for (const score of scores) this.ledger.addComparedScore(score, this.now());
  }

  addScores(count: number): void {
    this.ledger.addScores(count, this.now());
    if (count > 0) this.recordDebt();
    this.counters.scoresReceived += count;
  }

  report(period: UsagePeriod, isPreview = false): UsageReport {
    return this.ledger.report(period, this.now(), isPreview);
  }

  getScoreStatus(): ScoreStatus {
    const { requests, scores } = this.report('day');
    const arriving = scores.received > 0;
    return { arriving, routed_requests: requests, ...scores, advice: arriving ? null : SCORE_ADVICE };
  }

  /** Loads the stored totals, and then saves them regularly and once more when the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    return saveRegularly(TASKS.usage, this.tasks, signal, async () => {
      // Saving before restoring would overwrite the stored totals of the current hour.
      if (!this.isRestored) this.restore(await this.store.loadUsage());
      await this.ledger.save((hours) => this.store.saveUsage(hours));
    });
  }

  private recordDebt(): void {
    if (this.ceiling) this.ledger.setDebt(Math.max(0, -this.ceiling.credit), this.now());
  }

  private restore(stored: readonly StoredUsage[]): void {
    this.ledger.restore(stored);
    const debt = findStoredDebt(stored);
    if (debt) this.ceiling?.restoreDebt(debt.usd, debt.atMs);
    this.isRestored = true;
  }
}
