/** Verifies and stores the result of one round that this node did not join. */
import {
  countDecided,
  decisionProofOf,
  observeAttested,
  observeRound as verifyObserved,
  ofRoundKey,
  type OpenedSums,
  proofOfRound,
  verifyDecidedRound,
} from '@secagg/protocol/internal';
import { type AttestedOutcome, type DecisionProof, type Signed } from '@secagg/schema';
import { certificateMessage, rosterMessage, roundConfigMessage } from '@secagg/schema/internal';
import { audit } from '../fleet/audit';
import { chargeIfForgotten, isProvenAbsent } from './forgotten-rounds';
import { OutcomeWait, type RoundSize } from './outcome-wait';
import {
  announceResult,
  buildResult,
  fetchAttested,
  needsRecord,
  type Result,
  storeResult,
  tryAttested,
} from './results';
import { type RouterParts, getRouterState } from './router-parts';

type Outcome = 'verified' | 'before-admission';

/**
 * Uses the attested outcome if possible, and otherwise the full transcript.
 * @throws SecaggError if the transcript is unavailable or invalid
 */
export async function observeRound(router: RouterParts, key: string, signal: AbortSignal): Promise<Outcome> {
  const wait = new OutcomeWait(router, key, () => fetchSize(router, key, signal));
  const attested = await fetchAttested(router, wait, { includesTerms: true }, signal);
  const isStored = await tryAttested(router, key, signal, () => observeFromOutcome(router, wait, attested, signal));
  return isStored ? 'verified' : observeFromTranscript(router, key, signal);
}

/**
 * @returns false if the full transcript is needed
 * @throws SecaggError if the outcome is invalid
 */
async function observeFromOutcome(
  router: RouterParts,
  wait: OutcomeWait,
  attested: AttestedOutcome | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  if (!attested?.terms) return false;
  await refreshFor(router, attested.terms.announcement, signal);
  // Only the transcript shows whether an earlier roster included this node.
  if (namesEarlierRoster(router, attested.terms.announcement)) return false;
  const opened = verifyOutcome(router, wait.key, attested);
  const result = buildResult(router, opened, { isOurs: false });
  if (needsRecord(result)) return false;
  return storeIfAbsent(router, wait, opened, result, signal);
}

const namesEarlierRoster = (router: RouterParts, announcement: Signed): boolean =>
  roundConfigMessage.decode(announcement.body).roster_version < getRouterState(router).view.roster.version;

function verifyOutcome(router: RouterParts, key: string, attested: AttestedOutcome): OpenedSums {
  const { cluster, round } = ofRoundKey(key);
  const latest = getLatestRound(router, cluster);
  return observeAttested(getRouterState(router), attested, { cluster, round }, latest, router.now());
}

/** @returns false, without storing the result, unless the round provably lacks a contribution of this node */
async function storeIfAbsent(
  router: RouterParts,
  wait: OutcomeWait,
  opened: OpenedSums,
  result: Result,
  signal: AbortSignal,
): Promise<boolean> {
  // Read the documents that verified the outcome now, because the node can receive later ones while it waits.
  const { documents } = getRouterState(router).view;
  if (!(await isProvenAbsent(router, wait, opened, signal))) return false;
  await router.store.unlocked();
  storeObserved(router, wait.key, result, proofOfRound(documents, opened.round, opened.decision));
  return true;
}

async function observeFromTranscript(router: RouterParts, key: string, signal: AbortSignal): Promise<Outcome> {
  const { client, contact, now } = router;
  const { cluster, round } = ofRoundKey(key);
  const transcript = await contact.ask('transcript', () => client.transcript(cluster, round, { signal }));
  await refreshFor(router, transcript.announcement, signal);
  const shown = await audit(getRouterState(router).view, transcript, { cluster, round }, signal);
  const isForgotten = shown.kind === 'opened' && (await chargeIfForgotten(router, shown));
  if (precedesAdmission(router, transcript.roster)) return 'before-admission';
  const latest = getLatestRound(router, cluster);
  const audited = verifyObserved(getRouterState(router), transcript, { cluster, round }, latest, now(), shown);
  if (audited.kind === 'opened') {
    const result = buildResult(router, audited, { isOurs: false, isForgotten });
    storeObserved(router, key, result, decisionProofOf(transcript));
  }
  return 'verified';
}

const getLatestRound = ({ store }: RouterParts, cluster: string): number => store.aggregates.latestRound(cluster) ?? 0;

/** Learns the size of a round from its decision. Returns undefined if the round's documents require the transcript. */
async function fetchSize(router: RouterParts, key: string, signal: AbortSignal): Promise<RoundSize | undefined> {
  const { cluster, round } = ofRoundKey(key);
  const { client, contact } = router;
  const proof = await contact.breaker.send(() =>
    contact.track(client.decision(cluster, round, { signal }), 'decision'),
  );
  await refreshFor(router, proof.announcement, signal);
  const { view } = getRouterState(router);
  const { policy_version: policyVersion, roster_version: rosterVersion } = roundConfigMessage.decode(
    proof.announcement.body,
  );
  if (policyVersion < view.policy.version || rosterVersion < view.roster.version) return undefined;
  const { verified, decision } = verifyDecidedRound(view.authorityKey, proof, view);
  return { round: verified, contributions: countDecided(decision) };
}

/** @param roster the roster of an audited transcript */
function precedesAdmission(router: RouterParts, roster: Signed): boolean {
  const { version, certificates } = rosterMessage.decode(roster.body);
  return (
    version < getRouterState(router).view.roster.version &&
    !certificates.some(({ body }) => certificateMessage.decode(body).id === router.context.identity.id)
  );
}

/**
 * Fetches the documents that a round names.
 * @throws SecaggError `excluded` if the coordinator is excluded for misbehaviour
 */
async function refreshFor(router: RouterParts, announcement: Signed, signal: AbortSignal): Promise<void> {
  const config = roundConfigMessage.decode(announcement.body);
  await router.fleet.catchUp(getRouterState(router).view, config, signal);
  router.misbehaviour.check(getRouterState(router).view, config.coordinator);
  await router.store.unlocked();
}

function storeObserved(router: RouterParts, key: string, result: Result, decision: DecisionProof): void {
  const { store, log, now } = router;
  // After a forged status, the node can join a round while it waits for the outcome. Settlement then stores the result.
  if (getRouterState(router).participations.has(key)) return;
  store.durably('aggregate-observed', () => {
    storeResult(router, result);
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
