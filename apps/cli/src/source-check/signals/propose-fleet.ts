/** Turns the evidence and the owner's choices into commands, and derives the policy and the settings that they produce. */
import { type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { shellQuote } from '@secagg/host';
import { type Owners } from '@secagg/protocol/internal';
import { partyId } from '@secagg/schema';
import {
  buildSignedFields,
  DEFAULT_MEASURES,
  getSignedBounds,
  listSignedKeys,
  type SignedLayout,
  type SignedPairs,
  sumPairLimits,
} from '@secagg/schema/internal';
import { draftFleet } from '../../authority/init/fleet-draft';
import { type InitOptions, LOCAL_DEFAULTS } from '../../authority/init/init-options';
import { declareMeasures, type NodeDeclarations, pickDeclarations } from '../../joining/signal-declarations';
import { type Evidence } from './evidence';

const FLEET_NAME = 'my-fleet';

/** The options of `fleet init` that only the owner may choose. */
export interface FleetChoices extends Pick<InitOptions, 'maxLatencyS' | 'maxUsdPerMillionTokens' | 'everyS'> {
  readonly owners: Owners;
  readonly routers: number;
}

export interface Proposal {
  readonly commands: Readonly<Record<'init' | 'up' | 'join', string>>;
  /** The promises that the owner makes by passing the options of `join`. */
  readonly promises: readonly string[];
  readonly epsilon: number;
  readonly terms: Omit<SignalReplayRequest, 'dataDir' | 'signals'>;
}

/** @throws UsageError if `fleet init` would reject the command */
export function proposeFleet(evidence: Evidence, { routers, owners, ...chosen }: FleetChoices): Proposal {
  const { models, tasks, rateDecimals, senders, declaredMeasures } = evidence;
  const { coordinator } = LOCAL_DEFAULTS;
  const nodes = Array.from({ length: routers }, (_, index) => partyId.parse(`router-${index}`));
  const measures = ['success', ...evidence.measures];
  const options = {
    ...{ owners, coordinator, nodes, input: 'signals', models },
    ...(tasks.length > 0 && { tasks }),
    ...(measures.length < DEFAULT_MEASURES.length && { measures }),
    ...chosen,
  };
  const declarations: NodeDeclarations = {
    signalClusterHash: evidence.clusterHash,
    ...(declaredMeasures.length > 0 && { signalMeasures: declaredMeasures }),
    ...(rateDecimals !== undefined && { signalRateDecimals: rateDecimals }),
    ...(senders === 'disjoint' && { signalPeriodsDisjoint: true }),
    ...(senders === 'several' && { severalSenders: true }),
  };
  const { policy, cost } = draftFleet(FLEET_NAME, options as unknown as InitOptions, true);
  const [cluster] = policy.terms.clusters;
  const layout = cluster.layout as SignedLayout;
  const pairs = layout.pairs as SignedPairs;
  const keys = listSignedKeys(pairs);
  return {
    commands: {
      init: formatCommand(['fleet', 'init', FLEET_NAME], options),
      up: formatCommand(['fleet', 'up', FLEET_NAME], {}),
      join: formatCommand(['join', coordinator, `@fleet/invitations/${nodes[0]}.txt`], {
        start: true,
        ...declarations,
      }),
    },
    promises: listPromises(evidence, layout),
    epsilon: cost.epsilon,
    terms: {
      settings: {
        ...pickDeclarations(declarations),
        ...declareMeasures(cluster, declarations),
      } as Proposal['terms']['settings'],
      cluster: cluster.cluster,
      periodMs: cluster.periods?.min_ms as number,
      signedLayout: layout,
      roundLayout: {
        keys,
        fields: buildSignedFields(layout),
        max_requests_per_pair: pairs.max_requests,
        max_requests_per_router: sumPairLimits(keys, pairs.max_requests),
      },
    },
  };
}

function formatCommand(words: readonly string[], options: object): string {
  const flags = Object.entries(options).flatMap(([name, value]: [string, unknown]) => {
    const flag = `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`;
    return value === true ? [flag] : [flag, String(value)];
  });
  return ['secagg', ...words, ...flags].map(shellQuote).join(' ');
}

function listPromises({ measures, declaredMeasures, rateDecimals, senders }: Evidence, layout: SignedLayout): string[] {
  const { latency, cost } = getSignedBounds(layout);
  const bounds = [
    `takes at most ${latency} s`,
    ...(measures.includes('cost')
      ? [`costs at most USD ${Number((cost * 1e6).toPrecision(12))} per million tokens`]
      : []),
  ];
  const promises =
    rateDecimals === undefined
      ? [
          `--signal-measures: Every request has these measures, unless the signal states their count: ${declaredMeasures.join(', ')}.`,
          `--signal-measures: Each request, including a timeout, ${bounds.join(' and ')}, or the router clamps it before averaging.`,
          '--signal-measures: Rates and means are unweighted and unrounded, and include failed requests.',
        ]
      : [
          `--signal-rate-decimals: Each rate is the successes divided by all requests, to ${rateDecimals} decimal places.`,
        ];
  const DISJOINT = 'No request is in two signals, as it would be in running totals or sliding windows.';
  if (senders === 'several')
    promises.push(`--several-senders: ${DISJOINT} A retry repeats the body or the Idempotency-Key header.`);
  else promises.push(senders === 'disjoint' ? `--signal-periods-disjoint: ${DISJOINT}` : DISJOINT);
  return [
    ...promises,
    'The signals omit every request that the router routes by its own results, as a bandit, a circuit breaker or a fallback does.',
  ];
}
