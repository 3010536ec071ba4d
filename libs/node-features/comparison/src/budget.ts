/** Limits what a node's tests may cost: a share of the bill, with an advance, and a cap in dollars. */
import { DAY_MS } from '@secagg/schema/internal/time-units';

/** The budget of this many days is available from the first day. */
export const ADVANCE_DAYS = 28;
/** The part of the budget that is reserved for monitoring recommended models. By default, it is 1.5% of the bill. */
export const MONITORING_PART = 0.3;

export interface BudgetLimits {
  readonly budgetShare: number;
  /** The cap on all tests since the first one. */
  readonly maxUsd: number;
}

export const DEFAULT_LIMITS: BudgetLimits = { budgetShare: 0.05, maxUsd: 100 };

/** A test either searches for a better model, or monitors a model that is already recommended or in use. */
export type Purpose = 'search' | 'monitor';

export interface SpendingLedger {
  /** When the node received its first call, and the range of the times at which the calls were made. */
  period?: { readonly startMs: number; earliestMs: number; latestMs: number };
  loggedUsd: number;
  /** The cost of the logged calls if no traffic had moved to a recommended model. */
  baselineUsd: number;
  peakDailyUsd: number;
  spentUsd: number;
  /** The highest cost of the calls in progress. */
  reservedUsd: number;
  /** The cap at the time of a restore from a backup. The node may have spent all of it before it lost its ledger. */
  assumedUsd?: number;
}

export const createLedger = (): SpendingLedger => ({
  loggedUsd: 0,
  baselineUsd: 0,
  peakDailyUsd: 0,
  spentUsd: 0,
  reservedUsd: 0,
});

export class TestBudget {
  constructor(
    readonly ledger: SpendingLedger,
    readonly limits: BudgetLimits,
    private readonly now: () => number,
  ) {}

  /** The elapsed days, at least one. A week of logs counts as a week even if it is imported in a minute. */
  get days(): number {
    const { period } = this.ledger;
    if (!period) return 1;
    const coveredDays = Math.min(ADVANCE_DAYS, (period.latestMs - period.earliestMs) / DAY_MS);
    return Math.max(1, coveredDays, (this.now() - period.startMs) / DAY_MS);
  }

  /** Following a recommendation preserves the daily bill, but never raises it above a bill that was really logged. */
  get dailyBillUsd(): number {
    const { loggedUsd, baselineUsd, peakDailyUsd } = this.ledger;
    return Math.max(loggedUsd / this.days, Math.min(baselineUsd / this.days, peakDailyUsd));
  }

  /** The part of the cap that is available to the tests in this ledger. */
  get capUsd(): number {
    return Math.max(0, this.limits.maxUsd - (this.ledger.assumedUsd ?? 0));
  }

  /** The budget of the first 28 days at the current daily bill. */
  get advanceUsd(): number {
    return Math.min(this.capUsd, ADVANCE_DAYS * this.limits.budgetShare * this.dailyBillUsd);
  }

  addBill(loggedUsd: number, baselineUsd: number, calledAtMs: number): void {
    const { ledger } = this;
    ledger.period ??= { startMs: this.now(), earliestMs: calledAtMs, latestMs: calledAtMs };
    ledger.period.earliestMs = Math.min(ledger.period.earliestMs, calledAtMs);
    ledger.period.latestMs = Math.max(ledger.period.latestMs, calledAtMs);
    ledger.loggedUsd += loggedUsd;
    ledger.baselineUsd += baselineUsd;
    ledger.peakDailyUsd = Math.max(ledger.peakDailyUsd, ledger.loggedUsd / this.days);
  }

  /**
   * Returns what all tests may have cost by now. The search may not use monitoring's part of the advance or the cap.
   */
  getAllowance(purpose: Purpose): number {
    const { days, limits } = this;
    const dailyUsd = limits.budgetShare * this.dailyBillUsd;
    const allowedUsd = Math.min(this.capUsd, dailyUsd * Math.max(ADVANCE_DAYS, days));
    if (purpose === 'monitor') return allowedUsd;
    // The reserve shrinks to zero as the days of the advance pass.
    const reservedPart = MONITORING_PART * Math.max(0, 1 - days / ADVANCE_DAYS);
    return allowedUsd * (1 - reservedPart);
  }

  getAvailableUsd(purpose: Purpose): number {
    return this.getAllowance(purpose) - this.ledger.spentUsd - this.ledger.reservedUsd;
  }

  /** Returns false, and reserves nothing, if the amount would exceed the allowance. */
  reserve(usd: number, purpose: Purpose): boolean {
    const fits = this.ledger.spentUsd + this.ledger.reservedUsd + usd <= this.getAllowance(purpose);
    if (fits) this.ledger.reservedUsd += usd;
    return fits;
  }

  /** Replaces a reservation with the billed cost. */
  settle(reservedUsd: number, billedUsd: number): void {
    this.ledger.reservedUsd = Math.max(0, this.ledger.reservedUsd - reservedUsd);
    this.ledger.spentUsd += billedUsd;
  }
}
