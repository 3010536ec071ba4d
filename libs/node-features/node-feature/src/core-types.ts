/** The core's data that features may read. */
import { type CataloguedRound } from '@secagg/priors/internal/pack';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

/** A round, or a total of other cohorts, that the node has verified. */
export interface KnownRound extends CataloguedRound {
  /** Whether at least one key is not withheld. */
  readonly isOfUse: boolean;
  /** Whether the sums include this node's contribution. */
  readonly isOurs: boolean;
  /** Why the sums lack this node's contribution, if the transcript shows a reason. */
  readonly absence?: 'other_copy' | 'unusable' | 'group_too_small' | undefined;
}

export interface ScoredRequest {
  readonly key: string;
  readonly receivedAtMs: number;
  /** Keyed hash of the request's caller, or null if the report named none. */
  readonly caller: string | null;
  /** The quality that the request had before this score. */
  readonly before: number | undefined;
}

/** A ranking id is valid for this long, and its nonce is remembered for as long. */
export const ID_LIFETIME_MS = 24 * HOUR_MS;

/** Values that a ranking id carries from a ranking to its report. The core does not interpret them. */
export type RankingNote = Readonly<Record<'hour' | 'belief' | 'servedWeight' | 'routedWeight' | 'levelWeight', number>>;

/** The content of a scored request's id. */
export interface Ticket {
  /** Unique to the ranking. */
  readonly nonce: Uint8Array;
  /** Undefined if the request is not in the trial. */
  readonly coin: number | undefined;
  readonly comparison: RankingNote | undefined;
  readonly rankedAtMs: number;
}
