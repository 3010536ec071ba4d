import { type ClusterPolicy } from '@secagg/schema';
import { type SignedLayout, type SignedPairs } from '@secagg/schema/internal';

export type PairCluster = ClusterPolicy & { readonly layout: SignedLayout & { readonly pairs: SignedPairs } };

export const hasPairs = (cluster: ClusterPolicy | undefined): cluster is PairCluster =>
  cluster?.layout?.pairs !== undefined;
