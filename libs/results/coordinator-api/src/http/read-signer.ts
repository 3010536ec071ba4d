/** Signs reads with the service's time, so that a wrong local clock cannot lock a client out. */
import { SecaggError } from '@secagg/schema';
import { isReadDenied, READ_HEADER } from '@secagg/schema/internal/messages/read-proof';

/** Ensures that a corrected time remains a valid timestamp. */
const LATEST_MS = Date.UTC(9000, 0);

/** A correction expires, so that the local time reaches a coordinator whose own clock is wrong, and it can report that. */
const CORRECTION_MS = 10_000;

export class ReadSigner {
  /** The service's clock minus the local one. It is unverified, and must not be used for anything but signing. */
  private offsetMs = 0;
  /** When the offset was set, on the monotonic clock. */
  private correctedAtMs = 0;

  constructor(private readonly sign: (target: string, atMs: number) => string) {}

  /** Sends a signed request, and repeats it once if the service rejects the signature's time. */
  async send<T>(target: string, request: (headers: Record<string, string>) => Promise<T>): Promise<T> {
    if (performance.now() - this.correctedAtMs > CORRECTION_MS) this.offsetMs = 0;
    const attempt = (): Promise<T> =>
      request({ [READ_HEADER]: this.sign(target, Math.max(0, Math.floor(Date.now() + this.offsetMs))) });
    try {
      return await attempt();
    } catch (error) {
      const serviceMs = error instanceof SecaggError && isReadDenied(error) ? error.details.now_ms : undefined;
      if (typeof serviceMs !== 'number' || serviceMs < 0 || serviceMs > LATEST_MS) throw error;
      this.offsetMs = serviceMs - Date.now();
      this.correctedAtMs = performance.now();
      return attempt();
    }
  }
}
