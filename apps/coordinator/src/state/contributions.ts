/**
 * Handles incoming contributions: size limits, the claimed sender, and storage.
 *
 * Contributions are verified on the main thread. A signature takes about 60 µs of the 700 to 900 µs for each one, so
 * worker threads would add at most 8% throughput, and a round could close between a contribution's checks.
 */
import { type AcceptedElsewhere } from '@secagg/protocol/internal/core/coordinator/receive-contribution';
import {
  type CheckedContribution,
  type CoordinatorEvent,
  type CoordinatorState,
  type RoundState,
} from '@secagg/protocol/internal/core/coordinator/state';
import { type Step } from '@secagg/protocol/internal/core/role';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type Bytes, type Signed } from '@secagg/schema';
import { type CoordinatorJournal } from '../journal/journal';

/** The maximum body size for any round (see `contributionMessage`). */
export const HARD_CAP_BYTES = 17 * 1024 * 1024;
/** Allowance for the signed header and the framing. Each of up to 32 members adds 34 bytes to the header. */
const HEADER_BYTES = 6144;
/** Allowance for one box's encapsulated key (X-Wing's is the longest), authentication tag and framing. */
const BOX_OVERHEAD_BYTES = 2048;

/** Returns the size in bytes of the largest valid contribution to a round. Larger bodies are rejected unread. */
export function largestContribution({ cipher, epoch }: Pick<VerifiedRound, 'cipher' | 'epoch'>): number {
  const pieces = 32 * epoch.pieces.length;
  return Math.min(
    HARD_CAP_BYTES,
    HEADER_BYTES + cipher().ciphertextBytes + pieces + epoch.size * (pieces + BOX_OVERHEAD_BYTES),
  );
}

/** The key `router` in a signed header, encoded as a 6-byte CBOR text string. */
const FIELD = Buffer.from([0x66, ...Buffer.from('router')]);
/** The maximum length of a party id. */
const LONGEST = 64;

/**
 * Returns the unverified router id in a contribution, or undefined if there is none. This scans the bytes, because
 * decoding them would cost as much as many of the checks. A sender that forges the id is counted under the forged id.
 */
export function claimedRouter(body: Buffer): string | undefined {
  const at = body.indexOf(FIELD);
  if (at < 0) return undefined;
  const head = body[at + FIELD.length];
  // A CBOR text string of up to 23 bytes has its length in the first byte, and a longer one in the second.
  const short = head >= 0x60 && head <= 0x77;
  if (!short && head !== 0x78) return undefined;
  const length = short ? head - 0x60 : body[at + FIELD.length + 1];
  const start = at + FIELD.length + (short ? 1 : 2);
  return length <= LONGEST ? body.toString('latin1', start, start + length) : undefined;
}

export interface Arrival {
  readonly key: string;
  readonly bytes: Bytes;
  readonly contribution: CheckedContribution;
  /** Validates the contribution against a state, and against any contributions stored outside that state. */
  readonly receive: (state: CoordinatorState, elsewhere?: AcceptedElsewhere) => Step<CoordinatorEvent, Signed>;
}

export interface StoreResult {
  readonly receipt: Signed;
  /** False if an identical contribution was already stored. */
  readonly isNew: boolean;
}

export interface ContributionStore {
  /**
   * Stores a contribution and returns its receipt once it is durable. If `receive` throws, the error propagates and
   * nothing changes. Throws `unavailable` if the database fails.
   */
  take(arrival: Arrival): Promise<StoreResult>;
  /** Returns the number of contributions to a round, as last seen by this process. */
  known(key: string, round: RoundState): number;
  /** Returns the current number of contributions to a round. Throws `unavailable` if the database fails. */
  count(key: string, round: RoundState): Promise<number>;
}

/** Stores contributions directly in the journal. Used when the database is not shared. */
export class JournalContributionStore implements ContributionStore {
  constructor(private readonly journal: CoordinatorJournal) {}

  take({ receive }: Arrival): Promise<StoreResult> {
    return this.journal.commit((state) => {
      const { events, reply: receipt } = receive(state);
      return { events, reply: { receipt, isNew: events.length > 0 } };
    });
  }

  known(_key: string, { accepted }: RoundState): number {
    return accepted.size;
  }

  count(key: string, round: RoundState): Promise<number> {
    return Promise.resolve(this.known(key, round));
  }
}
