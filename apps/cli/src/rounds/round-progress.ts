/** The output of the commands that report on a round without showing its result. */
import { type CoordinatorClient, type RoundDetails } from '@secagg/client';
import { type ClusterHash } from '@secagg/schema';
import { type getVectorShape } from '@secagg/schema/internal/layout/vector';

type ServedStatus = NonNullable<Awaited<ReturnType<CoordinatorClient['roundStatus']>>>;
type NextRound = NonNullable<NonNullable<Awaited<ReturnType<CoordinatorClient['latestRound']>>>['next']>;

export interface StartedRound {
  readonly cluster: ClusterHash;
  readonly round: number;
  readonly deadline: string;
  readonly epoch: number;
  /** The number of model–task pairs. */
  readonly keys: number;
  readonly vector: ReturnType<typeof getVectorShape> | undefined;
}

export interface RoundProgress extends Pick<ServedStatus, 'round' | 'phase' | 'contributions'> {
  readonly cluster: ClusterHash;
  /** The reason for an abort. */
  readonly reason: string | undefined;
  readonly next: { readonly at: string; readonly put_off: NextRound['put_off'] } | null | undefined;
  readonly details: RoundDetails;
}
