/**
 * Limits on the privacy cost of rounds: a router's own limits, the cluster's budget, and the ledger that enforces them
 * (docs/design/protocol.md, "Privacy cost and ledger").
 */
import {
  type Budget,
  type ChargeKey,
  type DayTotal,
  type LedgerState,
  type OpenCharge,
  type Protection,
} from '@secagg/dp-noise';
import { windowMs } from '@secagg/dp-noise/internal/ledger/allocation';
import { endOpenCharges } from '@secagg/dp-noise/internal/ledger/state';
import { protectionOf, stricterProtection } from '@secagg/dp-noise/internal/ledger/window';
import { type Bytes, type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { hex } from '../wire/documents';
import { createPolicyCheck, honestQuorum, LONGEST_CHARGE_DAYS, withNoise, worstCaseUnits } from './privacy';

/** Limits that a router or committee member sets in addition to the fleet policy. The stricter limit applies. */
export interface RoundLimits {
  /** The maximum worst-case cost of one round, in units of 2^-40 rho. */
  readonly maxRoundRhoUnits: number;
  /** The minimum honest quorum of a round. */
  readonly minHonestPerGroup: number;
  /** Whether to take part in rounds without noise. */
  readonly unsafeNoNoise: boolean;
}

export interface RouterLimits extends RoundLimits {
  readonly privacyUnit: PrivacyUnit;
  /** The privacy budget for this router's data, across all clusters. */
  readonly budget: Omit<Budget, 'protects'>;
  /** What the budget protects. Defaults to `window`. `event` applies only if the cluster's policy also specifies it. */
  readonly budgetProtects?: Protection;
}

/** Throws `policy` if a round exceeds these limits. */
export function checkLimits({ config }: { readonly config: RoundConfig }, limits: RoundLimits): void {
  const rejectUnless = createPolicyCheck(config);
  const isHonest = honestQuorum(config) >= limits.minHonestPerGroup;
  rejectUnless('limits.honest_quorum', isHonest, "the honest quorum is below this party's limit");
  if (!withNoise(config))
    return rejectUnless(
      'limits.noise',
      limits.unsafeNoNoise,
      'the round has no noise, which this party does not allow',
    );
  const isCheap = worstCaseUnits(config) <= limits.maxRoundRhoUnits;
  rejectUnless('limits.round_cost', isCheap, "the privacy cost exceeds this party's limit per round");
}

type BudgetPolicy = Pick<
  ClusterPolicy,
  'budget_rho_units' | 'budget_window_days' | 'budget_protects' | 'max_round_rho_units'
>;

const buildBudget = (
  protects: Protection,
  window: Budget['window'],
  budgets: number[],
  roundLimits: number[],
): Budget => ({
  // Under `event`, a request's total cost is limited to the cost of one round. A request can enter a second round only
  // if that round costs no more than the first left unspent.
  units: Math.min(...budgets, ...(protects === 'event' ? roundLimits : [])),
  window,
  protects,
});

const toWindow = (days: number): Budget['window'] => (days === Infinity ? 'lifetime' : { days });
const policyDays = ({ budget_window_days: days }: BudgetPolicy): number => (days === 0 ? Infinity : days);

/** Returns the budget that the policy sets, for planning. Individual routers may have a smaller budget. */
export const clusterBudget = (policy: BudgetPolicy): Budget =>
  buildBudget(
    policy.budget_protects ?? 'window',
    toWindow(policyDays(policy)),
    [policy.budget_rho_units],
    [policy.max_round_rho_units],
  );

/**
 * Returns the budget that applies to a router, combining its own limits with the policy: the stricter protection, the
 * smaller budget and the longer window. Unit `router` always uses `window` protection, because a router takes part in
 * every round and a per-round guarantee would be meaningless.
 */
export function effectiveBudget(
  limits: Pick<RouterLimits, 'privacyUnit' | 'budget' | 'budgetProtects' | 'maxRoundRhoUnits'>,
  policy: BudgetPolicy,
): Budget {
  const { window } = limits.budget;
  const own = limits.privacyUnit === 'request' ? limits.budgetProtects : undefined;
  const protects = stricterProtection(own ?? 'window', policy.budget_protects ?? 'window');
  return buildBudget(
    protects,
    toWindow(Math.max(window === 'lifetime' ? Infinity : window.days, policyDays(policy))),
    [limits.budget.units, policy.budget_rho_units],
    [limits.maxRoundRhoUnits, policy.max_round_rho_units],
  );
}

/** A round without noise. It published exact values, so no ledger can account for its privacy cost. */
export interface ExactRound {
  readonly round: number;
  /** When the round was announced. */
  readonly atMs: number;
}

/** Summarises the sampled rounds in a ledger, whose charges convert to epsilon differently. */
export interface SampledRounds {
  /** The sampling rate of the latest round, in parts per million, because snapshots can store only integers. */
  readonly ppm: number;
  /** The highest cost of any of the rounds for a request that is known to be drawn, in units of 2^-40 rho. */
  readonly drawnUnits: number;
  /** The time by which all of the charges are final. */
  readonly atMs: number;
}

/** Returns `rounds` while they are within the budget's window, or permanently if the guarantee covers all time. */
export function whileCounted<T extends { readonly atMs: number }>(
  rounds: T | undefined,
  budget: Budget,
  nowMs: number,
): T | undefined {
  const { window } = budget;
  const isPermanent = window === 'lifetime' || protectionOf(budget) === 'event';
  return rounds && (isPermanent || nowMs < rounds.atMs + windowMs(window.days)) ? rounds : undefined;
}

/**
 * Returns `exact` if that round still voids the budget's guarantee, and otherwise undefined. It does so while it is
 * within the window, or permanently if the guarantee covers all time.
 */
export function breaksPromise(exact: ExactRound | undefined, budget: Budget, nowMs: number): ExactRound | undefined {
  return whileCounted(exact, budget, nowMs);
}

/**
 * Describes the privacy guarantee of a budget in plain language.
 * @param exact A round without noise that voids the guarantee.
 */
export function protectionStatement(
  budget: Pick<Budget, 'window' | 'protects'>,
  unit: PrivacyUnit,
  exact?: Pick<ExactRound, 'round'>,
): string {
  if (exact) return `There is no privacy guarantee: round ${exact.round} had no noise and published exact values.`;
  if (protectionOf(budget) === 'event')
    return (
      'Any single request is protected for all time: the total cost of the rounds that include it stays within the ' +
      'limit, however many rounds run; correlated requests, such as those from one user, are protected only ' +
      'individually, unless you use a window budget with a per-requester limit.'
    );
  const rounds = budget.window === 'lifetime' ? 'all rounds' : `all rounds in any ${budget.window.days} days`;
  if (unit === 'example')
    return (
      `Each training example is protected, provided that the trainer clips it: the total cost of ${rounds} stays ` +
      'within the budget.'
    );
  return unit === 'router'
    ? `Everything that a router sends is protected: the total cost of ${rounds} stays within the budget.`
    : 'Any set of requests with at most one per round is protected as a whole: ' +
        `the total cost of ${rounds} stays within the budget.`;
}

/** Returns the key that identifies a round in a privacy ledger. */
export const chargeKey = ({
  config,
  configHash,
}: {
  readonly config: RoundConfig;
  readonly configHash: Bytes;
}): ChargeKey => ({
  cluster: config.cluster,
  round: config.round,
  configHash: hex(configHash),
});

/**
 * Returns an error message suffix that states when enough budget becomes available, or an empty string if it never
 * does.
 */
export const formatAvailableAt = (availableAtMs: number | null): string =>
  availableAtMs === null ? '' : `; more budget becomes available at ${new Date(availableAtMs).toISOString()}`;

/** The snapshot format of a privacy ledger. */
export interface StoredLedger {
  open: [string, OpenCharge][];
  settled: [number, DayTotal][];
  latestRounds: [string, number][];
  latestDay: number;
}

export const storedLedger = ({ open, settled, latestRounds, latestDay }: LedgerState): StoredLedger => ({
  open: [...open],
  settled: [...settled],
  latestRounds: [...latestRounds],
  latestDay,
});

export const restoredLedger = ({ open, settled, latestRounds, latestDay }: StoredLedger): LedgerState =>
  endOpenCharges(
    { open: new Map(open), settled: new Map(settled), latestRounds: new Map(latestRounds), latestDay },
    LONGEST_CHARGE_DAYS,
  );

/**
 * The limits of a node whose settings name none. The budget is slightly above the usual policy's (epsilon 8 at delta
 * 10^-6), so that the policy is the binding limit.
 */
export const DEFAULT_NODE_LIMITS = { maxRoundRho: 0.1, budgetRho: 1.06, budgetWindowDays: 30 } as const;
