/** Stores evidence of other parties' misbehaviour, and checks whether the policy excludes a party because of it. */
import { failureFields } from '@secagg/host/logs';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import {
  canBeAccidental,
  type Misbehaviour,
  ProvenMisbehaviour,
  verifyEvidence,
} from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { misbehaviourKey } from '@secagg/protocol/internal/core/coordinator/standing';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type EvidenceKind, type PartyId, SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { type RouterNodeMetrics } from '@secagg/metrics';
import { type MisbehaviourTable } from '../store/router/evidence';
import { TASKS } from '../tasks';

export class MisbehaviourTracker {
  constructor(
    private readonly table: MisbehaviourTable,
    private readonly metrics: Pick<RouterNodeMetrics, 'misbehaviourProven'>,
    private readonly log: Logger,
    private readonly tasks: BackgroundTasks,
    private readonly now: () => number,
  ) {}

  record(authority: Uint8Array | readonly Uint8Array[], evidence: Uint8Array): void {
    let proven: Misbehaviour;
    try {
      proven = verifyEvidence(authority, evidence);
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      return this.log.error(failureFields(error), 'discarded invalid evidence');
    }
    try {
      this.store(proven, evidence);
    } catch {
      // Retry, so that evidence is not lost while the disk is full or another process has the database locked.
      void this.tasks.runUntilDone(TASKS.evidence, () => this.store(proven, evidence), misbehaviourKey(proven));
    }
  }

  private store(proven: Misbehaviour, evidence: Uint8Array): void {
    if (!this.table.put(proven, evidence, this.now())) return;
    const { kind, party, serial, cluster, round, epoch } = proven;
    this.metrics.misbehaviourProven(kind);
    this.log.error(
      { kind, party, serial, cluster, round, epoch },
      'misbehaviour proven; see /v1/evidence for the proof',
    );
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
