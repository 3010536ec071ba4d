/** Checks the invariants that must hold after all kills have stopped and the fleet has settled. */
import { isDeepStrictEqual } from 'node:util';
import { type RouterNodeStatus } from '@secagg/client';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import { roundCost, withNoise, worstCaseUnits } from '@secagg/protocol/internal/core/round/privacy';
import { checkObservations } from './check-observations';
import { type FinishedRound, retryUntil, fetchStatus, type Fixture } from './fixture';
import { readRound } from './read-round';

const SETTLE_LIMIT_MS = 60_000;

/** Runs all final checks and reports each failure through `fixture.fail`. */
export async function finalChecks(fixture: Fixture): Promise<void> {
  await waitUntilSettled(fixture);
  checkBatches(fixture);
  checkParticipations(fixture);
  await Promise.all(fixture.fleet.routers.map((router) => checkRouterLedger(fixture, router)));
  await checkCoordinatorLedger(fixture);
  checkReceipts(fixture);
  await checkUnchanged(fixture);
  await checkRouterResults(fixture);
}

export const isUndecided = ({ rounds }: Fixture): boolean =>
  [...rounds.values()].some(({ outcome }) => outcome === 'undecided');

/**
 * Waits until every node has settled its rounds. Undecided rounds are exempt, and their observations must stay
 * reserved.
 */
async function waitUntilSettled(fixture: Fixture): Promise<void> {
  const { fleet, rounds, fail } = fixture;
  /** A node keeps polling an undecided round, so it must learn of an outcome that arrives late. */
  const isOpen = ({ round, state }: RouterNodeStatus['participations'][number]): boolean =>
    state === 'prepared' || state === 'sent' || (state === 'undecided' && rounds.get(round)?.outcome === 'published');
  for (const router of fleet.routers) {
    const last = await retryUntil(`${router} to settle its rounds`, SETTLE_LIMIT_MS, async () => {
      const status = await fetchStatus(fixture, router);
      return status && (status.observations.taken === 0 || isUndecided(fixture)) && !status.participations.some(isOpen)
        ? status
        : undefined;
    });
    checkObservations(fixture, router, last);
    if (last.receipts_not_honoured.length > 0)
      fail(
        `${router} reports dishonoured receipts in rounds ` +
          `${last.receipts_not_honoured.map(({ round }) => round).join(', ')}`,
      );
  }
}

/** Checks that every batch was published or has expired, unless an undecided round may still hold it. */
function checkBatches(fixture: Fixture): void {
  const { backlog, fail } = fixture;
  if (isUndecided(fixture)) return;
  for (const { id } of backlog.waiting()) fail(`batch ${id} was never published`);
}

/** Checks that each node's record of its participation matches the transcript of every round. */
function checkParticipations({ fleet, rounds, participations, fail }: Fixture): void {
  for (const router of fleet.routers) {
    for (const { round, outcome, participants } of rounds.values()) {
      const reported = participations.get(router)?.get(round);
      const included = participants.includes(router);
      const possible = included ? ['included'] : [undefined, ...(outcome === 'published' ? ['left_out'] : [outcome])];
      if (!possible.includes(reported))
        fail(
          `${router} reports the state ${reported ?? 'none'} for round ${round}, ` +
            `but the round is ${outcome} ${included ? 'with' : 'without'} it`,
        );
    }
  }
}

/** Checks that every contribution for which the coordinator issued a receipt is listed in the published round. */
function checkReceipts({ witness, rounds, fail }: Fixture): void {
  for (const { round, router, headerHash } of witness.receipts.values()) {
    const finished = rounds.get(round);
    if (!finished) fail(`the coordinator issued a receipt for the unknown round ${round}`);
    else if (finished.outcome === 'published' && !finished.listed.has(headerHash))
      fail(`the acknowledged contribution of ${router} is missing in round ${round}`);
  }
}

/**
 * Checks that no round has changed since it was first read, and that each round, whatever its outcome, counts at least
 * the acknowledged contributions.
 */
async function checkUnchanged(fixture: Fixture): Promise<void> {
  const { fleet, coordinator, rounds, witness, fail } = fixture;
  for (const before of rounds.values()) {
    const { round, isReleased } = before;
    if (isReleased) continue;
    const status = await retryUntil(`the status of round ${round}`, SETTLE_LIMIT_MS, () =>
      coordinator.roundStatus(fleet.cluster, round),
    );
    if (status.phase !== before.outcome) fail(`round ${round} changed from ${before.outcome} to ${status.phase}`);
    const acknowledged = [...witness.receipts.values()].filter((receipt) => receipt.round === round).length;
    if (status.contributions < acknowledged)
      fail(`round ${round} has ${status.contributions} contributions, and ${acknowledged} were acknowledged`);
    const now: FinishedRound = await readRound(fixture, status, before.config);
    if (now.decision !== before.decision || !isDeepStrictEqual(now.result, before.result))
      fail(`the decision or result of round ${round} has changed`);
  }
}

/** Returns the latest round with observations, because an empty result never replaces a non-empty one. */
const latestPublished = ({ rounds }: Fixture): FinishedRound | undefined =>
  [...rounds.values()]
    .filter(({ result }) => Object.values(result?.signal.reward_signals ?? {}).some((entry) => entry.total_samples > 0))
    .at(-1);

/** Checks that every node has independently verified the latest round and obtained the same result. */
async function checkRouterResults(fixture: Fixture): Promise<void> {
  const latest = latestPublished(fixture);
  if (!latest) return;
  await Promise.all(
    fixture.fleet.routers.map(async (router) => {
      const own = await retryUntil(`${router} to verify round ${latest.round}`, SETTLE_LIMIT_MS, async () => {
        const signal = await fixture.node(router)?.signal();
        return signal && signal.signal.aggregation_round >= latest.round ? signal : undefined;
      });
      if (!isDeepStrictEqual(own.signal, latest.served))
        fixture.fail(`${router} has a different result for round ${latest.round}`);
    }),
  );
}

/** The remaining checks compare the ledgers with the costs implied by each round's configuration and decided set. */
const LIMIT_MS = 30_000;
const PAGE = 1000;
/** Relative tolerance for floating-point sums of the same values. */
const ROUNDING = 1e-9;

/** The budget window, which is the same in the policy and in the default settings. */
const WINDOW_MS = 30 * DAY_MS;
/** Maximum time from a round's deadline to its outcome. */
const DECIDED_WITHIN_MS = 180_000;

interface Cost {
  /** The time of settlement, accurate to a few minutes. */
  readonly atMs: number;
  readonly rho: number;
}

/** Checks `spent` against the costs in the budget window. Costs near the start of the window may count either way. */
function isSpent(spent: number, costs: readonly Cost[]): boolean {
  const fromMs = Date.now() - WINDOW_MS;
  const since = (ms: number) => costs.reduce((sum, { atMs, rho }) => sum + (atMs >= ms ? rho : 0), 0);
  const most = since(fromMs - 2 * DAY_MS - DECIDED_WITHIN_MS);
  const least = since(fromMs + DAY_MS);
  const rounding = ROUNDING * Math.max(1, most);
  return spent >= least - rounding && spent <= most + rounding;
}

/** Returns the ledger entries, in rho, that a node must have for a round it was charged for. A refund is null. */
function getExpectedEntries(
  { outcome, config, sizes, participants }: FinishedRound,
  router: string,
): Record<string, number | null> {
  if (!config) return {};
  const charged = unitsToRho(worstCaseUnits(config));
  if (outcome === 'undecided') return { charged };
  if (participants.includes(router)) return { charged, corrected: unitsToRho(roundCost(config, sizes).units) };
  return { charged, released: null };
}

/**
 * Checks that each round was charged at most once, at its worst-case cost, and settled once according to the decision.
 */
async function checkRouterLedger(fixture: Fixture, router: string): Promise<void> {
  const { rounds, fail } = fixture;
  const history = await retryUntil(`the ledger of ${router}`, LIMIT_MS, async () =>
    fixture.node(router)?.budgetHistory({ limit: PAGE }),
  );
  const byRound = new Map<number, Record<string, number | null>>();
  const costs = new Map<number, Cost>();
  // Entries are ordered newest first, so a round's correction precedes its charge.
  for (const { round, kind, rho, at } of history.entries) {
    if (!costs.has(round)) costs.set(round, { atMs: Date.parse(at), rho: rho ?? 0 });
    const entries = byRound.get(round) ?? {};
    byRound.set(round, entries);
    if (kind in entries) fail(`the ledger of ${router} has two ${kind} entries for round ${round}`);
    entries[kind] = rho;
  }
  for (const round of rounds.values()) {
    const entries = byRound.get(round.round);
    byRound.delete(round.round);
    const wanted = round.config && withNoise(round.config) ? getExpectedEntries(round, router) : {};
    // A node that was down has no entries. A participant must have been charged, but old entries may have been pruned.
    if (!entries && !(!round.isReleased && round.participants.includes(router) && Object.keys(wanted).length > 0))
      continue;
    if (!isDeepStrictEqual(entries ?? {}, wanted)) {
      fail(
        `ledger of ${router}, round ${round.round} (${round.outcome}): ` +
          `expected ${JSON.stringify(wanted)}, got ${JSON.stringify(entries ?? {})}`,
      );
    }
  }
  for (const round of byRound.keys()) fail(`the ledger of ${router} has entries for the unknown round ${round}`);
  const status = await retryUntil(`the status of ${router}`, LIMIT_MS, () => fetchStatus(fixture, router));
  if (status.privacy && !isSpent(status.privacy.spent_rho, [...costs.values()]))
    fail(`${router} reports ${status.privacy.spent_rho} rho spent, which does not match its ledger entries`);
}

/**
 * Checks that the coordinator charges the worst case on announcement, corrects it to the decided set, and refunds it on
 * abort.
 */
async function checkCoordinatorLedger({ rounds, coordinator, fleet, fail }: Fixture): Promise<void> {
  const figures = await retryUntil("the coordinator's ledger", LIMIT_MS, () => coordinator.budget(fleet.cluster));
  const costs = [...rounds.values()].flatMap(({ outcome, config, sizes }) => {
    if (!config || !withNoise(config) || outcome === 'aborted') return [];
    const units = sizes.length > 0 ? roundCost(config, sizes).units : worstCaseUnits(config);
    return [{ atMs: config.deadline_ms, rho: unitsToRho(units) }];
  });
  if (!isSpent(figures.rho.spent, costs))
    fail(`the coordinator reports ${figures.rho.spent} rho spent, which does not match the cost of its rounds`);
}
