/** Stores verified round decisions with everything needed to prove them. Policies and rosters are deduplicated. */
import { createHash } from 'node:crypto';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type DecisionProof, type Signed } from '@secagg/schema';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { decisionMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { type Database } from '@secagg/journal/sqlite';
import { MAX_DECIDED_ROUNDS } from '../retention-limits';

export class DecidedRoundTable {
  constructor(
    private readonly database: Database,
    private readonly kept = MAX_DECIDED_ROUNDS,
  ) {}

  /** Stores only the first proof of a round, because any later proof has the same decision. */
  put(roundKey: string, proof: DecisionProof, nowMs: number): void {
    this.database.transaction(() => {
      const row = {
        round_key: roundKey,
        policy: this.storeDocument(proof.policy),
        roster: this.storeDocument(proof.roster),
        epoch_certificate: epochCertificateMessage.encode(proof.epoch_certificate),
        announcement: signedMessage.encode(proof.announcement),
        decision: decisionMessage.encode(proof.decision),
        at_ms: nowMs,
      };
      const added = this.database.insert('decided_round', row, 'ON CONFLICT DO NOTHING');
      if (added > 0) this.prune();
    });
  }

  get(roundKey: string): DecisionProof | undefined {
    const row = this.database.get(
      `SELECT policy.body, roster.body, epoch_certificate, announcement, decision FROM decided_round
       JOIN fleet_document AS policy ON policy.digest = decided_round.policy JOIN fleet_document AS roster ON roster.digest = decided_round.roster WHERE round_key = ?`,
      roundKey,
    ) as readonly Uint8Array[] | undefined;
    if (!row) return undefined;
    const [policy, roster, epochCertificate, announcement, decision] = row;
    return {
      v: 1,
      policy: signedMessage.decode(policy),
      roster: signedMessage.decode(roster),
      epoch_certificate: epochCertificateMessage.decode(epochCertificate),
      announcement: signedMessage.decode(announcement),
      decision: decisionMessage.decode(decision),
    };
  }

  /** Returns the proof of the cluster's highest round that the committee decided to open. */
  findLatestOpened(cluster: string): DecisionProof | undefined {
    const rows = this.database.all('SELECT round_key, decision FROM decided_round') as [string, Uint8Array][];
    const [latest] = rows
      .filter(([key]) => ofRoundKey(key).cluster === cluster)
      .filter(([, decision]) => voteBodyMessage.decode(decisionMessage.decode(decision).body).kind === 'ready')
      .map(([key]) => key)
      .sort((a, b) => ofRoundKey(b).round - ofRoundKey(a).round);
    return latest === undefined ? undefined : this.get(latest);
  }

  encoded(roundKey: string): Uint8Array | undefined {
    const proof = this.get(roundKey);
    return proof && decisionProofMessage.encode(proof);
  }

  /** Returns the body of the vote that decided the round. */
  decisionBody(roundKey: string): Uint8Array | undefined {
    const row = this.database.get('SELECT decision FROM decided_round WHERE round_key = ?', roundKey);
    return row && decisionMessage.decode(row[0] as Uint8Array).body;
  }

  private storeDocument(document: Signed): Uint8Array {
    const body = signedMessage.encode(document);
    const digest = new Uint8Array(createHash('sha256').update(body).digest());
    this.database.insert('fleet_document', { digest, body }, 'ON CONFLICT DO NOTHING');
    return digest;
  }

  private prune(): void {
    const removed = this.database.run(
      'DELETE FROM decided_round WHERE round_key IN (SELECT round_key FROM decided_round ORDER BY at_ms DESC, round_key LIMIT -1 OFFSET ?)',
      this.kept,
    );
    if (removed > 0)
      this.database.run(
        'DELETE FROM fleet_document WHERE digest NOT IN (SELECT policy FROM decided_round UNION SELECT roster FROM decided_round)',
      );
  }
}
