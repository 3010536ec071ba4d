/**
 * Records the traffic between the nodes and the coordinator, independently of their own storage. It detects
 * equivocation, and remembers acknowledgements so that the test can check that nothing was lost.
 */
import { createHash } from 'node:crypto';
import { type ProxiedAnswer, type ProxiedRequest } from '@secagg/fixtures/proxy';
import { decisionHash } from '@secagg/protocol/internal/core/round/decision';
import { getOpeningHash } from '@secagg/protocol/internal/core/round/openings';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type RoundConfig } from '@secagg/schema';
import { epochSignatureMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  answerBodyMessage,
  answerMessage,
  contributionMessage,
  headerMessage,
  receiptMessage,
  reportMessage,
  roundConfigMessage,
  voteMessage,
} from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

export type Exchange = Pick<ProxiedRequest, 'method' | 'path' | 'body'>;

export interface WitnessedReceipt {
  readonly round: number;
  readonly router: string;
  /** The hex-encoded header hash of the acknowledged contribution. */
  readonly headerHash: string;
}

/** Captures the round, if there is one, and the kind of message. */
const PATH = /^\/v1\/(?:committee|clusters\/[0-9a-f]+\/rounds\/(\d+))\/([\w-]+)/;

export class Witness {
  /** Round configurations as delivered to the nodes. */
  readonly configs = new Map<number, RoundConfig>();
  /** Receipts by round and router. */
  readonly receipts = new Map<string, WitnessedReceipt>();
  /** The round and router of every contribution that was sent. */
  readonly contributions = new Set<string>();
  /** The piece sums that members sent in the first opening, by round and piece. A transcript omits their closed counts. */
  readonly presencePieces = new Map<string, Uint8Array>();
  private readonly statements = new Map<string, string>();
  /** Maps the hash of each opening before the last to its stage and its decision. Both hashes are hex-encoded. */
  private readonly openings = new Map<string, { readonly stage: string; readonly decision: string }>();

  /** @param onContradiction called when a party sends a message that conflicts with an earlier one */
  constructor(private readonly onContradiction: (problem: string) => void) {}

  onRequest({ method, path, body }: Exchange): void {
    if (method !== 'POST') return;
    const [, round, kind] = PATH.exec(path) ?? [];
    switch (kind) {
      case 'seats': {
        const { epoch, member } = seatMessage.decode(signedMessage.decode(body).body);
        return this.record(`seat of ${member} in epoch ${epoch}`, sha256(body));
      }
      case 'epoch-signatures': {
        const { epoch, member } = epochSignatureMessage.decode(body);
        return this.record(`signature of ${member} under epoch ${epoch}`, sha256(body));
      }
      case 'contributions': {
        const { router } = headerMessage.decode(contributionMessage.decode(body).header.body);
        this.contributions.add(`${round}/${router}`);
        return this.record(`contribution of ${router} to round ${round}`, sha256(body));
      }
      case 'reports': {
        const { member } = reportMessage.decode(signedMessage.decode(body).body);
        return this.record(`report of member ${member} on round ${round}`, sha256(body));
      }
      case 'votes': {
        const vote = voteMessage.decode(body);
        const hash = decisionHash(vote.body);
        for (const stage of ['presence', 'counts'] as const)
          this.openings.set(hex(getOpeningHash(hash, stage)), { stage, decision: hex(hash) });
        return this.record(`vote of member ${vote.member} in round ${round}`, sha256(vote.body));
      }
      case 'answers': {
        const { answer: signed, pieces } = answerBodyMessage.decode(body);
        const answer = answerMessage.decode(signed.body);
        const named = hex(answer.decision_hash);
        const { stage, decision } = this.openings.get(named) ?? { stage: 'values', decision: named };
        this.record(`decision that member ${answer.member} answers in round ${round}`, decision);
        if (stage === 'presence')
          for (const { piece, words } of pieces) this.presencePieces.set(`${round}/${piece}`, words);
        for (const { group, piece, hash } of answer.hashes)
          this.record(`piece ${piece} of group ${group} in the opening of ${stage} in round ${round}`, hex(hash));
      }
    }
  }

  onResponse({ method, path }: Exchange, { status, body }: ProxiedAnswer): void {
    if (method === 'GET' && status === 200 && /\/rounds\/open(\?|$)/.test(path)) this.announcement(body);
    const [, , kind] = PATH.exec(path) ?? [];
    if (method === 'POST' && kind === 'contributions' && (status === 200 || status === 201)) this.receipt(body);
  }

  private announcement(body: Buffer): void {
    const { announcement } = openRoundMessage.decode(body);
    const config = roundConfigMessage.decode(announcement.body);
    this.record(`announcement of round ${config.round}`, sha256(announcement.body));
    this.configs.set(config.round, config);
  }

  private receipt(body: Buffer): void {
    // Compare only the body, because a coordinator that has rotated its key twice signs the same receipt with a new
    // key.
    const signed = signedMessage.decode(body);
    const { router, round, header_hash } = receiptMessage.decode(signed.body);
    this.record(`receipt for ${router} in round ${round}`, sha256(signed.body));
    this.receipts.set(`${round}/${router}`, { round, router, headerHash: hex(header_hash) });
  }

  private record(what: string, hash: string): void {
    const before = this.statements.get(what);
    if (before === undefined) this.statements.set(what, hash);
    else if (before !== hash) this.onContradiction(`there are two different versions of the ${what}`);
  }
}
