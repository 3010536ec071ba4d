/** Reports configured models that rounds omit, because the policy's signed list takes precedence. */
import { type ClusterPolicy, splitSignalKey } from '@secagg/schema';
import { isWatchKey } from '@secagg/schema/internal';
import { type ClusterPlan } from '../cluster-config';
import { formatNames } from '../fleet/due';
import { type Found } from './next-round';

export function describeUnsignedModels({ layout }: ClusterPolicy, { keys }: ClusterPlan): Found | undefined {
  if (!layout?.pairs) return undefined;
  const unsigned = new Set(keys.filter((key) => !isWatchKey(key)).map((key) => splitSignalKey(key).model));
  for (const model of layout.pairs.models) unsigned.delete(model);
  if (unsigned.size === 0) return undefined;
  return {
    reason: 'unsigned_models',
    detail: `rounds omit configured models that the policy does not sign: ${formatNames([...unsigned])}`,
    action: "add the models to the policy, or remove them from the coordinator's configuration file",
    command: 'secagg cluster --help',
    severity: 'note',
  };
}
