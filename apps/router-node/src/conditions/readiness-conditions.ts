/** Declares why a node is not ready. `@secagg/host` declares the causes in the documents and the connection. */
import { defineCondition } from '@secagg/conditions/condition';
import { named } from '../config';

export const storeUnwritable = defineCondition({
  reason: 'store_unwritable',
  title: 'Data cannot be stored',
  summary:
    'The disk rejects writes. Free more space than the `-wal` files occupy, because SQLite copies them before ' +
    'it truncates them.',
  severity: 'broken',
  detail: () => 'the store cannot be written',
  remedies: () => [
    {
      actor: 'node_owner',
      text: 'free up disk space or check the disk for errors; observations are rejected until then',
    },
  ],
});

export const fleetUnknown = defineCondition({
  reason: 'fleet_unknown',
  title: 'The fleet is not known yet',
  summary: 'The node has no fleet documents yet.',
  severity: 'broken',
  detail: () => 'this node has no fleet documents yet',
  remedies: () => [
    {
      actor: 'node_owner',
      text: `connect the node to its coordinator, or supply the documents in ${named('documentsDir')}`,
    },
  ],
});

export const storeKeyMissing = defineCondition({
  reason: 'store_key_missing',
  title: 'The store key is missing',
  summary: 'A committee candidate has no store key.',
  severity: 'broken',
  detail: () => 'the policy names this node as a committee candidate, but it cannot take a seat without a store key',
  remedies: () => [
    { actor: 'node_owner', text: `set ${named('storeKeyFile')}` },
    { actor: 'authority', text: 'name another candidate otherwise' },
  ],
});

export const notAMember = defineCondition<{ id: string; version: number; cluster: string; members: readonly string[] }>(
  {
    reason: 'not_a_member',
    title: 'This node is not in the cluster',
    summary: "The policy's list of members for the cluster excludes the node.",
    severity: 'broken',
    detail: ({ id, version }) => `the policy (version ${version}) does not name ${id} as a member of its cluster`,
    remedies: ({ id, cluster, members }) => [
      {
        actor: 'authority',
        text: 'add this node to the cluster',
        command: ['fleet', 'policy', '--cluster', cluster, '--members', [...members, id].join()],
      },
      { actor: 'authority', text: 'publish that policy', command: ['fleet', 'publish'] },
      { actor: 'node_owner', text: `or set ${named('cluster')} to the correct cluster` },
    ],
  },
);

export const ownLimits = defineCondition<{ problem: string; check?: string | undefined }>({
  reason: 'own_limits',
  title: "This node's limits forbid the rounds",
  summary: "The node's own privacy limits forbid the rounds.",
  severity: 'broken',
  detail: ({ problem, check }) => `this node's own limits reject the rounds of its cluster: ${problem} (${check})`,
  remedies: () => [
    { actor: 'operator', text: 'plan rounds within these limits' },
    {
      actor: 'node_owner',
      text: `or relax them: ${named('maxRoundRho')}, ${named('minHonestPerGroup')}, ${named('privacyUnit')}`,
    },
  ],
});
