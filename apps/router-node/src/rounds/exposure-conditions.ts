/** The conditions of a router whose data the published sums reveal. */
import { defineCondition } from '@secagg/conditions/condition';
import { formatList } from '../conditions/format-list';

export const oftenExcluded = defineCondition<{ readonly excluded: number; readonly rounds: number }>({
  reason: 'often_excluded',
  title: 'This node is often excluded',
  summary: '[Several rounds left the node out](alerts.md#secaggnodeexcluded) although it was running.',
  severity: 'due',
  detail: ({ excluded, rounds }) =>
    `${excluded} of the last ${rounds} published rounds left this node out although it was running; comparing ` +
    'rounds with and without a router reveals its averages',
  remedies: () => [
    { actor: 'node_owner', text: "check the network, and `last_refusal` in the node's /v1/status" },
    { actor: 'authority', text: 'set --min-participants all, if neither explains it' },
  ],
});

export interface DominatedCounts {
  readonly names: readonly string[];
  /** Whether reporting a further measure would reduce one of the counts. A score beyond the limit would not. */
  readonly lacksMeasure: boolean;
}

export const dominatesSum = defineCondition<DominatedCounts & { readonly round: number }>({
  reason: 'dominates_sum',
  title: 'Others may read your totals',
  summary:
    'In its latest round since it started, the node sent most requests of a pair, or most of those without a measure. ' +
    'For quality, that is the number of requests minus the number of counted scores.',
  severity: 'note',
  detail: ({ round, names }) =>
    `round ${round} reveals this router's totals, because it sent most requests of ${formatList(names)}`,
  remedies: ({ lacksMeasure }) => {
    const alternative = lacksMeasure ? ', or report the same measures as the other routers' : '';
    return [
      { actor: 'gateway_owner', text: `stop reporting those pairs if these totals are confidential${alternative}` },
    ];
  },
});
