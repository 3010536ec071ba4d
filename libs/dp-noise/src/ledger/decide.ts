import { DpNoiseError } from '../errors';
import { type ChargeKey, type LedgerEvent, type LedgerState, type OpenCharge, openKey } from './state';
import { availableAt, type Budget, ledgerBalance, mostCarriedUnits } from './window';
import { assertNumber, isCount } from '../validation';

/** The reason for rejecting a charge. The codes are the system-wide problem codes. */
export type ChargeRefusal =
  /**
   * The charge exceeds the budget of the window or of one of its requests. `availableAtMs` is the time at which enough
   * charges will have left the window, or null if that never happens.
   */
  | {
      readonly outcome: 'refused';
      readonly code: 'budget_exhausted';
      readonly remainingUnits: number;
      readonly availableAtMs: number | null;
    }
  /** The round was already charged with a different configuration or cost. */
  | { readonly outcome: 'refused'; readonly code: 'wrong_config' }
  /** The round is settled or released, or its number is below the highest charged round of its cluster. */
  | { readonly outcome: 'refused'; readonly code: 'stale_round' };

export type ChargeDecision =
  /** The caller must store the event durably, apply it, and only then send. */
  | { readonly outcome: 'charged'; readonly event: LedgerEvent }
  /** The same charge is already open, as after a restart. The caller records nothing and resends the same bytes. */
  | { readonly outcome: 'already_charged' }
  | ChargeRefusal;

export type SettlementDecision =
  | { readonly outcome: 'settled'; readonly event: LedgerEvent }
  /** The round is settled, released or was never charged, so there is nothing to record. */
  | { readonly outcome: 'not_open' };

export interface ChargeRequest extends ChargeKey {
  /** The worst-case cost (N = h) in units of 2^-40 rho. A positive integer. */
  readonly units: number;
  /**
   * The highest amount that earlier rounds, which may have been published, charged any of these requests. Defaults to
   * 0.
   */
  readonly carriedUnits?: number;
  /** The time after which the round can no longer have an outcome. The charge then counts as settled in full. */
  readonly endMs?: number;
}

/**
 * Decides whether a round may be charged its worst-case cost. Call this before sending anything for the round.
 * @throws DpNoiseError `invalid` if the units or the round number are not positive integers, or the budget is malformed
 */
export function decideCharge(
  state: LedgerState,
  budget: Budget,
  request: ChargeRequest,
  nowMs: number,
): ChargeDecision {
  const { cluster, round, configHash, units, carriedUnits = 0, endMs } = request;
  const isTime = Number.isFinite(nowMs) && (endMs === undefined || Number.isFinite(endMs));
  const problem = 'invalid charge: the cost and the round number must be positive integers';
  if (!isCount(units) || !isCount(carriedUnits, 0) || !isCount(round) || !isTime)
    throw new DpNoiseError('invalid', problem, { units, carriedUnits, round });
  const existing = state.open.get(openKey(request));
  if (existing !== undefined) {
    return existing.configHash === configHash && existing.units === units
      ? { outcome: 'already_charged' }
      : { outcome: 'refused', code: 'wrong_config' };
  }
  if (round <= (state.latestRounds.get(cluster) ?? 0)) return { outcome: 'refused', code: 'stale_round' };
  const { remainingUnits } = ledgerBalance(state, budget, nowMs);
  if (carriedUnits > mostCarriedUnits(budget, units))
    return { outcome: 'refused', code: 'budget_exhausted', remainingUnits, availableAtMs: null };
  if (units > remainingUnits) {
    const availableAtMs = availableAt(state, budget, units, nowMs);
    return { outcome: 'refused', code: 'budget_exhausted', remainingUnits, availableAtMs };
  }
  const optional = { ...(carriedUnits === 0 ? {} : { carriedUnits }), ...(endMs === undefined ? {} : { endMs }) };
  const event = { kind: 'charged', cluster, round, configHash, units, ...optional, atMs: nowMs } as const;
  return { outcome: 'charged', event };
}

function openCharge(state: LedgerState, key: ChargeKey): OpenCharge | undefined {
  const charge = state.open.get(openKey(key));
  return charge?.configHash === key.configHash ? charge : undefined;
}

/**
 * Settles a charge at its actual cost, after the round's result is verified.
 * @param units the actual cost, an integer from 0 to the charge
 * @throws DpNoiseError `invalid` if the cost exceeds the charge. In that case fewer than h routers contributed, and the
 * result is invalid.
 */
export function decideCorrection(state: LedgerState, key: ChargeKey, units: number, nowMs: number): SettlementDecision {
  assertNumber('round', key.round);
  assertNumber('nowMs', nowMs);
  const charge = openCharge(state, key);
  if (charge === undefined) return { outcome: 'not_open' };
  const { cluster, round, configHash, units: charged } = charge;
  if (!isCount(units, 0) || units > charged)
    throw new DpNoiseError('invalid', `invalid correction: expected an integer from 0 to ${charged}, got ${units}`, {
      units,
      charged,
    });
  return { outcome: 'settled', event: { kind: 'corrected', cluster, round, configHash, units, atMs: nowMs } };
}

/** Refunds a charge. Call this only for a decision that aborts the round or excludes the contribution. */
export function decideRelease(state: LedgerState, key: ChargeKey, nowMs: number): SettlementDecision {
  assertNumber('round', key.round);
  assertNumber('nowMs', nowMs);
  const charge = openCharge(state, key);
  if (charge === undefined) return { outcome: 'not_open' };
  const { cluster, round, configHash } = charge;
  return { outcome: 'settled', event: { kind: 'released', cluster, round, configHash, atMs: nowMs } };
}
