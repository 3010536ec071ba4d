/** The option `fleet init --decay`, which adjusts each round's noise to the remaining privacy budget. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { createDecayAllocation } from '@secagg/protocol/internal/core/coordinator/ledger';
import { type ClusterPolicy } from '@secagg/schema';
import { InvalidArgumentError } from 'commander';
import { UsageError } from '../../base/output';
import { type PolicyOptions } from './policy-options';

/** Parses `0.02`, `2%` or `1/50`, and rounds the fraction to millionths. */
export function parseDecay(text: string): number {
  const quotient = text.trim().replace(/%$/, '/100');
  const [numerator, denominator = 1, ...rest] = quotient.split('/').map(Number);
  const allocation = createDecayAllocation(numerator / denominator);
  const fraction = allocation.numerator / allocation.denominator;
  if (rest.length === 0 && fraction > 0 && fraction < 1) return fraction;
  throw new InvalidArgumentError('It must be a fraction from 0.000001 to 0.999999, such as 0.02, 2% or 1/50.');
}

/** @throws UsageError if `--decay` would have no effect, or contradicts another option */
export function checkDecay(options: PolicyOptions & { readonly decay?: number; readonly coordinator?: string }): void {
  if (options.decay === undefined) return;
  if (options.coordinator === undefined) throw new UsageError('--decay requires --coordinator');
  if (options.rounds !== undefined) throw new UsageError('--decay and --rounds are mutually exclusive');
  if (options.unsafeNoNoise) throw new UsageError('--decay and --unsafe-no-noise are mutually exclusive');
  if (options.budgetProtects === 'event')
    throw new UsageError('--decay requires --budget-protects window, because otherwise rounds share no budget');
}

/** Returns the rho of a round, counted from 1, if the earlier rounds cost their maximum and no budget has returned. */
export function predictDecayedRho(policy: ClusterPolicy, fraction: number, round: number): number {
  const allocate = (units: number): number => Math.min(policy.max_round_rho_units, Math.floor(units * fraction));
  let remaining = policy.budget_rho_units;
  for (let earlier = 1; earlier < round; earlier++) remaining -= allocate(remaining);
  return unitsToRho(allocate(remaining));
}

export function describeDecay(policy: ClusterPolicy, fraction: number, delta = DEFAULT_DELTA): string {
  const predictEpsilon = (round: number): number => {
    const rho = predictDecayedRho(policy, fraction, round);
    return Number(rhoToEpsilon(rho, delta).toPrecision(3));
  };
  return (
    `each round may spend ${Number((100 * fraction).toPrecision(6))}% of the remaining budget, up to --epsilon; ` +
    `round 1 gets epsilon ${predictEpsilon(1)}, and round 100 gets at least ${predictEpsilon(100)}`
  );
}
