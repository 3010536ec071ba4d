/**
 * Computes the work that the coordinator needs from a member. Work is derived from the state alone, so there is no
 * queue that could be lost.
 */
import { type Bytes, type MemberIndex, type Message, type PartyId, type Work } from '@secagg/schema';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { decisionMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { isSkippedEpoch, newestEpoch } from './numbering';
import { epochInForce, findPendingSetup } from './epochs';
import { answerTurn, assignMissing, decidedRouters, isToAttest } from './open-sums';
import { canAbort, isVotedOn } from './round-helpers';
import { type CoordinatorContext, type CoordinatorState, type RoundState } from './state';
import { bitOf } from '../round/decision';
import { append } from '../collections';

/** The work that a service's members do, but those of the classes do not. */
export interface MemberKnows {
  /** Whether the member can attest outcomes. */
  readonly outcomes: boolean;
  /** Whether the member can check contributions while the round is still collecting. */
  readonly arrivals?: boolean;
}

export function workFor(
  state: CoordinatorState,
  context: CoordinatorContext,
  member: PartyId,
  nowMs: number,
  knows: MemberKnows,
): Work {
  const items = epochWork(state, member, nowMs);
  const activeEpoch = epochInForce(state, nowMs);
  const epochs = new Set(activeEpoch ? [activeEpoch.certificate] : []);
  for (const round of state.rounds.values()) {
    const index = round.verified.epoch.body.members.findIndex((entry) => entry.id === member);
    const work = index >= 0 ? roundWork(round, context, index as MemberIndex, nowMs, knows) : [];
    if (work.length > 0) epochs.add(round.verified.epoch.certificate);
    items.push(...work);
  }
  return { items, epoch_certificates: [...epochs].map((entry) => encodeCached(epochCertificateMessage, entry)) };
}

/** Caches encoded epoch certificates and decisions, because members poll often and receive them in most responses. */
const encodedDocuments = new WeakMap<object, Bytes>();

function encodeCached<T extends object>(message: Message<T>, document: T): Bytes {
  const encoded = encodedDocuments.get(document) ?? message.encode(document);
  encodedDocuments.set(document, encoded);
  return encoded;
}

function epochWork(state: CoordinatorState, member: PartyId, nowMs: number): WorkItem[] {
  const epoch = state.epochs.get(newestEpoch(state));
  if (!epoch || epoch.verified || isSkippedEpoch(state, epoch.terms.epoch)) return [];
  const { terms } = epoch;
  // Members can sign a proposed list under later documents, and a missing signature counts against them.
  if (epoch.body) {
    return epoch.members.includes(member) && !epoch.signatures.has(member)
      ? [{ kind: 'sign-epoch', body: epoch.body }]
      : [];
  }
  if (!findPendingSetup(state, nowMs) || !terms.candidates.includes(member) || epoch.seats.has(member)) return [];
  const { candidates: _candidates, epoch: number, ...shared } = terms;
  return [{ kind: 'seat', ...shared, epoch: number as never }];
}

function roundWork(
  round: RoundState,
  context: CoordinatorContext,
  member: MemberIndex,
  nowMs: number,
  { outcomes, arrivals = false }: MemberKnows,
): WorkItem[] {
  const { config, announcement } = round.verified;
  const at = { cluster: config.cluster, round: config.round, announcement };
  const items: WorkItem[] = [];
  if (arrivals && round.phase === 'collecting') items.push({ kind: 'arrivals', ...at });
  if (round.headersRoot && !round.reports.has(member) && ['checking', 'voting', 'answering'].includes(round.phase))
    items.push({ kind: 'report', ...at });
  if (!round.votes.has(member)) {
    if (isVotedOn(round) && round.proposal) items.push({ kind: 'vote', ...at, proposal: round.proposal.signed });
    if (round.abortReason && round.abortRequest && isVotedOn(round) && canAbort(round))
      items.push({ kind: 'abort', ...at, request: round.abortRequest });
  }
  if (round.phase === 'answering' && round.proposal && round.decision) {
    const decided = {
      ...at,
      proposal: round.proposal.signed,
      decision: encodeCached(decisionMessage, round.decision.decision),
    };
    const allUsable = isEveryBoxUsable(round);
    const needs = allUsable ? [] : transferNeeds(round, member);
    if (needs.length > 0) items.push({ kind: 'transfer', ...decided, needs });
    const turn = answerTurn(round, context, nowMs);
    const asked = turn === 0 && allUsable ? selectFirstAnswerers(round) : undefined;
    const pieces = assignMissing(round, turn, asked).get(member) ?? [];
    if (pieces.length > 0 || (!round.answers.has(member) && (asked?.has(member) ?? true))) {
      const transfers = [...round.transfers.values()]
        .filter(({ transfer }) => transfer.to === member)
        .map(({ signed }) => signed);
      const { completed = 0 } = round.presence ?? {};
      items.push({
        kind: 'answer',
        ...decided,
        pieces,
        transfers,
        ...(completed > 0 && { presence_opened: true }),
        ...(completed > 1 && { counts_opened: true }),
      });
    }
  }
  if (outcomes && isToAttest(round, member)) items.push({ kind: 'attest', ...at });
  return items;
}

/**
 * Returns the first 2t-1 members that voted `ready`, which are known to be online. Any 2t-1 members hold every piece t
 * times, so they are enough to open the round. The other members are asked only if the answer grace period elapses, or
 * if a box was unusable and its member has to wait for seeds. A later opening prefers the members that answered the
 * previous one.
 */
function selectFirstAnswerers(round: RoundState): ReadonlySet<MemberIndex> {
  const voters = [...round.votes].flatMap(([member, { body }]) => (body.kind === 'ready' ? [member] : []));
  const { presence, liars } = round;
  const online = presence ? new Set([...presence.answerers, ...voters.filter((member) => !liars.has(member))]) : voters;
  return new Set([...online].slice(0, 2 * round.verified.epoch.threshold - 1));
}

/** Compares whole bytes, because this runs for every poll. The padding bits of a verified report are zero. */
const isEveryBoxUsable = ({ reports, headers }: RoundState): boolean =>
  [...reports.values()].every(({ report }) =>
    report.usable.every((byte, i) => byte === (1 << Math.min(8, headers.length - 8 * i)) - 1),
  );

/**
 * Returns the seeds that this member should transfer. If a member reported a decided router's box as unusable, the
 * first 2t-1 members that could use theirs are asked to help. At least t of them are honest and reachable, and any t
 * members together hold all seeds.
 */
function transferNeeds(round: RoundState, member: MemberIndex): { to: MemberIndex; routers: PartyId[] }[] {
  const reports = [...round.reports.values()].map((entry) => entry.report).sort((a, b) => a.member - b.member);
  const decided = new Set(decidedRouters(round));
  const needs = new Map<MemberIndex, PartyId[]>();
  round.headers.forEach(({ header }, index) => {
    if (!decided.has(header.router)) return;
    const failed = reports.filter((report) => !bitOf(report.usable, index));
    if (failed.length === 0) return;
    const helpers = reports
      .filter((report) => bitOf(report.usable, index))
      .slice(0, round.verified.epoch.usableThreshold);
    if (!helpers.some((report) => report.member === member)) return;
    for (const { member: to } of failed) {
      if (round.transfers.has(`${member}>${to}`) || round.answers.has(to)) continue;
      append(needs, to, header.router);
    }
  });
  return [...needs].map(([to, routers]) => ({ to, routers }));
}
