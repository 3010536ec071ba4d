/** Presents the list of problems that a service reports, in the same way for `status` and `doctor`. */
import { type Due, type Overview, type RouterNodeStatus } from '@secagg/client';
import { clusterName } from './authority/directory/fleet-lookup';

export const needsAttention = (problems: readonly { readonly severity?: Due['severity'] }[]): boolean =>
  problems.some(({ severity = 'note' }) => severity !== 'note');

export const formatAction = ({ action, command }: Due): string =>
  command === null ? action : `${action} (${command})`;

const OLDER_NODE = {
  reason: 'older_node',
  detail: 'the node runs an earlier release, which shows some problems only on its page',
  action: 'open its page, or upgrade the node',
  severity: 'note',
} as const;

export const listNodeProblems = ({ due, not_ready: notReady = [], warnings = [] }: RouterNodeStatus): Due[] =>
  due ??
  [
    ...notReady.map((problem) => ({ ...problem, severity: 'broken' as const })),
    ...warnings.map(({ code, detail, action }) => ({ reason: code, detail, action, severity: 'due' as const })),
    OLDER_NODE,
  ].map((problem) => ({ ...problem, command: null, cluster: null }));

/** Names the cluster in each problem if the fleet has several. */
export const listFleetProblems = ({ due, clusters }: Overview): Due[] =>
  due.map((problem) =>
    problem.cluster === null || clusters.length === 1
      ? problem
      : { ...problem, detail: `${formatCluster(problem.cluster)}: ${problem.detail}` },
  );

export function formatCluster(cluster: string): string {
  const name = clusterName(cluster);
  return name === cluster ? cluster.slice(0, 12) : name;
}
