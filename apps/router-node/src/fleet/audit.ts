import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type AuditedRound } from '@secagg/protocol';
import { auditInSteps } from '@secagg/protocol/internal/auditor/audit-round';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { authorityOfRecord } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { type Bytes, SecaggError, type Transcript } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';

interface RoundName {
  readonly cluster: string;
  readonly round: number;
}

/**
 * Audits a round, yielding to the event loop between steps.
 * @throws SecaggError `wrong_config` if the transcript belongs to a different round
 */
export const audit = (
  view: FleetView,
  transcript: Transcript,
  name: RoundName,
  signal: AbortSignal,
): Promise<AuditedRound> => runAudit(view, transcript, name, signal, auditInSteps);

/** Like {@link audit}, with other steps. */
export async function runAudit<T>(
  view: FleetView,
  transcript: Transcript,
  { cluster, round }: RoundName,
  signal: AbortSignal,
  createSteps: (authorityKey: Bytes, transcript: Transcript) => Generator<void, T, void>,
): Promise<T> {
  const shown = roundConfigMessage.decode(transcript.announcement.body);
  if (shown.cluster !== cluster || shown.round !== round)
    throw new SecaggError('wrong_config', 'the transcript belongs to a different round', { round });
  const steps = createSteps(authorityOfRecord(view, transcript), transcript);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
    await yieldToEventLoop();
    signal.throwIfAborted();
  }
}
