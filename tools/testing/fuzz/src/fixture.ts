/**
 * The fuzzer's fixture: a fleet with a round in every phase, and all messages sent along the way, which serve as seeds
 * for mutation. The fixture is derived from the seed, so findings are reproducible. It is kept in one file because all
 * messages are recorded from the same rounds.
 */
import { signMessage } from '@secagg/crypto';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { auditTranscript } from '@secagg/protocol';
import { receiptEvidence } from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { evidenceOfTwo } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { decisionProofOf } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { inclusionProof, listOfTranscript } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { type OpenedViews, openViews } from '@secagg/protocol/internal/core/member/check-views';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { roundKey, type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type LocalCoordinator } from '@secagg/protocol/internal/local/local-coordinator';
import { LocalFleet, type LocalFleetOptions } from '@secagg/protocol/internal/local/local-fleet';
import { type LocalMember } from '@secagg/protocol/internal/local/local-member';
import { type LocalRouter } from '@secagg/protocol/internal/local/local-router';
import {
  type Bytes,
  type ClusterPolicy,
  type Contribution,
  type MemberIndex,
  type PartyId,
  type RandomBytes,
  type Signed,
  type Transcript,
  transcriptMessage,
} from '@secagg/schema';
import { epochCertificateMessage, epochSignatureMessage } from '@secagg/schema/internal/messages/epoch';
import { evidenceMessage, receiptEvidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { progressProofMessage } from '@secagg/schema/internal/messages/progress-proof';
import {
  abortRequestMessage,
  closingMessage,
  contributionMessage,
  decisionMessage,
  headerMessage,
  memberViewsMessage,
  outcomeMessage,
  quarantineMessage,
  receiptMessage,
  voteBodyMessage,
  voteMessage,
} from '@secagg/schema/internal/messages/round';
import {
  attestedOutcomeMessage,
  decisionProofMessage,
  inclusionProofMessage,
} from '@secagg/schema/internal/messages/transcript';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { Recorder, recordFleet, recordTotal } from './fleet-messages';
import { decodeCached, isMessage } from './mutate/message';
import { listPlaces } from './mutate/values';

export const now = Date.UTC(2026, 0, 1);
const ROUTERS = 6;
/** In the collecting round, contributions from this index onwards are built but not sent. */
const FIRST_UNSENT_INDEX = 3;
const COMMITTEE = { size: 4, threshold: 2 } as const;
/** The phase at which a round is held. Member messages that would advance it further are recorded but not delivered. */
type Reach = (typeof ORDER)[number];
const ORDER = ['collecting', 'checking', 'voting', 'answering', 'published'] as const;

export interface Fixture {
  readonly fleet: LocalFleet;
  readonly random: RandomBytes;
  /** Round keys by phase. The `aborting` round has too few contributions. */
  readonly rounds: Readonly<Record<Reach | 'aborting' | 'aborted', string>>;
  /** Encoded messages by type. */
  readonly messages: ReadonlyMap<string, readonly Bytes[]>;
  readonly files: ReadonlyMap<string, Bytes>;
  /** Vote keys, by member index in the rounds' epoch. */
  readonly voteSecrets: readonly Bytes[];
  readonly memberOf: (index: number) => LocalMember;
  /** Returns a member's view of a round, with the seeds that the member could decrypt. */
  readonly opened: (round: string, index: number) => OpenedViews;
}

/** Returns the encoded messages of a type. If a round key is given, prefers messages that refer to that round. */
export function getMessages(fixture: Fixture, type: string, key?: string): readonly Bytes[] {
  const all = fixture.messages.get(type) ?? [];
  if (key === undefined) return all;
  const round = Number(key.slice(key.lastIndexOf('/') + 1));
  const ofRound = all.filter((bytes) => refersToRound(bytes, round));
  return ofRound.length > 0 ? ofRound : all;
}

/** Returns whether a message, or a message nested in it, has the given `round`. */
const refersToRound = (bytes: Bytes, round: number): boolean =>
  listPlaces(decodeCached(bytes) ?? null).some(({ key, value }) =>
    key === 'round' ? value === round : isMessage(value) && refersToRound(value, round),
  );

/** Wraps the coordinator to record the members' messages and deliver them only up to each round's target phase. */
function gate(
  coordinator: LocalCoordinator,
  reach: ReadonlyMap<string, Reach>,
  record: Recorder,
  pass: { seats: number; signatures: number },
): LocalCoordinator {
  const beyond = (key: string, phase: Reach) => ORDER.indexOf(reach.get(key) ?? 'published') > ORDER.indexOf(phase);
  const front = Object.create(coordinator) as LocalCoordinator;
  const own: Partial<LocalCoordinator> = {
    work: (member, nowMs) => record.add('work', coordinator.work(member, nowMs)),
    views: (key, member) => {
      const bytes = record.add('member-views', coordinator.views(key, member));
      const { closing } = memberViewsMessage.decode(bytes);
      if (closing) record.signed(closingMessage.type, closing);
      return bytes;
    },
    takeSeat: (seat, nowMs) => {
      record.signed('seat', seat);
      if (pass.seats-- > 0) coordinator.takeSeat(seat, nowMs);
    },
    takeEpochSignature: (signature, nowMs) => {
      record.add('epoch-signature', epochSignatureMessage.encode(signature));
      if (pass.signatures-- > 0) coordinator.takeEpochSignature(signature, nowMs);
    },
    takeReport: (key, signed) => {
      record.signed('report', signed);
      if (beyond(key, 'checking')) coordinator.takeReport(key, signed);
    },
    takeVote: (key, vote, nowMs) => {
      record.add('vote-envelope', voteMessage.encode(vote));
      record.add('vote', vote.body);
      if (beyond(key, 'voting')) coordinator.takeVote(key, vote, nowMs);
    },
    takeTransfer: (key, signed) => {
      record.signed('seed-transfer', signed);
      if (beyond(key, 'answering')) coordinator.takeTransfer(key, signed);
    },
    takeAnswer: (key, body, nowMs) => {
      record.add('answer-body', body);
      if (beyond(key, 'answering')) coordinator.takeAnswer(key, body, nowMs);
    },
  };
  return Object.assign(front, own);
}

export const plan = {
  keys: ['m:a', 'm:b'],
  fields: defaultFields(),
  maxRequestsPerRouter: 1000,
  minParticipantsPerGroup: 2,
  maxParticipants: 64,
  groups: 1,
  combination: 'sum' as const,
  privacy: { unit: 'request' as const, rho: 0.5, deltaInverse: 1_000_000 },
  sendDelayMs: 0,
};

/** Encodes the header of a changed contribution, with digests that match its new contents. */
export const recomputeHeader = ({ header, ciphertext, commitments, boxes }: Contribution): Bytes =>
  headerMessage.encode({
    ...headerMessage.decode(header.body),
    ciphertext_digest: domainHash('ciphertext-digest', ciphertext),
    commitments_digest: domainHash('commitments-digest', commitments),
    box_digests: boxes.map((box) => domainHash('box-digest', box.encapsulation, box.ciphertext)),
  });

/** Corrupts one member's box, so that other members have to transfer the seeds. */
function withBadBox(bytes: Bytes, secretKey: Bytes, member: number, fleet: string): Bytes {
  const contribution = contributionMessage.decode(bytes);
  const boxes = contribution.boxes.map((box, i) =>
    i === member ? { ...box, ciphertext: new Uint8Array(box.ciphertext.length) } : box,
  );
  const header = envelope(headerMessage.type, fleet, recomputeHeader({ ...contribution, boxes }), secretKey);
  return contributionMessage.encode({ ...contribution, boxes, header });
}

/** The parts of a fixture that depend on the cluster's policy. `index` identifies a router. */
export interface Variant {
  readonly cluster?: Partial<ClusterPolicy>;
  readonly policy?: LocalFleetOptions['policy'];
  readonly buildVector: (round: VerifiedRound, index: number) => Float64Array;
  /** Returns a malicious router's contribution, or undefined for an honest router. */
  readonly forge?: (round: VerifiedRound, router: LocalRouter, index: number, random: RandomBytes) => Bytes | undefined;
}

const basic: Variant = { buildVector: ({ dimension }, index) => new Float64Array(dimension).fill(index + 1) };

export function createFixture(seed: string, { cluster, policy, buildVector, forge }: Variant = basic): Fixture {
  const random = unsafeSeededRandom(seed);
  const fleet = new LocalFleet({ routers: ROUTERS, committee: COMMITTEE, cluster, policy, random, nowMs: now });
  const { coordinator, members, routers, view } = fleet;
  const coordinatorKey = coordinator.context.identity.secretKey;
  const record = new Recorder();
  const receipts: Signed[] = [];
  const reach = new Map<string, Reach>();
  const pass = { seats: Infinity, signatures: Infinity };
  const front = gate(coordinator, reach, record, pass);
  const work = (at: number, turns = 6) => {
    for (let turn = 0; turn < turns; turn++) {
      coordinator.tick(at);
      for (const member of members) member.work(front, at);
    }
  };
  fleet.startEpoch(now);

  const announce = (goal: Reach, contributors: number, durationMs = 1000): string => {
    const { key } = fleet.announce({ ...plan, durationMs }, now);
    reach.set(key, goal);
    record.add('open-round', coordinator.open(key));
    const round = roundOf(coordinator.state, key).verified;
    record.signed('round-config', round.announcement);
    routers.slice(0, contributors).forEach((router, i) => {
      const forged = forge?.(round, router, i, random);
      const built = forged ?? router.contribution(coordinator, key, buildVector(round, i), now);
      const bytes =
        i === 0 && (goal === 'answering' || goal === 'published')
          ? withBadBox(built, router.identity.secretKey, 3, view.fleet)
          : built;
      record.add('contribution-body', bytes);
      record.add('contribution', contributionMessage.decode(bytes).header.body);
      if (goal === 'collecting' && i >= FIRST_UNSENT_INDEX) return;
      const receipt = coordinator.contribute(key, bytes);
      record.signed('receipt', receipt);
      const { header_hash: _held, ...refused } = receiptMessage.decode(receipt.body);
      const notice = { ...refused, until_round: refused.round };
      record.signed(quarantineMessage.type, signDocument(quarantineMessage, view.fleet, notice, coordinatorKey));
      receipts.push(receipt);
      if (bytes === built && !forged) router.keepReceipt(key, receipt);
    });
    return key;
  };
  const rounds = {
    published: announce('published', 5),
    aborted: announce('published', 1),
    aborting: announce('checking', 1),
    answering: announce('answering', 5),
    voting: announce('voting', 5),
    checking: announce('checking', 5),
    collecting: announce('collecting', 5, 3_600_000),
  };
  work(now + 1000);

  const state = coordinator.state;
  const roundAt = (key: string) => roundOf(state, key);
  for (const key of [rounds.answering, rounds.published, rounds.aborted])
    record.add('decision', decisionMessage.encode(roundAt(key).decision?.decision as never));
  for (const key of [rounds.answering, rounds.voting, rounds.published])
    record.signed('proposal', roundAt(key).proposal?.signed as Signed);
  record.signed(abortRequestMessage.type, roundAt(rounds.aborting).abortRequest as Signed);
  for (const { body } of roundAt(rounds.published).answers.values()) record.signed('answer', body.answer);
  const transcripts = [rounds.published, rounds.aborted].map((key) =>
    transcriptMessage.decode(record.add('transcript', coordinator.publish(key))),
  );
  proofs(record, fleet, transcripts, receipts[0]);

  // Start one epoch that lacks two signatures, and then one that lacks a seat.
  for (const [seats, signatures] of [
    [4, 2],
    [3, 0],
  ]) {
    Object.assign(pass, { seats, signatures });
    coordinator.commit(startEpoch(state, 3_600_000, now));
    work(now + 1000, 3);
  }
  for (const [, epoch] of state.epochs) if (epoch.body) record.add('epoch', epoch.body);
  recordFleet(record, fleet, now);
  for (const [name, key] of Object.entries(rounds)) {
    const { verified, phase, decision, accepted } = roundAt(key);
    const { cluster, round } = verified.config;
    const status = { cluster, round, phase, contributions: accepted.size };
    const proof = name === 'aborted' && { decision: decision?.decision };
    record.add('round-status', roundStatusMessage.encode({ ...status, ...proof }));
  }

  const { body: epoch } = roundAt(rounds.published).verified.epoch;
  record.add('epoch-certificate', epochCertificateMessage.encode(roundAt(rounds.published).verified.epoch.certificate));
  const memberOf = (index: number) =>
    members.find(({ identity }) => identity.id === epoch.members[index].id) as LocalMember;
  const secrets = epoch.members.map(
    (_, index) => memberOf(index).state.seats.get(epoch.epoch)?.secrets as { kemSecret: Bytes; voteSecret: Bytes },
  );
  const voteSecrets = secrets.map(({ voteSecret }) => voteSecret);
  const opened = (key: string, index: number) => {
    const { views } = memberViewsMessage.decode(coordinator.views(key, index as MemberIndex));
    return openViews(roundAt(key).verified, index as MemberIndex, secrets[index].kemSecret, views);
  };
  misbehaviour(record, fleet, receipts[0], rounds.published, voteSecrets);
  const audited = auditTranscript(fleet.authority.publicKey, transcripts[0]);
  if (audited.kind !== 'opened') throw new Error('expected the fixture round to be opened');
  const files = splitTranscript(fleet.authority.publicKey, transcripts[0], publishedResult(audited));
  return { fleet, random, rounds, messages: record.messages, files, voteSecrets, memberOf, opened };
}

/**
 * Records decision proofs for a published and an aborted round, inclusion proofs for an included, an excluded and an
 * absent router, and evidence of receipts that were not honoured.
 */
function proofs(record: Recorder, fleet: LocalFleet, transcripts: readonly Transcript[], receipt: Signed): void {
  const { coordinator, members } = fleet;
  const [published] = transcripts;
  for (const transcript of transcripts)
    record.add(decisionProofMessage.type, decisionProofMessage.encode(decisionProofOf(transcript)));
  const progress = { v: 1, epoch_certificate: published.epoch_certificate, decision: published.decision } as const;
  record.add(progressProofMessage.type, progressProofMessage.encode(progress));
  const list = listOfTranscript(published);
  const key = roundKey(list.cluster, list.round);
  for (const member of members) member.attest(coordinator, key);
  const attested = record.add(attestedOutcomeMessage.type, coordinator.outcome(key));
  for (const { body } of attestedOutcomeMessage.decode(attested).outcomes) record.add(outcomeMessage.type, body);
  recordTotal(record, fleet, key);
  const [included, absent] = ['router-1', 'router-1a'].map((router) => inclusionProof(list, router as PartyId));
  const leaf = { header: list.all.bodies[0], index: 0, path: list.all.tree.proof(0), reports: [...list.reports] };
  const leftOut = { ...included, standing: { kind: 'left-out' as const, ...leaf } };
  for (const proof of [included, absent, leftOut])
    record.add(inclusionProofMessage.type, inclusionProofMessage.encode(proof));
  const { secretKey } = coordinator.context.identity;
  for (const { router, standing } of [absent, included]) {
    // Forge a receipt for a contribution that was never sent, either by an absent router or in place of a real one.
    const other = { ...receiptMessage.decode(receipt.body), router, header_hash: new Uint8Array(32) };
    const forged = signDocument(receiptMessage, fleet.view.fleet, other, secretKey);
    record.add(receiptEvidenceMessage.type, receiptEvidence(published, forged, standing));
  }
}

/** Records evidence of equivocation: two conflicting receipts, and two conflicting votes from one member. */
function misbehaviour(
  record: Recorder,
  { coordinator, view }: LocalFleet,
  receipt: Signed,
  key: string,
  voteSecrets: readonly Bytes[],
): void {
  const { id, secretKey } = coordinator.context.identity;
  const other = { ...receiptMessage.decode(receipt.body), header_hash: new Uint8Array(32) };
  const receipts = [receipt, signDocument(receiptMessage, view.fleet, other, secretKey)] as const;
  const { verified, votes: held } = roundOf(coordinator.state, key);
  const { epoch } = verified;
  const [{ vote }] = held.values();
  const { v, fleet, cluster, round, epoch_hash, config_hash } = voteBodyMessage.decode(vote.body);
  const abort = { v, fleet, cluster, round, epoch_hash, config_hash, kind: 'abort', reason: 'policy' } as const;
  const votes = [vote, signDocument(voteBodyMessage, fleet, abort, voteSecrets[vote.member])] as const;
  const accusations = [
    { kind: 'two-receipts', party: id, statements: receipts },
    { kind: 'two-votes', party: epoch.body.members[vote.member].id, statements: votes, epoch: epoch.certificate },
  ] as const;
  for (const accusation of accusations) record.add(evidenceMessage.type, evidenceOfTwo(view, accusation) as Bytes);
}

/** Signs an arbitrary body, as a malicious peer with a valid key could. */
export const envelope = (type: string, fleet: string, body: Bytes, secretKey: Bytes): Signed => ({
  body,
  signature: signMessage(secretKey, { type, fleet }, body),
});
