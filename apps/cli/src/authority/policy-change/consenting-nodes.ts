/** Checks that the nodes of a cluster with sampled rounds will wait for their owners after a conversion. */
import { type Overview } from '@secagg/client';
import { compareReleases, isClusterMember } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { CommandError } from '../../base/output';

/** An earlier node would join the converted rounds without its owner's consent. */
export const CONSENT_RELEASE = '0.19.0';

/** @throws CommandError if a router of the cluster has stated an earlier release */
export function checkNodesAwaitConsent({ contacts = [] }: Overview, cluster: ClusterPolicy): void {
  const earlier = contacts
    .filter(({ party }) => isClusterMember(cluster, party))
    .filter(({ version }) => version && compareReleases(version, CONSENT_RELEASE) < 0)
    .map(({ party }) => party);
  if (earlier.length === 0) return;
  throw new CommandError(
    `these nodes are older than ${CONSENT_RELEASE}, so they would share all requests without their owners' consent: ` +
      `${earlier.join(', ')}; upgrade or revoke them, and repeat the command`,
  );
}
