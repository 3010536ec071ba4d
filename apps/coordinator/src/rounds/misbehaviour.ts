/**
 * Stores evidence of misbehaviour, whether it comes from a rejected message, from the committee's answers in a round,
 * or from another party.
 */
import { failureFields } from '@secagg/host/logs';
import { asSecaggError } from '@secagg/http/problem';
import {
  type Misbehaviour,
  ProvenMisbehaviour,
  verifyEvidence,
} from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { disputedRouters, evidenceOfDisputes } from '@secagg/protocol/internal/core/coordinator/disputes';
import {
  evidenceOfLiars,
  misbehaviourKey,
  recordMisbehaviour,
} from '@secagg/protocol/internal/core/coordinator/standing';
import { authorityKeysOf } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Bytes, type EvidenceKind } from '@secagg/schema';
import { type Logger } from 'pino';
import { type RuntimeState } from '../state/runtime-state';
import { readContributions } from './round-driver';
import { TASKS } from '../tasks';

export class EvidenceRecorder {
  /** @param proven Called for each new piece of evidence, to update the metric. */
  constructor(
    private readonly runtime: RuntimeState,
    private readonly log: Logger,
    private readonly proven: (kind: EvidenceKind) => void,
  ) {
    const { journal } = runtime;
    // A crash may have happened between storing a report and storing the evidence from its disputes.
    for (const key of journal.state.rounds.keys()) this.settleDisputes(key);
    journal.onEvent((event, elsewhere) => {
      if (event.type === 'report-received') this.settleDisputes(event.key);
      // Only the replica that accepted the answer stores the resulting evidence.
      if (event.type === 'answer-received' && !elsewhere) this.recordWrongAnswers(event.key);
    });
  }

  /** Stores the evidence from a round's disputed proofs. Every replica does this, in case another one crashes first. */
  private settleDisputes(key: string): void {
    const { journal, store, tasks } = this.runtime;
    const findEvidence = async (): Promise<void> => {
      const round = journal.state.rounds.get(key);
      const routers = round ? disputedRouters(round) : [];
      if (!round || routers.length === 0) return;
      const stored = await readContributions(store, key, routers);
      for (const evidence of evidenceOfDisputes(round, stored)) this.storeWithRetry(evidence);
    };
    void tasks.runUntilDone(TASKS.evidence, findEvidence, `disputes of ${key}`);
  }

  private recordWrongAnswers(key: string): void {
    const { journal, tasks } = this.runtime;
    const findEvidence = (): void => {
      for (const evidence of evidenceOfLiars(journal.state, key)) this.storeWithRetry(evidence);
    };
    void tasks.attempt(TASKS.evidence, findEvidence, { subject: `answers of ${key}` });
  }

  /** Stores the evidence attached to a rejection, if there is any. */
  recordRejection(cause: unknown): void {
    if (cause instanceof ProvenMisbehaviour) this.storeWithRetry(cause.evidence);
  }

  /**
   * Stores evidence that this coordinator found. It retries while the database fails, because the same evidence may
   * never be found again. Evidence that does not verify is a bug, and is only logged.
   */
  private storeWithRetry(evidence: Bytes): void {
    const { journal, tasks } = this.runtime;
    try {
      const proven = verifyEvidence(authorityKeysOf(journal.state.view), evidence);
      // The journal retains one proof for each key, which also bounds the retries that a malicious party can queue.
      void tasks.runUntilDone(TASKS.evidence, () => this.commit(evidence, proven), misbehaviourKey(proven));
    } catch (error) {
      this.log.error(failureFields(asSecaggError(error), error), 'discarded invalid evidence of misbehaviour');
    }
  }

  /**
   * Verifies and stores evidence from another party, and resolves once it is durable. Only the current authority key
   * may have signed its certificates. Throws if the evidence is invalid, or `unavailable` if the commit fails.
   */
  async store(evidence: Bytes): Promise<void> {
    // Verify before taking the journal lock, because this can involve many signature checks.
    await this.commit(evidence, verifyEvidence(this.runtime.journal.state.view.authorityKey, evidence));
  }

  private async commit(evidence: Bytes, proven: Misbehaviour): Promise<void> {
    const { journal, now } = this.runtime;
    const isNew = await journal.commit((state) => {
      const events = recordMisbehaviour(state, evidence, now(), proven);
      return { events, reply: events.length > 0 };
    });
    if (!isNew) return;
    const { kind, party, serial, cluster, round, epoch } = proven;
    this.proven(kind);
    this.log.error({ kind, party, serial, cluster, round, epoch }, 'recorded proof of misbehaviour');
  }
}
