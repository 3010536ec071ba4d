/**
 * Warns about configured models that rounds omit, because the policy's signed list takes precedence. This is not a
 * lasting problem, because the authority removes a model without editing the coordinator's file.
 */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { splitSignalKey } from '@secagg/schema';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type Logger } from 'pino';
import { type TriggeredCluster } from '../cluster-config';

export function logUnsignedModels({ policy }: FleetView, clusters: readonly TriggeredCluster[], logger: Logger): void {
  for (const { plan } of clusters) {
    const signed = policy.clusters.find(({ cluster }) => cluster === plan.cluster)?.layout?.pairs?.models;
    if (!signed) continue;
    const unsigned = new Set(plan.keys.filter((key) => !isWatchKey(key)).map((key) => splitSignalKey(key).model));
    for (const model of signed) unsigned.delete(model);
    if (unsigned.size > 0)
      logger.warn(
        { cluster: plan.cluster, models: [...unsigned] },
        'rounds omit configured models that the policy does not sign; to count them, run secagg cluster add-model',
      );
  }
}
