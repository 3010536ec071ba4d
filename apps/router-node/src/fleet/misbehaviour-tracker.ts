/** Stores evidence of other parties' misbehaviour, and checks whether the policy excludes a party because of it. */
import { failureFields } from '@secagg/host';
import { type FleetView, ProvenMisbehaviour, verifyEvidence } from '@secagg/protocol';
import { canBeAccidental } from '@secagg/protocol/internal';
import { type EvidenceKind, type PartyId, SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { type RouterNodeMetrics } from '@secagg/metrics';
import { type MisbehaviourTable } from '../store/router/evidence';

const RETRY_MS = 1000;

export class MisbehaviourTracker {
  constructor(
    private readonly table: MisbehaviourTable,
    private readonly metrics: Pick<RouterNodeMetrics, 'misbehaviourProven'>,
    private readonly log: Logger,
    private readonly now: () => number,
  ) {}

  record(authority: Uint8Array | readonly Uint8Array[], evidence: Uint8Array): void {
    try {
      const proven = verifyEvidence(authority, evidence);
      if (!this.table.put(proven, evidence, this.now())) return;
      const { kind, party, serial, cluster, round, epoch } = proven;
      this.metrics.misbehaviourProven(kind);
      this.log.error(
        { kind, party, serial, cluster, round, epoch },
        'misbehaviour proven; see /v1/evidence for the proof',
      );
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (error.code === 'unavailable') return this.recordLater(authority, evidence);
      this.log.error(failureFields(error), 'discarded invalid evidence');
    }
  }

  /** Retries after a delay, so that evidence is not lost while another process has the database locked. */
  private recordLater(authority: Uint8Array | readonly Uint8Array[], evidence: Uint8Array): void {
    setTimeout(() => {
      try {
        this.record(authority, evidence);
      } catch (error) {
        this.log.error({ error }, 'failed to store evidence');
      }
    }, RETRY_MS).unref();
  }

  recordFromError(authority: Uint8Array | readonly Uint8Array[], error: unknown): void {
    if (error instanceof ProvenMisbehaviour) this.record(authority, error.evidence);
  }

  /** @throws SecaggError `excluded` if this node has evidence against the party and the policy requires exclusion */
  check(view: FleetView, party: string): void {
    if (view.policy.misbehaviour !== 'exclude') return;
    const key = view.certificates.get(party as PartyId)?.public_key;
    if (key && this.table.listKinds(party, key).some((kind) => !canBeAccidental(kind as EvidenceKind))) {
      throw new SecaggError('excluded', `${party} is excluded for proven misbehaviour`, {
        party,
        check: 'standing.excluded',
      });
    }
  }
}
