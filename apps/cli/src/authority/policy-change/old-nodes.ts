/** Finds the nodes whose release may be too old for a policy, from the versions that the coordinator has recorded. */
import { type Overview } from '@secagg/client';
import { compareReleases } from '@secagg/protocol/internal/policy/releases';

export interface OldNodes {
  /** The routers whose last poll stated an earlier release. */
  readonly old: readonly string[];
  /** The routers that have stated no release since the coordinator started. */
  readonly unknown: readonly string[];
}

/** Returns undefined if the overview does not show the routers' releases. */
export function findOldNodes({ contacts = [], routers }: Overview, release: string): OldNodes | undefined {
  const versioned = contacts.filter(({ version }) => version !== undefined);
  if (versioned.length < routers) return undefined;
  const isOld = (version: string): boolean => compareReleases(version, release) < 0;
  return {
    old: versioned.filter(({ version }) => version && isOld(version)).map(({ party }) => party),
    unknown: versioned.filter(({ version }) => !version).map(({ party }) => party),
  };
}

/** Returns a message that names the nodes that may be too old, or undefined if there are none. */
export function describeOldNodes(overview: Overview, release: string): string | undefined {
  const nodes = findOldNodes(overview, release);
  if (!nodes) return `the coordinator does not report whether its nodes run ${release} or later`;
  const names = [...nodes.old, ...nodes.unknown].sort();
  if (names.length === 0) return undefined;
  return `these nodes are older than ${release}, or have not connected since the coordinator started: ${names.join(', ')}`;
}
