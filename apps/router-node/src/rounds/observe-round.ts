/** Verifies and stores the result of one round that this node did not join. */
import {
  decisionProofOf,
  observeAttested,
  observeRound as verifyObserved,
  ofRoundKey,
  proofOfRound,
  verifyDecidedRound,
} from '@secagg/protocol';
import { countDecided } from '@secagg/protocol/internal';
import { certificateMessage, type DecisionProof, rosterMessage, roundConfigMessage, type Signed } from '@secagg/schema';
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

/**
 * Uses the attested outcome if possible, and otherwise the full transcript.
 * @throws SecaggError if the transcript is unavailable or invalid
 */
export async function observeRound(
  router: RouterParts,
  key: string,
  signal: AbortSignal,
): Promise<'verified' | 'before-admission'> {
  const { client, contact, store, now } = router;
  const { cluster, round } = ofRoundKey(key);
  const newest = () => store.aggregates.latestRound(cluster) ?? 0;
  const wait = new OutcomeWait(router, key, () => fetchSize(router, key, signal));
  const attested = await fetchAttested(router, wait, true, signal);
  const storeAttested = async (): Promise<boolean> => {
    if (!attested?.terms) return false;
    await refreshFor(router, attested.terms.announcement, signal);
    // Only the transcript shows whether an earlier roster included this node.
    const { roster_version: version } = roundConfigMessage.decode(attested.terms.announcement.body);
    if (version < getRouterState(router).view.roster.version) return false;
    const opened = observeAttested(getRouterState(router), attested, { cluster, round }, newest(), now());
    const result = buildResult(router, opened, false);
    if (needsRecord(result)) return false;
    const { documents } = getRouterState(router).view;
    if (!(await isProvenAbsent(router, wait, opened, signal))) return false;
    await store.unlocked();
    storeObserved(router, key, result, proofOfRound(documents, opened.round, opened.decision));
    return true;
  };
  if (await tryAttested(router, key, signal, storeAttested)) return 'verified';
  const transcript = await contact.ask('transcript', () => client.transcript(cluster, round, { signal }));
  await refreshFor(router, transcript.announcement, signal);
  const shown = await audit(getRouterState(router).view, transcript, { cluster, round }, signal);
  const isForgotten = shown.kind === 'opened' && (await chargeIfForgotten(router, shown));
  if (precedesAdmission(router, transcript.roster)) return 'before-admission';
  const audited = verifyObserved(getRouterState(router), transcript, { cluster, round }, newest(), now(), shown);
  if (audited.kind === 'opened')
    storeObserved(router, key, buildResult(router, audited, false, isForgotten), decisionProofOf(transcript));
  return 'verified';
}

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
