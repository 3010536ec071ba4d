/**
 * The coordinator's privacy ledger for each cluster. It is used only for planning and early rejection: a router's data
 * is protected by that router's own ledger (docs/design/protocol.md, "Privacy cost and ledger"). The entries are
 * derived from round events, so the ledger has no events of its own.
 */
import { type Budget, type LedgerState } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { allocateRound, type Allocation } from '@secagg/dp-noise/internal/ledger/allocation';
import { decideCharge, decideCorrection, decideRelease } from '@secagg/dp-noise/internal/ledger/decide';
import { applyLedgerEvent, DAY_MS, emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { availableAt, type Balance, finalCosts, ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type ClusterHash, type ClusterPolicy, SecaggError } from '@secagg/schema';
import { chargeKey, clusterBudget, formatAvailableAt } from '../round/budget';
import { chargeEndMs, honestQuorum, roundCost, withNoise, withPrivacyErrors, worstCaseUnits } from '../round/privacy';
import { type VerifiedRound } from '../round/verified-round';
import { type CoordinatorState, type RoundState } from './state';

export const clusterLedger = (state: CoordinatorState, cluster: ClusterHash | string): LedgerState =>
  state.ledgers.get(cluster) ?? emptyLedger();

/**
 * Checks that the cluster's budget covers a planned round.
 * @throws SecaggError `budget_exhausted`, with the date on which enough budget becomes available.
 */
export function checkBudget(state: CoordinatorState, { config, policy }: VerifiedRound, nowMs: number): void {
  if (withNoise(config)) checkRoom(state, policy, worstCaseUnits(config), nowMs, config.round);
}

/** Like {@link checkBudget}, but takes the worst-case cost in budget units. */
export function checkRoom(
  state: CoordinatorState,
  policy: ClusterPolicy,
  units: number,
  nowMs: number,
  round?: number,
): void {
  const ledger = clusterLedger(state, policy.cluster);
  const budget = clusterBudget(policy);
  const { remainingUnits } = ledgerBalance(ledger, budget, nowMs);
  if (units <= remainingUnits) return;
  const availableAtMs = availableAt(ledger, budget, units, nowMs);
  const problem = `the cluster's remaining privacy budget does not cover the round${formatAvailableAt(availableAtMs)}`;
  throw new SecaggError('budget_exhausted', problem, { round, availableAtMs, remainingUnits });
}

/**
 * Returns the start of the first UTC day on which the allocation can fund a round again, assuming no further charges,
 * or null if it never can.
 */
function findNextAllocationTime(
  ledger: LedgerState,
  budget: Budget,
  allocate: (balance: Balance) => number,
  nowMs: number,
): number | null {
  const { window } = budget;
  if (window === 'lifetime') return null;
  const returns = finalCosts(ledger)
    .map(({ day }) => (day + window.days + 1) * DAY_MS)
    .filter((atMs) => atMs > nowMs)
    .sort((a, b) => a - b);
  return returns.find((atMs) => allocate(ledgerBalance(ledger, budget, atMs)) >= 1) ?? null;
}

export type DecayAllocation = Extract<Allocation, { kind: 'decay' }>;

const DECAY_DENOMINATOR = 1_000_000;

/** Returns the allocation that gives each round this fraction of the remaining budget, rounded to millionths. */
export const createDecayAllocation = (fraction: number): DecayAllocation => ({
  kind: 'decay',
  numerator: Math.round(fraction * DECAY_DENOMINATOR),
  denominator: DECAY_DENOMINATOR,
});

/**
 * Returns the rho that an allocation assigns to the next round.
 * @param terms `expectedParticipants` is the expected number of routers. The budget saved by rounds larger
 * than the minimum is spread over later rounds.
 * @throws SecaggError `budget_exhausted` if no budget is left, with the date on which more becomes available.
 */
export function allocatedRho(
  state: CoordinatorState,
  policy: ClusterPolicy,
  allocation: Allocation,
  terms: {
    readonly minParticipantsPerGroup: number;
    readonly assumedColluders: number;
    readonly expectedParticipants?: number;
  },
  nowMs: number,
): number {
  const ledger = clusterLedger(state, policy.cluster);
  const { minParticipantsPerGroup: least, assumedColluders, expectedParticipants = least } = terms;
  const honest = least - assumedColluders;
  const expected = Math.max(honest, expectedParticipants - assumedColluders);
  const budget = clusterBudget(policy);
  const allocate = (balance: Balance): number =>
    withPrivacyErrors(() => allocateRound(allocation, balance, honest / expected));
  const balance = ledgerBalance(ledger, budget, nowMs);
  const units = allocate(balance);
  if (units < 1) {
    const availableAtMs = findNextAllocationTime(ledger, budget, allocate, nowMs);
    const { remainingUnits } = balance;
    const problem = `the cluster has no privacy budget left for a round${formatAvailableAt(availableAtMs)}`;
    throw new SecaggError('budget_exhausted', problem, { availableAtMs, remainingUnits });
  }
  return unitsToRho(Math.min(units, policy.max_round_rho_units));
}

/** Charges the worst-case cost of an announced round to the ledger. */
export function chargeAnnounced(state: CoordinatorState, round: VerifiedRound): void {
  const { config } = round;
  if (!withNoise(config)) return;
  const ledger = clusterLedger(state, config.cluster);
  const decision = decideCharge(
    ledger,
    { units: Number.MAX_SAFE_INTEGER, window: 'lifetime' },
    { ...chargeKey(round), units: worstCaseUnits(config), endMs: chargeEndMs(round.epoch.body) },
    config.round_time_ms,
  );
  if (decision.outcome === 'charged') state.ledgers.set(config.cluster, applyLedgerEvent(ledger, decision.event));
}

/** Corrects the charge of an opened round to its actual cost, or refunds the charge of an aborted round. */
export function settleDecided(state: CoordinatorState, round: RoundState, atMs: number): void {
  const { config } = round.verified;
  const body = round.decision?.body;
  if (!withNoise(config) || !body || honestQuorum(config) < 1) return;
  const ledger = clusterLedger(state, config.cluster);
  const key = chargeKey(round.verified);
  const computeCost = (sizes: number[]): number => roundCost(config, sizes).units;
  const settlement =
    body.kind === 'ready'
      ? decideCorrection(ledger, key, computeCost(body.groups.map(({ size }) => size)), atMs)
      : decideRelease(ledger, key, atMs);
  if (settlement.outcome === 'settled') state.ledgers.set(config.cluster, applyLedgerEvent(ledger, settlement.event));
}
