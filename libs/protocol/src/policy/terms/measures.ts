/** The measures that rounds collect (docs/reference/measures.md). */
import { type ClusterPolicy } from '@secagg/schema';
import { findMeasuresProblem, getSignedBounds } from '@secagg/schema/internal/layout/signed-layout';
import { DEFAULT_MEASURES, SIGNED_MEASURES } from '@secagg/schema/internal/signal/measures';
import * as z from 'zod';
import { type Draft } from '../draft';
import { relyOn, type Term } from '../term';
import { POOLING_ENDS, stateBriefly } from '../wording';

/** `readAcceptedTerms` recognises this sentence in the guarantees of earlier releases. */
const SPEED_STATEMENT = 'The fleet measures speed, so the output tokens per second of your requests enter its sums.';

const hasSpeed = ({ layout }: ClusterPolicy): boolean => layout?.measures.includes('speed') === true;

/** Speed is derived from requests, so any other input drops it. */
const fitInput = (names: readonly string[], { layout }: Draft): readonly string[] =>
  names.filter((measure) => measure !== 'speed' || layout.input === 'requests');

/** Without a signed layout, the coordinator can collect any of the default measures. */
export const listMeasures = ({ layout }: ClusterPolicy): readonly string[] => layout?.measures ?? DEFAULT_MEASURES;

export function describeLayout({ layout }: ClusterPolicy): string | undefined {
  if (!layout) return undefined;
  const { latency, cost } = getSignedBounds(layout);
  const bounds = `, clipped to ${latency} s and ${Number((cost * 1e6).toPrecision(10))} USD per million tokens`;
  return `${layout.measures.join(', ')} from ${layout.input}${layout.input === 'signals' ? bounds : ''}`;
}

export const measures: Term<readonly string[]> = {
  scope: 'layout',
  option: {
    flags: '--measures <names>',
    group: 'Inputs',
    help: 'measures to publish',
    parse: ({ wordList }) => wordList,
  },
  default: {
    text: `${DEFAULT_MEASURES.join()}, and speed with the input requests`,
    choose: (draft) => fitInput(SIGNED_MEASURES, draft),
  },
  retain({ cluster }, draft) {
    // A conversion gives the cluster the recommended measures, unless its operator has chosen others.
    const isChosen = cluster.layout?.pairs ?? listMeasures(cluster).join() !== DEFAULT_MEASURES.join();
    return fitInput(isChosen ? listMeasures(cluster) : SIGNED_MEASURES, draft);
  },
  write: ({ layout }, value) => (layout.measures = value),
  requires: ({ layout }) =>
    layout.measures.includes('speed') && layout.input !== 'requests'
      ? 'the measure speed requires --input requests'
      : findMeasuresProblem(layout.measures),
  since: null,
  protection: null,
  describe: null,
  wording: {
    show: ({ cluster }) => ({ measures: describeLayout(cluster) ?? 'unsigned' }),
    warnAboutChange: (before, after) => [
      hasSpeed(after) &&
        !hasSpeed(before) &&
        'speed is derived from the lengths of answers, which nodes did not share before',
      before.layout && hasSpeed(before) !== hasSpeed(after) && POOLING_ENDS,
    ],
    consent: ({ cluster }) => hasSpeed(cluster) && stateBriefly(SPEED_STATEMENT),
  },
  weaker: [
    relyOn({
      key: 'measures',
      schema: z.array(z.string()),
      read: ({ cluster }) => listMeasures(cluster).filter((measure) => measure !== 'speed'),
      describeWeaker(earlier, active) {
        const added = active.filter((measure) => !earlier.includes(measure));
        return added.length > 0 && `rounds also collect ${added.join(' and ')}`;
      },
    }),
    relyOn({
      key: 'measures_speed',
      schema: z.boolean(),
      read: ({ cluster }) => hasSpeed(cluster),
      describeWeaker: (earlier, active) =>
        active &&
        !earlier &&
        "the fleet's policy now has the measure speed, so the output tokens per second of this node's requests enter " +
          'its sums, with the same noise as the other measures',
    }),
  ],
};
