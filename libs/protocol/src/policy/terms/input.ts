/** The kind of data that routers report, and the bounds of precomputed signals (docs/reference/measures.md). */
import { type ClusterPolicy } from '@secagg/schema';
import { getSignedBounds, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import * as z from 'zod';
import { type Draft } from '../draft';
import { type Optional, relyOn, type Term } from '../term';

/** Warns if the signals that nodes accept today may no longer count. */
function warnAboutDeclarations({ layout: before }: ClusterPolicy, { layout: after }: ClusterPolicy): string[] {
  if (before?.input !== 'signals' || !after) return [];
  if (after.input === 'requests')
    return ['nodes now reject precomputed signals, so every router must report its requests'];
  const [oldBounds, bounds] = [before, after].map(getSignedBounds);
  const addsMeasure = after.measures.some((measure) => !before.measures.includes(measure));
  if (!addsMeasure && bounds.latency >= oldBounds.latency && bounds.cost >= oldBounds.cost) return [];
  return [
    "a measure counts only if a signal declares it within the policy's bounds, and a missing latency bound can make a " +
      'node reject the signal; each owner must update the router, or signalMeasures, signalMaxLatencyS and ' +
      "signalMaxCostUsdPerToken in the node's configuration, and may declare only unweighted, unrounded means",
  ];
}

export const input: Term<SignedLayout['input']> = {
  scope: 'layout',
  option: {
    flags: '--input <kind>',
    group: 'Inputs',
    help: 'what routers report: requests, or precomputed signals',
    parse: ({ oneOf }) => oneOf('requests', 'signals'),
  },
  default: { text: 'requests', choose: () => 'requests' },
  retain: ({ cluster }) => cluster.layout?.input ?? 'requests',
  write: ({ layout }, value) => (layout.input = value),
  requires: null,
  since: null,
  protection: null,
  describe: null,
  wording: {
    show: ({ cluster: { layout } }) => ({
      latency: layout?.pairs && layout.input === 'requests' ? 'successful requests' : 'all requests',
    }),
    warnAboutChange: warnAboutDeclarations,
  },
  weaker: [
    relyOn({
      key: 'input',
      schema: z.enum(['requests', 'signals']),
      // Without a signed layout, the coordinator can collect histograms.
      read: ({ cluster }) => cluster.layout?.input ?? 'requests',
      describeWeaker: (earlier, active) =>
        earlier === 'signals' &&
        active === 'requests' &&
        'the input is requests instead of signals, so rounds publish histograms instead of means, and latency has no ' +
          'minimum per measure',
    }),
  ],
};

const requireSignals = ({ layout }: Draft, bound: number | undefined): Optional =>
  bound !== undefined &&
  layout.input === 'requests' &&
  '--input requests needs no bounds; omit them, or pass --input signals';

/** A layout omits a bound that has its default, and retains a signed one. */
export const maxLatencyS: Term<number> = {
  scope: 'layout',
  option: {
    flags: '--max-latency-s <s>',
    group: 'Inputs',
    help: 'with --input signals, the longest latency of a request',
    parse: ({ positive }) => positive,
  },
  default: { text: '60', choose: () => undefined },
  retain: () => undefined,
  write: ({ layout }, seconds) => (layout.latencyBoundSeconds = seconds),
  requires: (draft) => requireSignals(draft, draft.options.maxLatencyS),
  since: null,
  protection: null,
  describe: null,
  wording: {},
  weaker: [],
};

export const maxUsdPerMillionTokens: Term<number> = {
  scope: 'layout',
  option: {
    flags: '--max-usd-per-million-tokens <usd>',
    group: 'Inputs',
    help: 'with --input signals, the highest cost of a request',
    parse: ({ positive }) => positive,
  },
  default: { text: '100', choose: () => undefined },
  retain: () => undefined,
  write: ({ layout }, usd) => (layout.costBoundUsdPerToken = usd / 1e6),
  requires: (draft) => requireSignals(draft, draft.options.maxUsdPerMillionTokens),
  since: null,
  protection: null,
  describe: null,
  wording: {},
  weaker: [],
};
