/** Maps the option `clusterHash`, which may be any text that GAP-371 allows, to the cluster's name in messages. */
import { type ClusterHash, createClusterHash, SecaggError } from '@secagg/schema';
import { clusterHash } from '@secagg/schema/internal/messages/fields';
import { signalDeclarationFields } from '@secagg/schema/internal/signal/declarations';
import { type LocalCoordinator } from './local-coordinator';
import { type LocalRouter } from './local-router';

/**
 * Returns a lower-case hexadecimal hash unchanged, and the digest of any other.
 * @throws SecaggError `invalid` unless the hash has 16 to 64 characters
 */
export function toClusterName(hash: string): ClusterHash {
  if (signalDeclarationFields.signalClusterHash.safeParse(hash).success)
    return clusterHash.safeParse(hash).data ?? createClusterHash(hash, 'clusterHash');
  const actual = typeof hash === 'string' ? `${hash.length} characters` : typeof hash;
  const problem = `invalid clusterHash: expected a string of 16 to 64 characters, got ${actual}`;
  throw new SecaggError('invalid', problem, { path: 'clusterHash' });
}

/** Returns the name that the party's only cluster has in messages. */
export const getClusterName = ({ state }: LocalCoordinator | LocalRouter): ClusterHash =>
  state.view.policy.clusters[0].cluster;
