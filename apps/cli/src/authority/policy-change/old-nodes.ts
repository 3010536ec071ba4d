/** Finds the nodes whose release may be too old for the terms that a command is about to sign. */
import { type CoordinatorClient, type Overview } from '@secagg/client';
import { CommandError } from '../../base/output';

/** For each release, the field of the coordinator's overview that lists the nodes that may be older. */
const OLD_NODES_FIELD = {
  '0.6.0': 'not_upgraded',
  '0.7.0': 'not_upgraded_for_pairs',
  '0.8.0': 'not_upgraded_for_layout_v2',
  '0.13.0': 'not_upgraded_for_quotas',
  '0.18.0': 'not_upgraded_for_score_limit',
} as const;

export type RequiredRelease = keyof typeof OLD_NODES_FIELD;

/**
 * Lists the routers that may be older than `release`.
 * @throws CommandError if the coordinator itself is older than `release`
 */
export function listOldNodes(overview: Overview, release: RequiredRelease): readonly string[] {
  const oldNodes = overview[OLD_NODES_FIELD[release]];
  // A coordinator from before the release does not know the field.
  if (!oldNodes) throw new CommandError(`the coordinator is too old; upgrade it to ${release} or later first`);
  return oldNodes;
}

/**
 * Returns a message that names the nodes that may be older than `release`, or undefined if there are none.
 * @throws CommandError if the coordinator itself is older than `release`
 */
export async function describeOldNodes(
  client: CoordinatorClient,
  release: RequiredRelease,
): Promise<string | undefined> {
  const oldNodes = listOldNodes(await client.overview(), release);
  if (oldNodes.length === 0) return undefined;
  return `these nodes are older than ${release}, or have not connected since the coordinator started: ${oldNodes.join(', ')}`;
}
