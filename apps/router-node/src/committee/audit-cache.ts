import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { SecaggError, type Transcript } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';

const MAX_CACHED_AUDITS = 100;
/** The delay before fetching a transcript that has failed verification twice. It doubles with each further failure. */
const REFETCH_DELAY_MS = MINUTE_MS;

/** A transcript that failed verification. It is not signed as a whole, so it may have been corrupted in transit. */
interface FailedAudit {
  readonly error: SecaggError;
  readonly times: number;
  readonly untilMs: number;
}

type Announced = Pick<VerifiedRound, 'configHash'>;

const getName = ({ configHash }: Announced): string => Buffer.from(configHash).toString('hex');

/** Caches the outcome of each audit by announcement hash, so that repeated requests cost nothing. */
export class AuditCache<T> {
  private readonly outcomes = new Map<string, { readonly value: T } | FailedAudit>();

  constructor(private readonly capacity = MAX_CACHED_AUDITS) {}

  /** Returns the result of a successful audit, if it is cached. */
  find(round: Announced): T | undefined {
    const outcome = this.outcomes.get(getName(round));
    return outcome && 'value' in outcome ? outcome.value : undefined;
  }

  /** @throws SecaggError if the download fails, or if the latest audit failed */
  async get(
    round: Announced,
    download: () => Promise<Transcript>,
    check: (transcript: Transcript) => Promise<T>,
  ): Promise<T> {
    const name = getName(round);
    let outcome = this.outcomes.get(name);
    if (!outcome || ('error' in outcome && outcome.untilMs <= performance.now())) {
      const failures = outcome?.times ?? 0;
      const transcript = await download();
      try {
        outcome = { value: await check(transcript) };
      } catch (error) {
        if (!(error instanceof SecaggError)) throw error;
        const waitMs = failures === 0 ? 0 : REFETCH_DELAY_MS * 2 ** (failures - 1);
        outcome = { error, times: failures + 1, untilMs: performance.now() + waitMs };
      }
      this.outcomes.set(name, outcome);
      const [oldest] = this.outcomes.keys();
      if (this.outcomes.size > this.capacity && oldest !== undefined) this.outcomes.delete(oldest);
    }
    if ('error' in outcome) throw outcome.error;
    return outcome.value;
  }
}
