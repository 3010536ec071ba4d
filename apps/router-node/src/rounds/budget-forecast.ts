/**
 * Predicts when the node's own ledger will block a round. The costs and the interval of future rounds come from the
 * coordinator's budget report. That report is unverified, so it affects only the status, the metrics and a hint in the
 * node's polls.
 */
import { type ClusterBudget } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type Condition } from '@secagg/conditions/condition';
import { type Budget, type LedgerState } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { countRemainingRounds } from '@secagg/dp-noise/internal/ledger/allocation';
import { computeBudgetOutlook, getSecondsUntilDay } from '@secagg/dp-noise/internal/ledger/outlook';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import { availableAt, type Balance, ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { certificateProblem } from '@secagg/protocol/internal/core/fleet/fleet-problems';
import { clusterBudget } from '@secagg/protocol/internal/core/round/budget';
import { SecaggError } from '@secagg/schema';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { isTransient } from '../connection/coordinator-contact';
import { type Node } from '../node';
import { TASKS } from '../tasks';
import { budgetEnds } from '../conditions/budget-conditions';
import { bindingBudget, type BudgetSources } from './budget';
import { describeResults, type ResultSources } from './result-schedule';
import { getRouterState } from './router-state';

/** The status warns this long before a blocked round. `SecaggBudgetEndsSoon` has the same threshold. */
const NOTICE_MS = 7 * DAY_MS;
/** The interval is unverified, and an extreme value would yield an invalid date. */
const MAX_INTERVAL_MS = 400 * DAY_MS;
const CHECK_EVERY_MS = 10_000;
const REFRESH_MS = HOUR_MS;
const RETRY_MS = MINUTE_MS;
/** Absorbs the rounding of a budget that `join` has copied from the policy as a decimal number. */
const RELATIVE_TOLERANCE = 1e-9;

/** The coordinator's plan for future rounds, in budget units. */
export interface SpendingPlan {
  readonly chargeUnits: number;
  readonly costUnits: number;
  /** Undefined if rounds have no schedule. */
  readonly everyMs: number | undefined;
  /** `spread` or `decay` if the coordinator keeps every round within the cluster's budget. */
  readonly pacing: string;
  readonly clusterRemainingUnits: number;
  /** True if the node has spent more than the cluster, as it can after a restore. */
  readonly hasExtraCharges: boolean;
  /** True if every round is known to have the same charge. */
  readonly hasFixedCharge?: boolean;
}

export interface BudgetFacts {
  readonly ledger: LedgerState;
  readonly budget: Budget;
  /** The policy's budget, which is at least as generous as the node's. */
  readonly signedBudget: Budget;
  readonly nextRoundAtMs: number | undefined;
  readonly nowMs: number;
}

export interface BudgetEnd {
  /** The first UTC day with a blocked round, as YYYY-MM-DD. */
  readonly date: string;
  /** Present if the next round is blocked. It is the time at which that round would fit, or null if it never would. */
  readonly blockedUntilMs?: number | null;
}

const isSmaller = ({ budget, signedBudget }: BudgetFacts): boolean =>
  budget.units < signedBudget.units * (1 - RELATIVE_TOLERANCE);

const getWindowDays = ({ window }: Budget): number => (window === 'lifetime' ? Infinity : window.days);

const isLonger = ({ budget, signedBudget }: BudgetFacts): boolean =>
  getWindowDays(budget) > getWindowDays(signedBudget);

/** The coordinator paces rounds for the cluster's budget, which does not help a node with less. */
function isPaced({ pacing, hasExtraCharges }: SpendingPlan, facts: BudgetFacts): boolean {
  const hasLess = isSmaller(facts) || isLonger(facts) || hasExtraCharges || facts.signedBudget.protects === 'event';
  return pacing !== 'none' && !hasLess;
}

/** Returns when the next round is expected. If the budget cannot pay for it then, also returns when it can. */
function predictNextRound(plan: SpendingPlan, facts: BudgetFacts): { atMs: number; blockedUntilMs?: number | null } {
  const { ledger, budget, nowMs } = facts;
  const { chargeUnits, costUnits, everyMs } = plan;
  const { openUnits } = ledgerBalance(ledger, budget, nowMs);
  const dueAtMs = facts.nextRoundAtMs ?? nowMs;
  // Until the node polls for the schedule again, the due round is the one that it has just been charged for.
  const isCharged = openUnits > 0 && dueAtMs <= nowMs;
  const atMs = Math.max(nowMs, isCharged ? dueAtMs + Math.min(everyMs ?? 0, MAX_INTERVAL_MS) : dueAtMs);
  if (isPaced(plan, facts)) return { atMs };
  if (budget.protects === 'event') return chargeUnits > budget.units ? { atMs, blockedUntilMs: null } : { atMs };
  // A round in progress is charged at its worst case, and the difference returns before the next round.
  const refundUnits = openUnits * (1 - costUnits / chargeUnits);
  const fitsAtMs = availableAt(ledger, budget, chargeUnits - refundUnits, nowMs);
  return fitsAtMs === null || fitsAtMs > atMs ? { atMs, blockedUntilMs: fitsAtMs } : { atMs };
}

/** Returns undefined if the budget is not expected to block any round. */
export function predictBudgetEnd(plan: SpendingPlan, facts: BudgetFacts): BudgetEnd | undefined {
  const { ledger, budget, signedBudget, nowMs } = facts;
  const { chargeUnits, costUnits, everyMs, pacing } = plan;
  const { atMs: nextAtMs, blockedUntilMs } = predictNextRound(plan, facts);
  if (blockedUntilMs !== undefined) return { date: new Date(nextAtMs).toISOString().slice(0, 10), blockedUntilMs };
  if (budget.protects === 'event' || isPaced(plan, facts)) return undefined;

  const isDecaying = pacing === 'decay' && signedBudget.protects !== 'event';
  const decaysWithUnits = isDecaying ? plan.clusterRemainingUnits : undefined;
  const schedule =
    everyMs === undefined ? undefined : { everyMs, costUnits, nextAtMs, spreadBudget: false, decaysWithUnits };
  const date = computeBudgetOutlook(ledger, budget, chargeUnits, nowMs, undefined, schedule)?.runs_out;
  return date ? { date } : undefined;
}

/** Returns a problem if the next round is blocked, and a note if another one will be within seven days. */
export function checkBudgetEnd(plan: SpendingPlan, facts: BudgetFacts): Condition[] {
  const end = predictBudgetEnd(plan, facts);
  if (!end) return [];
  const isSoon = end.blockedUntilMs !== undefined || getSecondsUntilDay(end.date, facts.nowMs) * 1000 <= NOTICE_MS;
  if (!isSoon) return [];
  const { signedBudget } = facts;
  return [
    budgetEnds({
      ...end,
      signedRho: isSmaller(facts) ? unitsToRho(signedBudget.units) : undefined,
      signedDays: isLonger(facts) ? getWindowDays(signedBudget) : undefined,
      hasOtherMode: signedBudget.protects === 'event',
    }),
  ];
}

type ForecastSources = BudgetSources & ResultSources & Pick<Node, 'client' | 'contact' | 'tasks'>;

export class BudgetForecast {
  /** Whether the budget blocks the next round. Polls reveal this, so it must not depend on the node's data. */
  isExhausted = false;
  private plan: SpendingPlan | undefined;
  private heldUntilMs = 0;

  constructor(private readonly router: ForecastSources) {}

  /** Polls the report hourly, and after a change of the policy. Neither time depends on the node's data. */
  async poll(signal: AbortSignal): Promise<void> {
    const { client, config, contact, context, store, tasks, now } = this.router;
    let last: { atMs: number; waitMs: number; policyVersion: number } | undefined;
    while (!signal.aborted) {
      const view = store.journal.hasBegun ? getRouterState(store).view : undefined;
      const isMember = view && certificateProblem(view, context.identity, 'router', now()) === undefined;
      const isDue = !last || last.policyVersion !== view?.policy.version || Math.abs(now() - last.atMs) >= last.waitMs;
      if (isMember && isDue) {
        last = { atMs: now(), waitMs: REFRESH_MS, policyVersion: view.policy.version };
        try {
          this.plan = this.readPlan(
            await contact.breaker.send(() => client.budget(config.cluster, { signal, attempts: 1 })),
          );
          tasks.recordSuccess(TASKS.budgetForecast);
        } catch (error) {
          if (signal.aborted) return;
          if (!(error instanceof SecaggError)) throw error;
          last.waitMs = RETRY_MS;
          if (isTransient(error)) tasks.recordFailure(TASKS.budgetForecast, error);
          else tasks.recordSuccess(TASKS.budgetForecast);
        }
      }
      if (isMember) await tasks.attempt(TASKS.budgetForecast, () => this.updateExhaustion(), { subject: 'next round' });
      await pause(CHECK_EVERY_MS, signal).catch(() => undefined);
    }
  }

  /**
   * Call this when the node enters a round. The ledger is charged as soon as the contribution is prepared, and that time
   * depends on the amount of data. {@link isExhausted} therefore stays false until the round's deadline.
   */
  holdUntil(deadlineMs: number): void {
    this.isExhausted = false;
    this.heldUntilMs = Math.max(this.heldUntilMs, deadlineMs);
  }

  updateExhaustion(): void {
    if (this.router.now() > this.heldUntilMs) this.isExhausted = this.blocksNextRound();
  }

  /** Without a plan, the next round's charge is unknown, so only an empty budget counts. */
  blocksNextRound(): boolean {
    const { plan, router } = this;
    const facts = this.readFacts();
    if (plan && facts) return predictNextRound(plan, facts).blockedUntilMs !== undefined;
    return ledgerBalance(getRouterState(router.store).ledger, bindingBudget(router), router.now()).remainingUnits <= 0;
  }

  listConditions(): Condition[] {
    const facts = this.readFacts();
    return this.plan && facts ? checkBudgetEnd(this.plan, facts) : [];
  }

  /** Returns the time until the first day with a blocked round, or undefined if none is expected. */
  getSecondsLeft(): number | undefined {
    const facts = this.readFacts();
    const end = this.plan && facts && predictBudgetEnd(this.plan, facts);
    return end && getSecondsUntilDay(end.date, this.router.now());
  }

  /** Returns how many of the planned rounds the node's own balance covers, or null if that is unlimited or unknown. */
  countRemainingRounds(balance: Balance): number | null {
    return this.plan?.hasFixedCharge ? countRemainingRounds(balance, this.plan.chargeUnits) : null;
  }

  private readPlan(report: ClusterBudget | undefined): SpendingPlan | undefined {
    // A malicious coordinator must not be able to make the status fail, so the amounts are limited instead of validated.
    const toUnits = (rho: number): number => Math.min(Math.max(1, rho / unitsToRho(1)), Number.MAX_SAFE_INTEGER);
    if (!report?.forecast) return undefined;
    const { charge_rho, cost_rho, every_ms, pacing } = report.forecast;
    const { router } = this;
    const { spentUnits, openUnits } = ledgerBalance(
      getRouterState(router.store).ledger,
      bindingBudget(router),
      router.now(),
    );
    return {
      chargeUnits: toUnits(charge_rho),
      costUnits: toUnits(Math.min(cost_rho, charge_rho)),
      everyMs: every_ms ?? undefined,
      pacing,
      clusterRemainingUnits: toUnits(report.rho.remaining),
      hasExtraCharges: spentUnits - openUnits > toUnits(report.rho.spent) * (1 + RELATIVE_TOLERANCE),
      hasFixedCharge: typeof report.remaining_rounds === 'number',
    };
  }

  private readFacts(): BudgetFacts | undefined {
    const { router } = this;
    if (!this.plan) return undefined;
    const { ledger, view } = getRouterState(router.store);
    const policy = view.policy.clusters.find(({ cluster }) => cluster === router.config.cluster);
    if (!policy) return undefined;
    const nextAt = describeResults(router)?.next_at;
    return {
      ledger,
      budget: bindingBudget(router),
      signedBudget: clusterBudget(policy),
      nextRoundAtMs: nextAt ? Date.parse(nextAt) : undefined,
      nowMs: router.now(),
    };
  }
}
