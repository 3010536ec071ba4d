/** Describes each background task of the routing feature, for the condition that reports its failure. */
import { type Task } from '@secagg/host/tasks/task-conditions';

export const TASKS = {
  priors: { name: 'priors', impact: 'rankings use outdated priors' },
  costs: { name: 'learned_costs', impact: 'a restart loses the costs that this node has learned' },
  usage: { name: 'routing_usage', impact: 'a restart loses the totals of routed requests' },
  totals: {
    name: 'cohort_totals',
    impact: 'priors lack the results of other cohorts',
    remedy: 'check `parentUrl`, `parentKey` and `parentTokenFile`, and that the parent is running',
  },
} as const satisfies Record<string, Task>;
