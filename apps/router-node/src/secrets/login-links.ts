/** Accepts the code of each login link once, within a few minutes of its creation. */
import { type LoginEntry, verifyLoginCode } from '@secagg/host';

const LIFETIME_MS = 5 * 60_000;
/** A command on another machine has its own clock. */
const MAX_CLOCK_LEAD_MS = 60_000;

export class LoginLinks {
  /** The creation time of each used code that has not expired. */
  private readonly used = new Map<string, number>();

  /** @param startedAtMs when the process started. An earlier process may have accepted any older code. */
  constructor(
    private readonly now: () => number,
    private readonly startedAtMs: number,
  ) {}

  /** Returns true, and records the code as used, if it is valid for the login. */
  redeem(code: Buffer, { tokenHash }: LoginEntry): boolean {
    const createdMs = verifyLoginCode(code, tokenHash);
    const nowMs = this.now();
    const oldestMs = Math.max(this.startedAtMs, nowMs - LIFETIME_MS);
    const key = code.toString('hex');
    if (createdMs === undefined || createdMs < oldestMs || createdMs > nowMs + MAX_CLOCK_LEAD_MS || this.used.has(key))
      return false;
    for (const [other, timeMs] of this.used) if (timeMs < oldestMs) this.used.delete(other);
    this.used.set(key, createdMs);
    return true;
  }
}
