/** The conditions of a router whose data the published sums reveal. */
import { defineCondition } from '@secagg/conditions';

const MAX_NAMES = 3;

export const formatList = (names: readonly string[], separator = ', '): string =>
  names.slice(0, MAX_NAMES).join(separator) + (names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : '');

export const oftenExcluded = defineCondition<{ readonly excluded: number; readonly rounds: number }>({
  reason: 'often_excluded',
  summary: '[Several rounds left the node out](alerts.md#secaggnodeexcluded) although it was running.',
  severity: 'due',
  detail: ({ excluded, rounds }) =>
    `${excluded} of the last ${rounds} published rounds left this node out although it was running; comparing ` +
    'rounds with and without a router reveals its averages',
  remedies: () => [
    { actor: 'node_owner', text: 'check last_refusal and the network' },
    { actor: 'authority', text: 'set --min-participants all, if neither explains it' },
  ],
});

export const dominatesSum = defineCondition<{ readonly round: number; readonly names: readonly string[] }>({
  reason: 'dominates_sum',
  summary:
    'In its latest round since it started, the node sent most requests of a pair, or most of those without a measure.',
  severity: 'note',
  detail: ({ round, names }) =>
    `round ${round} reveals this router's totals, because it sent most requests of ${formatList(names)}`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'stop reporting those pairs if these totals are confidential, or report the same measures as the other routers',
    },
  ],
});

/** A model or a model–task pair, and the values of which the node supplied a large share. */
export interface DominatedMeasures {
  readonly name: string;
  readonly nouns: readonly string[];
}

const joinNouns = (nouns: readonly string[]): string =>
  nouns.length > 1 ? `${nouns.slice(0, -1).join(', ')} and ${nouns.at(-1)}` : nouns[0];

export const dominatesMeasure = defineCondition<readonly DominatedMeasures[]>({
  reason: 'dominates_measure',
  summary:
    'The node supplied about 40% or more of a published measure, so [other members may read its averages]' +
    '(../guide/privacy.md#what-a-sum-reveals-about-your-router).',
  severity: 'note',
  detail: (found) => {
    const subjects = found.map(({ name, nouns }) => `${joinNouns(nouns)} of ${name}`);
    return (
      "other members may be able to compute this router's own averages, because it supplied about 40% or more of " +
      `the published ${formatList(subjects, '; ')}`
    );
  },
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        'stop reporting the measure if these averages are confidential, or ask more members to report it; a minimum ' +
        'of routers per pair does not protect it',
    },
  ],
});
