import { type ClusterPolicy } from '@secagg/schema';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';

export type PairCluster = ClusterPolicy & { readonly layout: SignedLayout & { readonly pairs: SignedPairs } };

export const hasPairs = (cluster: ClusterPolicy | undefined): cluster is PairCluster =>
  cluster?.layout?.pairs !== undefined;
