/** Counts the finish reasons that provider-codes.ts lacks. They are the sender's text, so only the status shows them. */
import { asText } from './json-values';
import { findFinishVerdict } from './provider-codes';

const MAX_REASONS = 20;
const MAX_LENGTH = 40;
/** No listed reason has this name, because parentheses are replaced. */
const OTHER = '(other)';

/** Returns a call's distinct unknown reasons, shortened and safe to print, or undefined if it has none. */
export function listUnknownReasons(reasons: readonly unknown[]): string[] | undefined {
  const unknown = reasons
    .flatMap((reason) => asText(reason) ?? [])
    .filter((reason) => findFinishVerdict(reason) === undefined)
    .map((reason) => reason.slice(0, MAX_LENGTH).replace(/[^\w .:-]/g, '?'));
  return unknown.length === 0 ? undefined : [...new Set(unknown)].slice(0, MAX_REASONS);
}

export class UnknownReasonCounts {
  private readonly calls = new Map<string, number>();

  /** @param reasons the result of {@link listUnknownReasons} for one call */
  add(reasons: readonly string[] = []): void {
    for (const reason of reasons) {
      const name = this.calls.has(reason) || this.calls.size < MAX_REASONS ? reason : OTHER;
      this.calls.set(name, (this.calls.get(name) ?? 0) + 1);
    }
  }

  get counts(): Record<string, number> {
    return Object.fromEntries(this.calls);
  }
}
