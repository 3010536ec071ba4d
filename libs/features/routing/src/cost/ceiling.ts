/**
 * Holds spending to a multiple of what the default model would have cost (docs/features/spending.md).
 *
 * Each request earns credit in proportion to the default model's cost, and its own cost is deducted. The credit is
 * capped, so no period can exceed the ceiling by more than the cap, however much was saved before it. A shadow price,
 * `costWeight`, rises until routing wants no more than it earns, which directs the money to the best upgrades.
 *
 * Checking the last 24 hours instead would let early savings fund a burst that exceeds the next window's limit.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Bill } from './bills';

/** The default of a node's setting `maxCostRatio`. */
export const INITIAL_MAX_COST_RATIO = 2;

/** Routing aims at this share of the ceiling. The rest absorbs the trial's draws and bills that exceed predictions. */
const TARGET_SHARE = 0.95;
/** The cap is what this many typical requests may cost, which is 5% of a day with 1,000 requests. */
const CREDIT_REQUESTS = 50;
/**
 * The typical cost is the lower of two geometric means, so it falls quickly and a burst of large requests cannot lift
 * it.
 */
const AVERAGED_REQUESTS = [30, 1000];
/** The typical cost is also at most the highest of this many requests, so it follows a sudden drop immediately. */
const RECENT_REQUESTS = 5;
/** The change in the logarithm of the shadow price if spending is off by the allowance of one typical request. */
const PRICE_GAIN = 0.002;
const MAX_PRICE_STEP = 0.1;
/** At this weight, quality hardly counts against cost. A higher weight would only delay the recovery. */
const MAX_COST_WEIGHT = 1000;
/** Conversations do not announce their end, so the credit that is set aside for their later turns decays. */
const COMMITMENT_HALF_LIFE_MS = 30 * MINUTE_MS;
const DAY_HOURS = 24;

/** An amount that was spent, and what the default model would have cost. Both are negative in a refund. */
export interface Charge {
  readonly usd: number;
  readonly defaultUsd: number;
}

/** All amounts are in US dollars. */
export class SpendingCeiling {
  /** The multiple of the default model's cost that each request earns. */
  readonly target: number;
  /** A process starts without credit, so a restart or a crash never adds any. */
  private balance = 0;
  private logWeight = 0;
  private requests = 0;
  private readonly meanLogCosts = AVERAGED_REQUESTS.map(() => 0);
  private readonly recentLogCosts: number[] = [];
  private commitment = { usd: 0, atMs: 0 };
  /** The amount spent above the target in each hour of the last day. */
  private readonly premiums = new Map<number, number>();

  /** @throws RangeError unless the ratio is a positive number */
  constructor(readonly ratio: number) {
    if (!(ratio > 0 && ratio < Infinity))
      throw new RangeError(`invalid maxCostRatio: expected a positive number, got ${ratio}`);
    this.target = ratio < 1 ? TARGET_SHARE * ratio : Math.max(1, TARGET_SHARE * ratio);
  }

  /** Negative after spending that the ceiling could not prevent. */
  get credit(): number {
    return this.balance;
  }

  get maxCredit(): number {
    return this.requests === 0 ? 0 : CREDIT_REQUESTS * this.ratio * Math.exp(Math.min(...this.meanLogCosts));
  }

  /** The factor by which costs count more in a ranking than they would without a ceiling. */
  get costWeight(): number {
    return Math.exp(this.logWeight);
  }

  /** Learns the size of a typical request. */
  addRequest(defaultUsd: number): void {
    if (!(defaultUsd > 0)) return;
    this.requests += 1;
    AVERAGED_REQUESTS.forEach((length, i) => {
      this.meanLogCosts[i] += (Math.log(defaultUsd) - this.meanLogCosts[i]) / Math.min(this.requests, length);
    });
    this.recentLogCosts[(this.requests - 1) % RECENT_REQUESTS] = Math.log(defaultUsd);
    this.meanLogCosts[0] = Math.min(this.meanLogCosts[0], Math.max(...this.recentLogCosts));
  }

  /**
   * Books a prediction, or the difference between a bill and its prediction.
   * @param deniedUsd how much more routing would have spent if the credit had allowed it
   */
  charge({ usd, defaultUsd }: Charge, nowMs: number, deniedUsd = 0): void {
    const premium = usd - this.target * defaultUsd;
    const { maxCredit } = this;
    this.addPremium(Math.max(0, premium), nowMs);
    this.balance = Math.min(maxCredit, this.balance - premium);
    if (maxCredit === 0) return;
    const step = (PRICE_GAIN * CREDIT_REQUESTS * (premium + deniedUsd)) / maxCredit;
    const logWeight = this.logWeight + clamp(step, -MAX_PRICE_STEP, MAX_PRICE_STEP);
    this.logWeight = clamp(logWeight, 0, Math.log(MAX_COST_WEIGHT));
  }

  /** Replaces a request's prediction with its bill, or adds the bill of a fallback or of the judge. */
  settle(
    { billedUsd, defaultUsd, replaces }: Pick<Bill, 'billedUsd' | 'defaultUsd' | 'replaces'>,
    nowMs: number,
  ): void {
    if (billedUsd === undefined || defaultUsd === undefined) return;
    // The guess for an unpriced model is not refunded.
    this.charge({ usd: billedUsd - (replaces?.usd ?? 0), defaultUsd: defaultUsd - (replaces?.defaultUsd ?? 0) }, nowMs);
  }

  /** Returns the credit that is set aside for the later turns of conversations on expensive models. */
  getCommitted(nowMs: number): number {
    return this.commitment.usd * 2 ** (-Math.max(0, nowMs - this.commitment.atMs) / COMMITMENT_HALF_LIFE_MS);
  }

  /** Sets credit aside, or frees it if the amount is negative. */
  commit(usd: number, nowMs: number): void {
    this.commitment = { usd: clamp(this.getCommitted(nowMs) + usd, 0, this.maxCredit), atMs: nowMs };
  }

  /** Takes over the debt that an earlier process had at the given time. */
  restoreDebt(usd: number, atMs: number): void {
    this.addPremium(usd, atMs);
    this.balance -= usd;
  }

  /** Also forgives debt that is more than a day old, because repaying it would not help any day to meet the ceiling. */
  private addPremium(usd: number, nowMs: number): void {
    const hour = Math.floor(nowMs / HOUR_MS);
    if (!this.premiums.has(hour)) {
      let recent = 0;
      for (const [earlier, premium] of this.premiums) {
        if (Math.abs(hour - earlier) > DAY_HOURS) this.premiums.delete(earlier);
        else recent += premium;
      }
      // If most of the debt expires, so does the shadow price that it caused, which would otherwise take days to fall.
      if (this.balance < -2 * recent) this.logWeight = 0;
      this.balance = Math.max(this.balance, -recent);
    }
    this.premiums.set(hour, (this.premiums.get(hour) ?? 0) + usd);
  }
}
