/**
 * Caches the data that all parties to a round fetch at the same time: first the members fetch their views of the
 * contributions, then every node fetches its proofs. Each item is read once, and each round's Merkle
 * trees are built once. Caching is safe because a decision and its list never change.
 */
import { decisionProofOf, proofOfRound } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import {
  type DecidedList,
  decidedList,
  inclusionProof,
  listOfTranscript,
} from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import {
  encodeMemberViews,
  showContribution,
  type ShownContribution,
} from '@secagg/protocol/internal/core/coordinator/member-views';
import { acceptedParts } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import {
  type Bytes,
  type ClusterHash,
  type InclusionProof,
  type MemberIndex,
  type MemberViews,
  type PartyId,
  type RoundNumber,
  SecaggError,
  type Signed,
  transcriptMessage,
} from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { type RuntimeState } from '../state/runtime-state';
import { recordedStatus } from '../state/live-rounds';
import { type RoundStore } from '../store/round-store';

interface ProvableRound {
  readonly decision: Bytes;
  /** Present only if the round was decided `ready`. */
  readonly list?: DecidedList;
}

/** Nodes fetch proofs right after a round finishes, so a small cache is enough. Later requests read from the store. */
const MAX_CACHED_ROUNDS = 4;

export class ProofSource {
  /** An LRU cache by round key, with the most recently used entry last. */
  private readonly cached = new Map<string, Promise<ProvableRound>>();
  private reading: Promise<unknown> = Promise.resolve();

  constructor(private readonly runtime: Pick<RuntimeState, 'journal' | 'store'>) {}

  /**
   * Returns an encoded decision proof. Throws `no_round`, `no_decision`, or `not_found` if the round is past retention.
   */
  async decision(cluster: ClusterHash, round: RoundNumber): Promise<Bytes> {
    return (await this.getProvableRound(cluster, round)).decision;
  }

  /**
   * Returns a router's inclusion proof for a round that was decided `ready`. Throws the same errors as {@link
   * decision}, and `no_decision` if the round was aborted.
   */
  async inclusion(cluster: ClusterHash, round: RoundNumber, router: PartyId): Promise<InclusionProof> {
    const { list } = await this.getProvableRound(cluster, round);
    if (!list)
      throw new SecaggError('no_decision', 'the round was aborted, so it includes no contributions', { round });
    return inclusionProof(list, router);
  }

  private async getProvableRound(cluster: ClusterHash, round: RoundNumber): Promise<ProvableRound> {
    const key = roundKey(cluster, round);
    const cached = this.cached.get(key) ?? this.build(key, cluster, round);
    this.cached.set(key, cached);
    try {
      const provable = await cached;
      // Evict older entries only after a successful read.
      this.cached.delete(key);
      this.cached.set(key, cached);
      for (const oldest of [...this.cached.keys()].slice(0, Math.max(0, this.cached.size - MAX_CACHED_ROUNDS)))
        this.cached.delete(oldest);
      return provable;
    } catch (error) {
      if (this.cached.get(key) === cached) this.cached.delete(key);
      throw error;
    }
  }

  /** Serialises transcript reads, so that only one potentially large transcript is in memory at a time. */
  private oneAtATime<T>(read: () => Promise<T>): Promise<T> {
    const next = this.reading.then(read, read);
    this.reading = next.catch(() => undefined);
    return next;
  }

  private async build(key: string, cluster: ClusterHash, round: RoundNumber): Promise<ProvableRound> {
    const { journal, store } = this.runtime;
    const waitUntilDurable = journal.reading();
    const live = journal.state.rounds.get(key);
    if (live?.decision) {
      // Do not serve or cache a decision until it is durable.
      await waitUntilDurable();
      return proveLiveRound(live);
    }
    const { phase } = live ?? (await recordedStatus(store, cluster, round));
    const list = live
      ? undefined
      : await this.oneAtATime(() => store.transcripts.readOutline(key).then(proveStoredRound));
    if (list) return list;
    if (!live && (phase === 'published' || phase === 'aborted'))
      throw new SecaggError('not_found', "the round's record is past its retention period", { round });
    throw new SecaggError('no_decision', `the round is ${phase}`, { round });
  }
}

function proveLiveRound({ documents, verified: round, decision, headers, proposal }: RoundState): ProvableRound {
  if (!decision) throw new SecaggError('no_decision', 'the round has not been decided', { round: round.config.round });
  const proof = decisionProofMessage.encode(proofOfRound(documents, round, decision));
  if (decision.body.kind === 'abort' || !proposal) return { decision: proof };
  const { set, proposal: signed } = proposal;
  return { decision: proof, list: decidedList({ headers, set, reports: signed.reports, decision: decision.decision }) };
}

/** Builds the proofs for a round that has left memory. They do not depend on its ciphertexts. */
function proveStoredRound(body: Bytes | undefined): ProvableRound | undefined {
  if (!body) return undefined;
  const transcript = transcriptMessage.decode(body);
  const { kind } = voteBodyMessage.decode(transcript.decision.body);
  const proof = decisionProofMessage.encode(decisionProofOf(transcript));
  return kind === 'abort' ? { decision: proof } : { decision: proof, list: listOfTranscript(transcript) };
}

type MemberView = MemberViews['views'][number];

/** Copies the parts of a contribution that a member sees, because views of them would retain the ciphertext. */
function copyView(bytes: Bytes, member: MemberIndex): MemberView {
  const { header, commitments, boxes } = acceptedParts(bytes);
  return decodeCanonical(encodeCanonical({ header, commitments, box: boxes[member] })) as MemberView;
}

/**
 * Serves each committee member's view of a closed round. All members request it right after the round closes, so each
 * contribution is read and parsed only once. Only the parts that members see are cached, until the round finishes.
 */
export class ViewSource {
  private readonly shown = new Map<string, Promise<Map<PartyId, ShownContribution>>>();

  /** @param isOver Returns whether the members no longer need a round's views. */
  constructor(
    private readonly store: Pick<RoundStore, 'contributions'>,
    private readonly isOver: (key: string) => boolean,
  ) {}

  /** Returns a member's encoded views. Throws the same errors as `encodeMemberViews`. */
  async views(key: string, round: RoundState, member: MemberIndex, closing?: Signed): Promise<Bytes> {
    const isInvalid = !round.headersRoot || member >= round.verified.epoch.size;
    const shown = isInvalid ? new Map<PartyId, ShownContribution>() : await this.loadShown(key);
    if (isFinalPhase(round.phase)) this.forget(key);
    const getShownContribution = (party: PartyId): ShownContribution => {
      const found = shown.get(party);
      if (!found) throw new SecaggError('internal', 'an accepted contribution is missing from the store', { party });
      return found;
    };
    return encodeMemberViews(round, member, getShownContribution, closing);
  }

  /**
   * Returns an open round's durable contributions in arrival order, starting at index `from`. A page has at most 100,
   * because the member decrypts their boxes sequentially and has other work to do. Replicas return none, because they
   * store contributions outside the journal.
   */
  async arrivals(key: string, round: RoundState, member: MemberIndex, from: number): Promise<MemberViews> {
    const { config, epoch } = round.verified;
    if (round.phase !== 'collecting')
      throw new SecaggError('stale_round', 'the round is closed', { round: config.round });
    if (member >= epoch.size) throw new SecaggError('no_seat', `epoch ${config.epoch} has no member ${member}`);
    const routers = [...round.accepted.keys()].slice(from, from + 100);
    const shown = new Map<PartyId, MemberView>();
    if (routers.length > 0)
      for await (const { router, bytes } of this.store.contributions(key, routers))
        shown.set(router, copyView(bytes, member));
    const views = routers.flatMap((router) => shown.get(router) ?? []);
    return { cluster: config.cluster, round: config.round, member, views };
  }

  forget(key: string): void {
    this.shown.delete(key);
  }

  private loadShown(key: string): Promise<Map<PartyId, ShownContribution>> {
    const cached = this.shown.get(key);
    if (cached) return cached;
    // Evict finished rounds here too, because a replica misses the end of a round while rebuilding its state.
    for (const other of this.shown.keys()) if (this.isOver(other)) this.forget(other);
    const reading = this.read(key);
    this.shown.set(key, reading);
    reading.catch(() => this.forget(key));
    return reading;
  }

  private async read(key: string): Promise<Map<PartyId, ShownContribution>> {
    const shown = new Map<PartyId, ShownContribution>();
    for await (const { router, bytes } of this.store.contributions(key)) shown.set(router, showContribution(bytes));
    return shown;
  }
}
