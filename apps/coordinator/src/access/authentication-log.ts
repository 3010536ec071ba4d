/** Logs failed authentications at a limited rate, so that an operator can find the cause of their alert. */
import { type IncomingHttpHeaders } from 'node:http';
import { parseReadProof } from '@secagg/protocol/internal/core/fleet/signed-read';
import { SecaggError } from '@secagg/schema';
import { isReadDenied, READ_HEADER } from '@secagg/schema/internal/messages/read-proof';
import { problems } from '@secagg/schema/internal/problems';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Logger } from 'pino';

const WINDOW_MS = 10 * MINUTE_MS;
const MAX_VERIFIED_LINES = 1000;
const MAX_UNVERIFIED_LINES = 5;
const AUTHENTICATION_REASONS: readonly string[] = ['unauthorized', 'expired', 'revoked'];

/** Allows one line per subject in each window, for a limited number of subjects. */
class LineQuota {
  private readonly subjects = new Set<string>();
  private resetsAtMs = 0;

  constructor(private readonly maxLines: number) {}

  claim(subject: string): boolean {
    if (performance.now() >= this.resetsAtMs) {
      this.subjects.clear();
      this.resetsAtMs = performance.now() + WINDOW_MS;
    }
    if (this.subjects.has(subject) || this.subjects.size >= this.maxLines) return false;
    this.subjects.add(subject);
    return true;
  }
}

export class AuthenticationLog {
  // The quotas are separate, so that a stranger cannot suppress the line about a party that has proved its name.
  private readonly verified = new LineQuota(MAX_VERIFIED_LINES);
  private readonly unverified = new LineQuota(MAX_UNVERIFIED_LINES);

  constructor(
    private readonly log: Pick<Logger, 'info' | 'warn'>,
    private readonly isOnRoster: (party: string) => boolean,
  ) {}

  /** Ignores a rejection that has another cause than the caller's credentials. */
  recordRejection(error: unknown, operation: string, headers: IncomingHttpHeaders = {}): void {
    if (!(error instanceof SecaggError) || !AUTHENTICATION_REASONS.includes(problems[error.code].metric)) return;
    const { code, message, details } = error;
    // `ReadAccess` names only a verified signer. A write can be rejected before its signature has been checked.
    if (isReadDenied(error) && typeof details.party === 'string') {
      // An invited party routinely tries to read before its admission.
      const level = code === 'unknown_party' ? 'info' : 'warn';
      if (this.verified.claim(`${code} ${details.party}`))
        this.log[level]({ operation, code, party: details.party, detail: message }, 'authentication failed');
      return;
    }
    // Log no text that the caller can choose freely, which includes the error's message.
    const name = details.party ?? readClaimedParty(headers);
    const claimed = typeof name === 'string' && this.isOnRoster(name) ? name : undefined;
    if (this.unverified.claim(`${code} ${claimed ?? ''}`))
      this.log.info({ operation, code, claimed_party: claimed }, 'authentication failed');
  }
}

function readClaimedParty(headers: IncomingHttpHeaders): string | undefined {
  const header = headers[READ_HEADER];
  return typeof header === 'string' ? parseReadProof(header)?.party : undefined;
}
