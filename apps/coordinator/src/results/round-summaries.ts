/** Creates the summary that is stored with each published round, because a signal lacks the withheld sums. */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type AuditedRound, type PublishedResult } from '@secagg/protocol';
import { auditInSteps } from '@secagg/protocol/internal/auditor/audit-round';
import { authorityKeysOf } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult, roundEvidence } from '@secagg/protocol/internal/core/result/published-result';
import { summariseWithinLimit } from '@secagg/regressions/follower';
import { type RoundSummary } from '@secagg/regressions/summary';
import { transcriptMessage } from '@secagg/schema';
import { type PoolableRound, type StoredRound } from '@secagg/schema/internal/layout/pool-rounds';
import { type RuntimeState } from '../state/runtime-state';
import { NO_SUMMARY } from '../store/summary-store';

export interface StoredSummary extends RoundSummary {
  /** Absent for a robust round. Earlier releases omitted it always, or for a catalogue that is too large to test. */
  readonly poolable?: PoolableRound;
}

export function encodeSummary(opened: OpenedRound, result: PublishedResult): string {
  const evidence = roundEvidence(opened, result);
  if (!evidence) return NO_SUMMARY;
  const summary = summariseWithinLimit(evidence);
  if (evidence.source.kind !== 'sums') return JSON.stringify(summary);
  const { kind, sums, noiseVariance } = evidence.source;
  const poolable = { ...evidence, source: { kind, sums: Array.from(sums), noiseVariance } };
  return JSON.stringify({ ...summary, poolable } satisfies StoredSummary);
}

type Stores = Pick<RuntimeState, 'journal' | 'store'>;

/**
 * Recomputes the summary of a round that an earlier release published.
 * @returns undefined if the transcript has expired
 * @throws SecaggError if the transcript is invalid
 */
export async function recoverSummary(stores: Stores, key: string, signal: AbortSignal): Promise<string | undefined> {
  // Check the signal first, because the transcript of a vector round can be very large.
  const { vector, implausible } = JSON.parse((await stores.store.signal(key)) ?? '{}') as Partial<PublishedResult>;
  if (vector || implausible) return NO_SUMMARY;
  const audited = await auditStored(stores, key, signal);
  return audited && (audited.kind === 'opened' ? encodeSummary(audited, publishedResult(audited)) : NO_SUMMARY);
}

/**
 * Recomputes the sums of a round whose summary lacks them.
 * @returns undefined if the transcript has expired
 * @throws SecaggError if the transcript is invalid
 */
export async function recoverSums(stores: Stores, key: string, signal: AbortSignal): Promise<StoredRound | undefined> {
  const audited = await auditStored(stores, key, signal);
  return audited?.kind === 'opened' ? roundEvidence(audited, publishedResult(audited)) : undefined;
}

async function auditStored(
  { journal, store }: Stores,
  key: string,
  signal: AbortSignal,
): Promise<AuditedRound | undefined> {
  const transcript = await store.transcripts.read(key);
  if (!transcript) return undefined;
  // The first authority key verifies the rounds both before and after a hand-over.
  const [authorityKey] = authorityKeysOf(journal.state.view);
  return runSteps(auditInSteps(authorityKey, transcriptMessage.view(transcript)), signal);
}

/** Runs a long computation, and lets the service handle requests between its steps. */
export async function runSteps<Result>(steps: Generator<void, Result, void>, signal: AbortSignal): Promise<Result> {
  for (;;) {
    signal.throwIfAborted();
    const step = steps.next();
    if (step.done) return step.value;
    await yieldToEventLoop();
  }
}
