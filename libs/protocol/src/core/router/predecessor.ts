/**
 * Bounds the ledgers of the nodes that a new node replaces. docs/design/protocol.md, "Replaced nodes", derives the
 * bound. Costs add up as in the ledger's zCDP filter (Feldman and Zrnic, "Individual Privacy Accounting via a Renyi
 * Filter", 2021), which remains valid if a cost is overstated.
 */
import { type Predecessor, type SpendingTerms } from '@secagg/schema/internal/messages/predecessor';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { chargeEndMs } from '../round/privacy';

/** Older charges move forward to the first of these days, which limits the ledger's size. */
const MAX_DAYS = 800;

export interface AssumedCharge {
  readonly units: number;
  readonly datedMs: number;
}

/** Two clocks can each be wrong by the tolerance, and a round's time can differ from one of them by as much again. */
const getSkewMs = (terms: SpendingTerms): number => 3 * terms.clock_tolerance_ms;

/** Returns the shortest time between two charged rounds of a name, even if a replacement or a restore separates them. */
const getSpacingMs = (terms: SpendingTerms): number => terms.min_period_ms - getSkewMs(terms);

export const limitsSpending = (terms: SpendingTerms): boolean => getSpacingMs(terms) > 0;

/** Returns the latest date of a charge that was made before another party's clock showed `atMs`. */
export const getLatestChargeDate = (terms: SpendingTerms, atMs: number): number =>
  chargeEndMs({ not_after_ms: atMs + getSkewMs(terms) + terms.max_epoch_ms + terms.clock_tolerance_ms });

/**
 * Returns charges that, in every window from now on, add up to at least those of the earlier nodes.
 * @param budgetUnits The node's whole budget, which is charged for any time without a bound.
 */
export function boundPredecessor(predecessor: Predecessor, budgetUnits: number, nowMs: number): AssumedCharge[] {
  const { terms, since_ms: sinceMs, stated_at_ms: statedAtMs, unbounded_until_ms: unboundedMs } = predecessor;
  const untilMs = Math.max(nowMs, statedAtMs, sinceMs);
  const lastMs = getLatestChargeDate(terms, untilMs);
  if (!limitsSpending(terms)) return [{ units: budgetUnits, datedMs: lastMs }];
  const countWithin = (spanMs: number): number => Math.floor(spanMs / getSpacingMs(terms)) + 1;
  const total = countWithin(untilMs - sinceMs + 2 * getSkewMs(terms));
  const charges = unboundedMs === undefined ? [] : [{ units: budgetUnits, datedMs: unboundedMs }];
  for (let age = 0, counted = 0; counted < total; age++) {
    const datedMs = (Math.floor(lastMs / DAY_MS) - age) * DAY_MS;
    const rounds = age === MAX_DAYS ? total : Math.min(total, countWithin(lastMs - datedMs));
    const units = Math.min(Number.MAX_SAFE_INTEGER, (rounds - counted) * terms.max_round_rho_units);
    if (rounds > counted) charges.push({ units, datedMs });
    counted = rounds;
  }
  return charges;
}
