/** Emits an OpenTelemetry span at the end of each phase of a round, and another at the end of the whole round. */
import { type Traces } from '@secagg/host/traces';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { getRoundKey } from '../store/journal-entries';
import { type RuntimeState } from '../state/runtime-state';

/** The phase in which a round was last seen. Its span has not been emitted yet. */
interface OpenSpan {
  readonly phase: RoundState['phase'];
  readonly startMs: number;
}

export function traceRounds({ journal, now }: Pick<RuntimeState, 'journal' | 'now'>, traces: Traces): void {
  const openSpans = new Map<string, OpenSpan>();
  // If a phase began before this process started, trace only the remainder.
  for (const [key, { phase }] of journal.state.rounds) {
    if (!isFinalPhase(phase)) openSpans.set(key, { phase, startMs: now() });
  }

  journal.onEvent((event, isFromOtherReplica) => {
    const key = getRoundKey(event);
    if (key === undefined) return;
    const round = journal.state.rounds.get(key);
    if (!round) return;
    const { phase } = round;
    const announcedMs = round.verified.config.round_time_ms;

    const span = openSpans.get(key);
    if (!span) {
      const startMs = event.type === 'round-announced' ? announcedMs : now();
      if (!isFinalPhase(phase)) openSpans.set(key, { phase, startMs });
      return;
    }
    if (span.phase === phase) return;

    // Every replica follows the phases, but only the one that performed the step emits the spans.
    const endMs = now();
    if (!isFromOtherReplica) traces.step(key, span.phase, span.startMs, endMs);
    if (isFinalPhase(phase)) {
      openSpans.delete(key);
      if (!isFromOtherReplica) traces.round(key, phase, announcedMs, endMs);
    } else {
      openSpans.set(key, { phase, startMs: endMs });
    }
  });
}
