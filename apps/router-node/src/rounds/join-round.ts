/**
 * Joins a round. The node checks the announcement, the observation store claims the data and builds the contribution,
 * and the node charges the budget and records it. All of this is durable before anything is sent.
 */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { isDiskFault } from '@secagg/host/faults';
import { type FleetView, ownKey } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { checkSingleSum } from '@secagg/protocol/internal/core/round/single-sum';
import { roundKey, type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { recordContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type OpenRound, type RoundConfig, SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { formatCondition } from '../conditions/reader';
import { clusterUnconverted } from '../conditions/unconverted-cluster';
import { type MisbehaviourTracker } from '../fleet/misbehaviour-tracker';
import { type ValueLog } from '../ingest/values';
import { type Node } from '../node';
import { type ClaimSettler } from '../store/router/claim-outcomes';
import { type RouterStore } from '../store/router/router-store';
import { type Prepared } from '../worker/messages';
import { type ObservationStore } from '../worker/observation-store';
import { type BudgetGaugeParts, updateBudgetGauges } from './budget';
import { type ConversionConsent } from './conversion-consent';
import { type Exposure } from './exposure';
import { type PeriodService } from './period-service';
import { findChargedLimits } from './privacy-bound';
import { type RetainedRounds } from './retained-rounds';
import { getRouterState } from './router-state';
import { chooseSlot, readyBySlot, type Slot } from './slot';
import { type TermsConsent } from './terms-consent';
import { findMinVectorAfter, waitForEarlierRounds } from './vector-rounds';
import { type VectorService } from './vector-service';

/** The delay between an announcement and the start of preparation, which lets the next poll go out first. */
const POLL_FIRST_MS = 50;
/** The time reserved before the slot for making the contribution durable. */
const RECORD_MS = 50;

/** An announcement that has passed the node's checks. */
interface AcceptedRound {
  readonly open: OpenRound;
  readonly round: VerifiedRound;
  readonly checkedAtMs: number;
}

export interface EnteredRound {
  /** The result of {@link prepareRound}, which is still running. The caller must handle its rejection. */
  readonly preparation: Promise<string>;
  readonly slot: Slot;
}

export interface JoinParts extends PreparationParts, Pick<Node, 'fleet'> {
  readonly retained: RetainedRounds;
  readonly values: ValueLog;
}

/**
 * Checks an announced round and starts preparing for it. Resolves without waiting for the preparation, because the
 * timing of the next poll must not reveal how much data there is.
 * @throws SecaggError if the node rejects the round
 */
export async function enterRound(
  router: JoinParts,
  open: OpenRound,
  seenAtMs: number,
  signal: AbortSignal,
): Promise<EnteredRound> {
  await router.fleet.catchUp(
    getRouterState(router.store).view,
    roundConfigMessage.decode(open.announcement.body),
    signal,
  );
  await router.fleet.renewStatementIfDue(signal);
  const checkedAtMs = router.now();
  const round = verifyRound(router, open, checkedAtMs);
  const { config } = round;
  if (config.layout.vector) router.vectors.learn(config.layout.vector, config.round);
  else router.values.learn(config.layout);
  const slot = chooseSlot(config, { ...router.config, pairs: round.policy.layout?.pairs }, seenAtMs);
  router.retained.check(config, round.policy.layout, slot.sendAtMs);
  router.periods.admitAttempt(config, checkedAtMs);
  router.retained.enter(config);
  const preparation = prepareRound(router, { open, round, checkedAtMs }, slot, signal);
  return { preparation, slot };
}

interface VerificationParts extends Pick<Node, 'context'> {
  readonly consent: ConversionConsent;
  readonly misbehaviour: MisbehaviourTracker;
  readonly periods: PeriodService;
  readonly store: RouterStore;
  readonly terms: TermsConsent;
}

/** Verifies a round, and throws without changing any state if the node rejects it. */
function verifyRound(router: VerificationParts, open: OpenRound, nowMs: number): VerifiedRound {
  const { misbehaviour, store, context } = router;
  const state = getRouterState(store);
  checkConverted(state.view, roundConfigMessage.decode(open.announcement.body));
  const round = checkRound(state, context, open, nowMs);
  checkSingleSum(round.config);
  router.consent.check(round);
  router.terms.check(round);
  router.periods.check(round.config, nowMs);
  const { cluster, round: number } = round.config;
  // The result may have arrived by another route while a slow clock makes the round still appear open.
  if (store.decided.decisionBody(roundKey(cluster, number)) !== undefined)
    throw new SecaggError('stale_round', 'the round has already been decided', { round: number });
  misbehaviour.check(state.view, round.config.coordinator);
  return round;
}

/**
 * Throws `policy` unless the round has a vector, or the policy signs pairs. The rule is not part of `checkRound`,
 * because its error names a command that only the services have.
 */
function checkConverted({ policy }: FleetView, { cluster, round, layout }: RoundConfig): void {
  const terms = policy.clusters.find((entry) => entry.cluster === cluster);
  if (terms && !terms.layout?.pairs && !layout.vector)
    throw new SecaggError('policy', formatCondition(clusterUnconverted({ cluster })), { round });
}

interface PreparationParts extends VerificationParts, BudgetGaugeParts, Pick<Node, 'log'> {
  readonly claims: ClaimSettler;
  readonly exposure: Exposure;
  readonly observations: ObservationStore;
  readonly vectors: VectorService;
}

/**
 * Prepares the contribution to a verified round. On failure, nothing is charged and the claim is cancelled.
 * @returns the key of the participation, whose bytes are durable and ready to send
 * @throws SecaggError `slot_missed` if the contribution is not ready in time, or any error from recording it
 */
async function prepareRound(
  router: PreparationParts,
  accepted: AcceptedRound,
  slot: Slot,
  signal: AbortSignal,
): Promise<string> {
  const { open, round } = accepted;
  const { cluster, round: number, layout, start_ms: startMs } = round.config;
  const key = roundKey(cluster, number);
  await pause(POLL_FIRST_MS, signal);
  if (layout.vector) await waitForEarlierRounds(router, slot.sendAtMs, signal);
  if (startMs !== undefined || router.periods.pairs) {
    await router.periods.sync();
    // A retry needs all the data of the aborted round, which the store may not have returned yet.
    await router.claims.settlePending();
  }

  const secretKey = ownKey(round.view, router.context.identity);
  const minVectorAfter = layout.vector && findMinVectorAfter(router, number);
  const building = router.observations.prepare({ open, secretKey, seenAtMs: slot.seenAtMs, minVectorAfter });
  const built = await readyBySlot(building, slot, RECORD_MS, router.now(), signal).catch((error: unknown) => {
    throw isDiskFault(error) ? new SecaggError('unavailable', 'the disk is not writable') : error;
  });
  if (!built) {
    // The store is still working, and will claim the data when it finishes.
    building.then(() => cancelClaimWithRetry(router, key, signal)).catch(() => undefined);
    throw new SecaggError('slot_missed', `the contribution to round ${number} was not ready in time for its slot`, {
      round: number,
      check: 'timing.slot',
    });
  }

  try {
    await router.store.unlocked();
    chargeAndRecord(router, accepted, built, slot.seenAtMs);
  } catch (error) {
    void cancelClaimWithRetry(router, key, signal);
    throw error;
  }
  router.exposure.recordContribution(number, built.counts);
  updateBudgetGauges(router);
  router.log.info({ round: number }, 'contribution prepared');
  return key;
}

/** Charges the budget and stores the contribution in the journal, in one transaction. */
function chargeAndRecord(
  router: VerificationParts & Pick<Node, 'config'>,
  accepted: AcceptedRound,
  built: Prepared,
  seenAtMs: number,
): void {
  // Check again, because the fleet documents and the ledger may have changed. Use the time of the first check. With
  // the current time, a coordinator could backdate the round so that only a node with little data passes.
  const round = verifyRound(router, accepted.open, accepted.checkedAtMs);
  const { events } = recordContribution(getRouterState(router.store), router.context, round, built, seenAtMs);
  const { observations, wasStoreFull } = built;
  // The coordinator can delay the check after `seenAtMs` by withholding documents, and the claim follows the check.
  const facts = { observations, claimedAtMs: accepted.checkedAtMs };
  router.store.journal.append(
    events.map((event) => (event.type === 'contribution-prepared' ? { ...event, ...facts } : event)),
    () => router.store.budgetHistory.recordLimits(round.config, findChargedLimits(round, router.config, wasStoreFull)),
  );
}

/** Returns claimed data to the store as soon as the database is unlocked. If that fails, the next start does so. */
async function cancelClaimWithRetry(
  { store, claims, log }: Pick<PreparationParts, 'claims' | 'log' | 'store'>,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      await store.unlocked(Infinity);
      claims.settle(key, 'unused');
      return;
    } catch (error) {
      if (error instanceof SecaggError && error.code === 'unavailable') continue;
      if (!signal.aborted)
        log.error({ error }, 'failed to release prepared data; it will be released at the next start');
      return;
    }
  }
}
