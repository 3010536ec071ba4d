import { type FederatedRewardSignal } from '@secagg/schema';
import { wrap } from './wrap';

/** Adds the spaces at which `wrap` breaks lines. No name or value may contain a space or a comma. */
const formatMembers = (members: object): string => JSON.stringify(members).slice(1, -1).replaceAll(',', ', ');

/** Formats a signal as compact JSON, with unrounded values and only its busiest model–task pair. */
export function describeSignal(signal: FederatedRewardSignal): string[] {
  // The long hash comes first, because the header then needs fewer lines.
  const { cluster_hash, reward_signals: pairs, ...header } = signal;
  const [key] = Object.keys(pairs).sort((a, b) => pairs[b].total_samples - pairs[a].total_samples);
  if (key === undefined) return [];
  return [
    'the published GAP-371 signal, with only its busiest pair (--out FILE writes every pair):',
    ...wrap(`  {${formatMembers({ cluster_hash, ...header })},`),
    `  "reward_signals":{${JSON.stringify(key)}:{`,
    ...wrap(`    ${formatMembers(pairs[key])}}}}`),
  ];
}
