/** Verifies and stores the result of one round that this node did not join. */
import {
  decisionProofOf,
  proofOfRound,
  verifyDecidedRound,
} from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { observeAttested } from '@secagg/protocol/internal/accountability/proofs/observed-outcome';
import { type OpenedSums } from '@secagg/protocol/internal/core/result/audited-round';
import { countDecided } from '@secagg/protocol/internal/core/round/attestation-time';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { observeRound as verifyObserved } from '@secagg/protocol/internal/core/router/check-round';
import { type RouterContext } from '@secagg/protocol/internal/core/router/state';
import { type AttestedOutcome, type DecisionProof, type Signed } from '@secagg/schema';
import { certificateMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { audit } from '../fleet/audit';
import { type MisbehaviourTracker } from '../fleet/misbehaviour-tracker';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { chargeIfForgotten, isProvenAbsent } from './forgotten-rounds';
import { OutcomeWait, type RoundSize, type WaitParts } from './outcome-wait';
import {
  type AnnouncementParts,
  announceResult,
  buildResult,
  fetchAttested,
  needsRecord,
  type Result,
  storeResult,
  tryAttested,
} from './results';
import { getRouterState } from './router-state';

type Outcome = 'verified' | 'before-admission';

export type ObserverParts = ObservedResultParts & WaitParts;

/**
 * Uses the attested outcome if possible, and otherwise the full transcript.
 * @throws SecaggError if the transcript is unavailable or invalid
 */
export async function observeRound(router: ObserverParts, key: string, signal: AbortSignal): Promise<Outcome> {
  const wait = new OutcomeWait(router, key, () => fetchSize(router, key, signal));
  const attested = await fetchAttested(router.log, wait, { includesTerms: true }, signal);
  const isStored = await tryAttested(router, key, signal, () => observeFromOutcome(router, wait, attested, signal));
  return isStored ? 'verified' : observeFromTranscript(router, key, signal);
}

type ObservedResultParts = AnnouncementParts & RefreshParts;

/**
 * @returns false if the full transcript is needed
 * @throws SecaggError if the outcome is invalid
 */
async function observeFromOutcome(
  router: ObservedResultParts,
  wait: OutcomeWait,
  attested: AttestedOutcome | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  if (!attested?.terms) return false;
  await refreshFor(router, attested.terms.announcement, signal);
  // Only the transcript shows whether an earlier roster included this node.
  if (namesEarlierRoster(router.store, attested.terms.announcement)) return false;
  const opened = verifyOutcome(router.now, router.store, wait.key, attested);
  const result = buildResult(router, opened, { isOurs: false });
  if (needsRecord(result)) return false;
  return storeIfAbsent(router, wait, opened, result, signal);
}

const namesEarlierRoster = (store: RouterStore, announcement: Signed): boolean =>
  roundConfigMessage.decode(announcement.body).roster_version < getRouterState(store).view.roster.version;

function verifyOutcome(now: () => number, store: RouterStore, key: string, attested: AttestedOutcome): OpenedSums {
  const { cluster, round } = ofRoundKey(key);
  const latest = getLatestRound(store, cluster);
  return observeAttested(getRouterState(store), attested, { cluster, round }, latest, now());
}

/** @returns false, without storing the result, unless the round provably lacks a contribution of this node */
async function storeIfAbsent(
  router: AnnouncementParts,
  wait: OutcomeWait,
  opened: OpenedSums,
  result: Result,
  signal: AbortSignal,
): Promise<boolean> {
  // Read the documents that verified the outcome now, because the node can receive later ones while it waits.
  const { documents } = getRouterState(router.store).view;
  if (!(await isProvenAbsent(router.context, router.log, wait, opened, signal))) return false;
  await router.store.unlocked();
  storeObserved(router, wait.key, result, proofOfRound(documents, opened.round, opened.decision));
  return true;
}

async function observeFromTranscript(
  router: ObservedResultParts & Pick<Node, 'client' | 'contact'>,
  key: string,
  signal: AbortSignal,
): Promise<Outcome> {
  const { client, contact, now } = router;
  const { cluster, round } = ofRoundKey(key);
  const transcript = await contact.ask('transcript', () => client.transcript(cluster, round, { signal }));
  await refreshFor(router, transcript.announcement, signal);
  const shown = await audit(getRouterState(router.store).view, transcript, { cluster, round }, signal);
  const isForgotten = shown.kind === 'opened' && (await chargeIfForgotten(router, shown));
  if (precedesAdmission(router.context, router.store, transcript.roster)) return 'before-admission';
  const latest = getLatestRound(router.store, cluster);
  const audited = verifyObserved(getRouterState(router.store), transcript, { cluster, round }, latest, now(), shown);
  if (audited.kind === 'opened') {
    const result = buildResult(router, audited, { isOurs: false, isForgotten });
    storeObserved(router, key, result, decisionProofOf(transcript));
  }
  return 'verified';
}

const getLatestRound = (store: RouterStore, cluster: string): number => store.aggregates.latestRound(cluster) ?? 0;

/** Learns the size of a round from its decision. Returns undefined if the round's documents require the transcript. */
async function fetchSize(
  router: RefreshParts & Pick<Node, 'client' | 'contact'>,
  key: string,
  signal: AbortSignal,
): Promise<RoundSize | undefined> {
  const { cluster, round } = ofRoundKey(key);
  const { client, contact } = router;
  const proof = await contact.breaker.send(() =>
    contact.track(client.decision(cluster, round, { signal }), 'decision'),
  );
  await refreshFor(router, proof.announcement, signal);
  const { view } = getRouterState(router.store);
  const { policy_version: policyVersion, roster_version: rosterVersion } = roundConfigMessage.decode(
    proof.announcement.body,
  );
  if (policyVersion < view.policy.version || rosterVersion < view.roster.version) return undefined;
  const { verified, decision } = verifyDecidedRound(view.authorityKey, proof, view);
  return { round: verified, contributions: countDecided(decision) };
}

/** @param roster the roster of an audited transcript */
function precedesAdmission(context: RouterContext, store: RouterStore, roster: Signed): boolean {
  const { version, certificates } = rosterMessage.decode(roster.body);
  return (
    version < getRouterState(store).view.roster.version &&
    !certificates.some(({ body }) => certificateMessage.decode(body).id === context.identity.id)
  );
}

interface RefreshParts extends Pick<Node, 'fleet'> {
  readonly misbehaviour: MisbehaviourTracker;
  readonly store: RouterStore;
}

/**
 * Fetches the documents that a round names.
 * @throws SecaggError `excluded` if the coordinator is excluded for misbehaviour
 */
async function refreshFor(router: RefreshParts, announcement: Signed, signal: AbortSignal): Promise<void> {
  const config = roundConfigMessage.decode(announcement.body);
  await router.fleet.catchUp(getRouterState(router.store).view, config, signal);
  router.misbehaviour.check(getRouterState(router.store).view, config.coordinator);
  await router.store.unlocked();
}

function storeObserved(router: AnnouncementParts, key: string, result: Result, decision: DecisionProof): void {
  const { store, log, now } = router;
  // After a forged status, the node can join a round while it waits for the outcome. Settlement then stores the result.
  if (getRouterState(store).participations.has(key)) return;
  store.durably('aggregate-observed', () => {
    storeResult(now, store, result);
    store.decided.put(key, decision, now());
  });
  const { cluster, round } = ofRoundKey(key);
  // The history immediately deletes a round that is older than its retention period.
  if (result.known && !store.history.list(cluster).includes(round)) router.roundFeed.recordMissed(round);
  else router.roundFeed.missed.delete(round);
  announceResult(router, result);
  const { participant_count: participants } = result.published.signal;
  log.info({ round, participants }, 'verified a round in which this node did not take part');
}
