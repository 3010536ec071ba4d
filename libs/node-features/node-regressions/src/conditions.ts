import { defineCondition } from '@secagg/conditions/condition';

export const regressionsOutdated = defineCondition({
  reason: 'regressions_outdated',
  title: 'The regression report is outdated',
  summary: 'The node failed to update its regression report.',
  severity: 'due',
  detail: () => 'the node failed to update its regression report',
  remedies: () => [
    { actor: 'node_owner', text: 'check the log and the free disk space; the node retries automatically' },
  ],
});
