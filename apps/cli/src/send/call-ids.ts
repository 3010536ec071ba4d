/** Gives each call of one log an id that it also has in any other export (docs/design/adr/0342-exports-count-once.md). */
import { hash } from 'node:crypto';
import { type LoggedCall, mayBeRowNumber } from '@secagg/call-logs';
import { type ExportedCall, MAX_OTHER_IDS } from '@secagg/gateway-formats/exported-call-schema';

/** The result has 132 bits. */
const digest = (text: string): string => hash('sha256', text, 'base64url').slice(0, 22);

export class CallIds {
  /** The number of the current file's calls so far with each fingerprint. */
  private readonly occurrences = new Map<string, number>();
  private file: string | undefined;

  identify({ observation: { id, ...observation }, timeMs, file, reportIds }: LoggedCall): ExportedCall {
    // The files of a directory can overlap.
    if (file !== this.file) this.occurrences.clear();
    this.file = file;
    const stableId = id !== undefined && timeMs !== undefined && mayBeRowNumber(id) ? undefined : id;
    const [own = stableId, ...others] = reportIds?.slice(0, 1 + MAX_OTHER_IDS).map(digest) ?? [];
    const wholeMs = timeMs === undefined ? undefined : Math.floor(timeMs);
    return {
      id: own ?? this.derive(observation, wholeMs),
      other_ids: others.length > 0 ? others : undefined,
      time_ms: wholeMs,
      observation,
    };
  }

  /**
   * Identical rows are numbered, so they remain separate calls in any order. The fingerprint omits the score and the
   * cost, which a later export may have added or corrected.
   */
  private derive(observation: LoggedCall['observation'], timeMs: number | undefined): string {
    const { model, task, success, latency_s: latency, tokens, output_tokens: outputTokens } = observation;
    const fingerprint = digest(JSON.stringify([timeMs, model, task, Boolean(success), latency, tokens, outputTokens]));
    const occurrence = (this.occurrences.get(fingerprint) ?? 0) + 1;
    this.occurrences.set(fingerprint, occurrence);
    return `${fingerprint}#${occurrence}`;
  }
}
