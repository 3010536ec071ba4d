/**
 * Stores evidence of misbehaviour, whether it comes from a rejected message, from the committee's answers in a round,
 * or from another party.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { failureFields } from '@secagg/host';
import { asSecaggError } from '@secagg/http';
import {
  authorityKeysOf,
  disputedRouters,
  evidenceOfDisputes,
  evidenceOfLiars,
  ProvenMisbehaviour,
  recordMisbehaviour,
  verifyEvidence,
} from '@secagg/protocol';
import { type Bytes, type EvidenceKind, SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { type RuntimeState } from '../runtime-state';
import { readContributions } from '../rounds/round-driver';

const MAX_ATTEMPTS = 10;
const RETRY_INTERVAL_MS = 3000;

/** Retries through a short database outage, because the same evidence may never be found again. */
async function retryWhileUnavailable<T>(operation: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await operation();
    } catch (error) {
      const isUnavailable = error instanceof SecaggError && error.code === 'unavailable';
      if (!isUnavailable || attempt === MAX_ATTEMPTS) throw error;
    }
    await pause(RETRY_INTERVAL_MS, undefined, { ref: false });
  }
}

export class EvidenceRecorder {
  /** @param proven Called for each new piece of evidence, to update the metric. */
  constructor(
    private readonly runtime: RuntimeState,
    private readonly log: Logger,
    private readonly proven: (kind: EvidenceKind) => void,
  ) {
    const { journal } = runtime;
    // A crash may have happened between storing a report and storing the evidence from its disputes.
    for (const key of journal.state.rounds.keys()) void this.settleDisputes(key);
    journal.onEvent((event, elsewhere) => {
      if (event.type === 'report-received') void this.settleDisputes(event.key);
      // Only the replica that accepted the answer stores the resulting evidence.
      if (event.type !== 'answer-received' || elsewhere) return;
      try {
        for (const evidence of evidenceOfLiars(journal.state, event.key)) void this.storeWithRetry(evidence);
      } catch (error) {
        this.log.error({ error }, 'failed to assemble evidence of misbehaviour');
      }
    });
  }

  /** Stores the evidence from a round's disputed proofs. Every replica does this, in case another one crashes first. */
  private async settleDisputes(key: string): Promise<void> {
    const { journal, store } = this.runtime;
    const round = journal.state.rounds.get(key);
    const routers = round ? disputedRouters(round) : [];
    if (!round || routers.length === 0) return;
    try {
      const stored = await retryWhileUnavailable(() => readContributions(store, key, routers));
      for (const evidence of evidenceOfDisputes(round, stored)) await this.storeWithRetry(evidence);
    } catch (error) {
      this.log.error(failureFields(asSecaggError(error), error), 'failed to assemble evidence from disputed proofs');
    }
  }

  /** Stores the evidence attached to a rejection, if there is any. */
  recordRejection(cause: unknown): void {
    if (cause instanceof ProvenMisbehaviour) void this.storeWithRetry(cause.evidence);
  }

  /**
   * Stores evidence that this coordinator found, retrying while a shared database is unavailable. If the evidence does
   * not verify, that is a bug: it is logged, and the process continues.
   */
  private async storeWithRetry(evidence: Bytes): Promise<void> {
    try {
      await retryWhileUnavailable(() => this.store(evidence, authorityKeysOf(this.runtime.journal.state.view)));
    } catch (error) {
      this.log.error(failureFields(asSecaggError(error), error), 'failed to store evidence of misbehaviour');
    }
  }

  /**
   * Verifies and stores evidence, and resolves once it is durable. Throws if the evidence is invalid, or `unavailable`
   * if the commit fails.
   * @param authority The keys that may have signed the certificates in the evidence. Defaults to the current authority
   * key, the only one accepted for evidence from other parties.
   */
  async store(
    evidence: Bytes,
    authority: Bytes | readonly Bytes[] = this.runtime.journal.state.view.authorityKey,
  ): Promise<void> {
    const { journal, now } = this.runtime;
    // Verify before taking the journal lock, because this can involve many signature checks.
    const proven = verifyEvidence(authority, evidence);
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
