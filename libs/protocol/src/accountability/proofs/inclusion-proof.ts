/**
 * The verified status of a router's contribution in a decided round. Verifying it does not require the other
 * contributions (docs/design/protocol.md, "Inclusion proof").
 */
import { type MerkleTree, merkleTree, verifyInclusion } from '@secagg/crypto';
import { type ProvenLeaf, verifyNeighbours } from '@secagg/crypto/internal/transcript/merkle';
import {
  type Bytes,
  type ContributionHeader,
  type Decision,
  type InclusionProof,
  type PartyId,
  type Report,
  SecaggError,
  type Signed,
  type Transcript,
} from '@secagg/schema';
import {
  headerMessage,
  reportMessage,
  roundConfigMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { type HeaderLeaf, type Standing } from '@secagg/schema/internal/messages/transcript';
import { sameBytes } from '../../core/wire/documents';
import {
  bitOf,
  type CheckedHeader,
  checkReporters,
  type ContributionSet,
  deriveSet,
  headerHash,
  headerHashOf,
  openReport,
  reportsHash,
  type VerifiedDecision,
  verifyDecision,
} from '../../core/round/decision';
import { groupOf, type VerifiedRound } from '../../core/round/verified-round';
import { deriveEpoch } from '../../core/epoch/verified-epoch';
import { findPosition } from '../../core/collections';

export type VerifiedStanding =
  | { readonly kind: 'included'; readonly headerHash: Bytes; readonly group: number; readonly size: number }
  | { readonly kind: 'left_out'; readonly headerHash: Bytes; readonly reason: 'unusable' | 'group_too_small' }
  | { readonly kind: 'absent' };

export interface VerifiedInclusion {
  readonly decision: VerifiedDecision;
  readonly standing: VerifiedStanding;
}

/**
 * Verifies an inclusion proof for a router in this round.
 * @param round The round, already verified against the authority's key.
 * @throws SecaggError `wrong_config` if the proof is for another round or router, `bad_proof` if a Merkle path or a
 * neighbour is invalid, `no_decision`, or any error from verifying the decision or the reports.
 */
export function verifyInclusionProof(round: VerifiedRound, router: PartyId, proof: InclusionProof): VerifiedInclusion {
  const { config } = round;
  if (proof.cluster !== config.cluster || proof.round !== config.round || proof.router !== router)
    throw new SecaggError('wrong_config', 'the inclusion proof is for a different round or router', round.at);
  const decision = verifyDecision(round, proof.decision);
  return { decision, standing: verifyStanding(round, decision, router, proof.standing) };
}

/**
 * Verifies whether a router's contribution was included, left out or absent. This function does not check that the list
 * is sorted or that the set follows from the reports. Every honest voter has checked both, and every quorum contains an
 * honest member.
 * @throws The same errors as {@link verifyInclusionProof}.
 */
export function verifyStanding(
  round: VerifiedRound,
  decision: VerifiedDecision,
  router: PartyId,
  standing: Standing,
): VerifiedStanding {
  const { body } = decision;
  if (body.kind !== 'ready')
    throw new SecaggError('no_decision', 'the round was aborted, so it includes no contributions', round.at);
  const group = groupOf(round.config, router);
  const decided = body.groups.find((entry) => entry.group === group);
  if (standing.kind === 'included') {
    const hash = openOwnLeaf(round, router, standing);
    if (!decided || !isInTree(standing, hash, decided.size, decided.set_root))
      rejectProof(round, `the proof does not show ${router} in the decided set`);
    return { kind: 'included', headerHash: hash, group, size: decided.size };
  }
  const { reports, root, count } = openReports(round, body.reports_hash, standing.reports);
  if (standing.kind === 'absent') {
    checkAbsence(round, router, standing, { root, count });
    return { kind: 'absent' };
  }
  const hash = openOwnLeaf(round, router, standing);
  if (!isInTree(standing, hash, count, root))
    rejectProof(round, `the proof does not show ${router} in the list of contributions`);
  const usable = reports.filter((report) => bitOf(report.usable, standing.index)).length;
  const unusable = usable < round.epoch.usableThreshold;
  const at = { party: router, ...round.at };
  if (!unusable && decided)
    throw new SecaggError('no_decision', `the reports do not justify leaving ${router} out of the set`, at);
  return { kind: 'left_out', headerHash: hash, reason: unusable ? 'unusable' : 'group_too_small' };
}

function rejectProof(round: VerifiedRound, what: string): never {
  throw new SecaggError('bad_proof', what, round.at);
}

/**
 * Verifies the proposed reports, which must all cover the same list.
 * @throws SecaggError `no_decision` if the decision was based on other reports.
 */
function openReports(
  round: VerifiedRound,
  hash: Bytes,
  signed: readonly Signed[],
): { reports: Report[]; root: Bytes; count: number } {
  if (!sameBytes(reportsHash(signed), hash))
    throw new SecaggError('no_decision', 'the decision was based on different reports', round.at);
  const { headers_root: root, count } = reportMessage.decode(signed[0].body);
  const reports = signed.map((entry) => openReport(round, root, count, entry));
  checkReporters(round, reports);
  return { reports, root, count };
}

function checkAbsence(
  round: VerifiedRound,
  router: PartyId,
  { before, after }: Extract<Standing, { kind: 'absent' }>,
  list: { root: Bytes; count: number },
): void {
  const [left, right] = [before, after].map((found) => found && openLeaf(round, found));
  if ((left && !(left.header.router < router)) || (right && !(router < right.header.router)))
    rejectProof(round, `${router} does not sort between the neighbours in the proof`);
  if (!verifyNeighbours(left?.proven, right?.proven, list.count, list.root))
    rejectProof(round, 'the neighbours in the proof are not adjacent in the list of contributions');
}

function openOwnLeaf(round: VerifiedRound, router: PartyId, found: HeaderLeaf): Bytes {
  const { header, proven } = openLeaf(round, found);
  if (header.router !== router) rejectProof(round, `expected a proof for ${router}, got one for ${header.router}`);
  return proven.leaf;
}

function openLeaf(
  round: VerifiedRound,
  { header: body, index, path }: HeaderLeaf,
): { header: ContributionHeader; proven: ProvenLeaf } {
  const header = headerMessage.decode(body);
  if (!sameBytes(header.config_hash, round.configHash))
    rejectProof(round, 'the proof contains a contribution to a different round');
  return { header, proven: { leaf: headerHashOf(body), index, path } };
}

const isInTree = ({ index, path }: HeaderLeaf, hash: Bytes, size: number, root: Bytes): boolean =>
  verifyInclusion(hash, index, size, path, root);

/**
 * Merkle trees over the contribution list and the decided set of a `ready` round, so that building an inclusion proof
 * is only a lookup (docs/design/protocol.md, "Inclusion proof").
 */
export interface DecidedList {
  readonly cluster: InclusionProof['cluster'];
  readonly round: InclusionProof['round'];
  readonly decision: Decision;
  readonly reports: readonly Signed[];
  /** The tree over all contributions, sorted by router id. */
  readonly all: HeaderTree;
  /** The group of each contribution, in the same order as `all`. */
  readonly groupOf: readonly number[];
  /** The tree for each decided group. */
  readonly groups: ReadonlyMap<number, HeaderTree>;
}

interface HeaderTree {
  /** Router ids in increasing order. */
  readonly routers: readonly PartyId[];
  /** Header bodies in the same order as `routers`. */
  readonly bodies: readonly Bytes[];
  readonly tree: MerkleTree;
}

export interface DecidedParts {
  /** All headers in the round, sorted by router id. */
  readonly headers: readonly CheckedHeader[];
  /** The set derived from the headers and reports. */
  readonly set: ContributionSet;
  /** The reports that the decision was based on. */
  readonly reports: readonly Signed[];
  readonly decision: Decision;
}

/**
 * Builds the Merkle trees for a decided round.
 * @throws SecaggError `no_decision` if the decision is not `ready`.
 */
export function decidedList({ headers, set, reports, decision }: DecidedParts): DecidedList {
  const body = voteBodyMessage.decode(decision.body);
  if (body.kind !== 'ready')
    throw new SecaggError('no_decision', 'the round was aborted, so no sums were opened', { round: body.round });
  return {
    cluster: body.cluster,
    round: body.round,
    decision,
    reports,
    all: headerTree(headers),
    groupOf: headers.map(({ header }) => header.group),
    groups: new Map(set.groups.map(({ group, members }) => [group, headerTree(members)])),
  };
}

/**
 * Builds the Merkle trees from a published transcript. This function verifies nothing, so pass only a transcript that
 * you produced or audited.
 */
export function listOfTranscript(transcript: Omit<Transcript, 'v'>): DecidedList {
  const { contributions, epoch_certificate, announcement, reports, decision } = transcript;
  const headers = contributions.map(({ header }) => ({
    signed: header,
    header: headerMessage.decode(header.body),
    hash: headerHash(header),
  }));
  const rules = { config: roundConfigMessage.decode(announcement.body), epoch: deriveEpoch(epoch_certificate) };
  const opened = reports.map((signed) => reportMessage.decode(signed.body));
  return decidedList({ headers, set: deriveSet(rules, headers, opened), reports, decision });
}

const headerTree = (headers: readonly CheckedHeader[]): HeaderTree => ({
  routers: headers.map(({ header }) => header.router),
  bodies: headers.map(({ signed }) => signed.body),
  tree: merkleTree(headers.map(({ hash }) => hash)),
});

/** Builds a proof that a router's contribution was included, left out or absent. */
export function inclusionProof(list: DecidedList, router: PartyId): InclusionProof {
  const { cluster, round, decision } = list;
  return { v: 1, cluster, round, router, decision, standing: buildStanding(list, router) };
}

function buildStanding({ all, groupOf, groups, reports }: DecidedList, router: PartyId): Standing {
  const place = findPosition(all.routers, router);
  const shown = [...reports];
  if (all.routers[place] !== router) {
    const [before, after] = [place - 1, place].map((index) =>
      index >= 0 && index < all.routers.length ? getLeaf(all, index) : undefined,
    );
    return { kind: 'absent', before, after, reports: shown };
  }
  const set = groups.get(groupOf[place]);
  const index = set ? findPosition(set.routers, router) : 0;
  if (set && set.routers[index] === router) return { kind: 'included', ...getLeaf(set, index) };
  return { kind: 'left-out', ...getLeaf(all, place), reports: shown };
}

const getLeaf = ({ bodies, tree }: HeaderTree, index: number): HeaderLeaf => ({
  header: bodies[index],
  index,
  path: tree.proof(index),
});
