/**
 * Attacks 50 rounds together, under both kinds of budget. The attacker knows everything except the honest routers'
 * noise, sees every sum, and chooses how each round ends. Its best test projects each sum onto the target and weights
 * the projections by inverse variance. Charges do not depend on data, so the ledger behaves identically for both
 * neighbouring inputs.
 */
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  planNoise,
  rhoToBudgetUnits,
  rhoToEpsilon,
  sampleDiscreteGaussian,
  type Budget,
  type LedgerState,
  type Variance,
} from '../src';
import { unitsToRho } from '../src/accountant/round-cost';
import { allocateRound } from '../src/ledger/allocation';
import { decideCharge, decideCorrection } from '../src/ledger/decide';
import { applyLedgerEvent, emptyLedger } from '../src/ledger/state';
import { ledgerBalance, mostCarriedUnits } from '../src/ledger/window';
import { epsilonFromBelow } from './support/epsilon-from-below';

const ROUNDS = 50;
const TRIALS = 20_000;
const delta = 0.01;
const sensitivity = 1000;
const honest = 2;
/** The target adds the largest possible value to one coordinate. */
const value = sensitivity;
const units = rhoToBudgetUnits(1 / 4);
const claimed = rhoToEpsilon(unitsToRho(units), delta);

const event: Budget = { units, window: { days: 30 }, protects: 'event' };
const window: Budget = { units, window: { days: 30 } };

/**
 * The two checks that stop a coordinator from exceeding the budget: the ledger's decision and the selection of
 * requests.
 */
interface Filter {
  readonly decideCharge: typeof decideCharge;
  readonly mostCarriedUnits: typeof mostCarriedUnits;
}
const filter: Filter = { decideCharge, mostCarriedUnits };
/** Disables the filter, so that every round is charged and includes every request. */
const noFilter: Filter = {
  decideCharge: (state, _budget, { carriedUnits: _carried, ...request }, nowMs) =>
    decideCharge(state, { units: Number.MAX_SAFE_INTEGER, window: 'lifetime' }, request, nowMs),
  mostCarriedUnits: () => Number.MAX_SAFE_INTEGER,
};

/**
 * The attacker's target. For `request`, it leaves every round undecided so that one request is reused. For `set`, it
 * targets a different request in each round.
 */
type Target = 'request' | 'set';

/** Returns the share variances of the rounds that contain the target. */
function roundsWith(
  target: Target,
  budget: Budget,
  costOf: (state: LedgerState) => number,
  { decideCharge: decide, mostCarriedUnits: most }: Filter,
): Variance[] {
  let state = emptyLedger();
  let charged = 0;
  const variances: Variance[] = [];
  for (let round = 1; round <= ROUNDS; round++) {
    const { shareVariance, worstCase } = planNoise({
      units: costOf(state),
      sensitivity,
      honestQuorum: honest,
      dimension: 1,
    });
    const carried = target === 'request' ? charged : 0;
    const takes = carried <= most(budget, worstCase.units);
    const key = { cluster: 'c', round, configHash: String(round) };
    const carriedUnits = takes ? carried : 0;
    const decision = decide(state, budget, { ...key, units: worstCase.units, carriedUnits }, 0);
    if (decision.outcome !== 'charged') continue;
    state = applyLedgerEvent(state, decision.event);
    const settled = decideCorrection(state, key, worstCase.units, 0);
    if (settled.outcome === 'settled') state = applyLedgerEvent(state, settled.event);
    if (!takes) continue;
    variances.push(shareVariance);
    charged += worstCase.units;
  }
  return variances;
}

function found(variances: readonly Variance[]): number {
  const random = unsafeSeededRandom(`attack over ${variances.length} rounds`);
  const noise = new Int32Array(TRIALS);
  const scores = (present: boolean): Float64Array => {
    const total = new Float64Array(TRIALS);
    for (const variance of variances) {
      const weight = variance.denominator / variance.numerator;
      for (let router = 0; router < honest; router++) {
        sampleDiscreteGaussian(variance, noise, random);
        // After subtracting the known data, only the noise and possibly the target remain.
        const target = present && router === 0 ? value : 0;
        for (let trial = 0; trial < TRIALS; trial++) total[trial] += weight * value * (noise[trial] + target);
      }
    }
    return total;
  };
  return epsilonFromBelow(scores(true), scores(false), delta, 1e-3);
}

const fixed = (share: number) => () => Math.floor(units * share);
const adaptive = (budget: Budget) => (state: LedgerState) =>
  allocateRound({ kind: 'horizon', rounds: ROUNDS }, ledgerBalance(state, budget, 0));

describe('one request over 50 undecided rounds, under `event`', () => {
  it.each([
    ['one round at the full limit', 1, 1],
    ['five rounds at a fifth each', 1 / 5, 5],
  ])('stays within the claimed epsilon over %s', (_, share, rounds) => {
    const variances = roundsWith('request', event, fixed(share), filter);
    expect(variances).toHaveLength(rounds);
    const epsilon = found(variances);
    expect(epsilon).toBeLessThan(claimed);
    expect(epsilon).toBeGreaterThan(claimed / 3);
  });

  it('exceeds the claimed epsilon without the filter', () => {
    const variances = roundsWith('request', event, fixed(1 / 5), noFilter);
    expect(variances).toHaveLength(ROUNDS);
    expect(found(variances)).toBeGreaterThan(claimed);
  });
});

describe('a set of one request in each of 50 rounds', () => {
  it.each([
    ['rounds that each cost a tenth', fixed(1 / 10), 10],
    ['noise that adapts to the remaining budget', adaptive(window), ROUNDS],
  ])('stays within the `window` budget with %s', (_, costOf, rounds) => {
    const variances = roundsWith('set', window, costOf, filter);
    expect(variances).toHaveLength(rounds);
    const epsilon = found(variances);
    expect(epsilon).toBeLessThan(claimed);
    expect(epsilon).toBeGreaterThan(claimed / 3);
  });

  it('exceeds the claimed epsilon without the filter', () => {
    const variances = roundsWith('set', window, fixed(1 / 10), noFilter);
    expect(variances).toHaveLength(ROUNDS);
    expect(found(variances)).toBeGreaterThan(claimed);
  });

  it('exceeds the claimed epsilon under `event`, which protects single requests', () => {
    const variances = roundsWith('set', event, fixed(1 / 10), filter);
    expect(variances).toHaveLength(ROUNDS);
    expect(found(variances)).toBeGreaterThan(claimed);
  });
});
