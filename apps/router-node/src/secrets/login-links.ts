/** Accepts the code of each login link once, within a few minutes of its creation. */
import { verifyLoginCode } from '@secagg/host/login-code';
import { type LoginEntry } from '@secagg/host/public-files';

const LIFETIME_MS = 5 * 60_000;

/** The creation time of each used code that has not expired. An embedded node can restart within one process. */
const usedCodes = new Map<string, number>();

export class LoginLinks {
  /** @param startedAtMs when the process started. An earlier process may have accepted any older code. */
  constructor(
    private readonly now: () => number,
    private readonly startedAtMs: number,
  ) {}

  /**
   * Returns true, and records the code as used, if it is valid for the login. A code that is dated in the future is not
   * valid yet, because a process that starts before that date would accept it again.
   */
  redeem(code: Buffer, { tokenHash }: LoginEntry): boolean {
    const createdMs = verifyLoginCode(code, tokenHash);
    const nowMs = this.now();
    const oldestMs = Math.max(this.startedAtMs, nowMs - LIFETIME_MS);
    const key = code.toString('hex');
    if (createdMs === undefined || createdMs < oldestMs || createdMs > nowMs || usedCodes.has(key)) return false;
    for (const [other, timeMs] of usedCodes) if (timeMs < nowMs - LIFETIME_MS) usedCodes.delete(other);
    usedCodes.set(key, createdMs);
    return true;
  }
}
