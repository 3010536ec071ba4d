/** Declares what the CLI adds to the problems that a service reports. */
import { defineCondition } from '@secagg/conditions';

export const olderNode = defineCondition({
  reason: 'older_node',
  summary: 'The node runs an earlier release.',
  severity: 'note',
  detail: () => 'the node runs an earlier release, which shows some problems only on its page',
  remedies: () => [{ actor: 'node_owner', text: 'open its page, or upgrade the node' }],
});
