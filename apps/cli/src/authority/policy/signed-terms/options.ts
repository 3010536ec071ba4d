/** The options for the terms that a cluster's policy signs: its input, measures, bounds and periods. */
import { type OptionsOf } from '@secagg/host';
import { type PolicyTerms } from '@secagg/protocol';
import { type Owners } from '@secagg/protocol/internal';
import { type ClusterHash, type ClusterPolicy, DEFAULT_ROUND_PLAN, SecaggError, DEFAULT_TASKS } from '@secagg/schema';
import {
  createSignedLayout,
  SIGNED_ROUND_VERSION,
  type SignedLayout,
  SAMPLED_ROUND_VERSION,
  getModes,
  GENERAL_TASK,
  LAYOUT_V2_ROUND_VERSION,
  PAIRS_ROUND_VERSION,
  REQUESTS_PER_PAIR,
  type SignedPairs,
} from '@secagg/schema/internal';
import { UsageError, type Command } from '../../../output';
import { minRoutersPerPairOption, requestsPerPairOption } from '../owners/options';
import { list, oneOf, positive } from '../../../parse';
import { listDetectable } from './configured-terms';
import { rejectConflicts } from './conflicts';

export const addSignedTermOptions = <Arguments extends unknown[], Options>(command: Command<Arguments, Options>) =>
  command
    .option(
      '--input <kind>',
      'what routers report: requests, or precomputed signals (default with --nodes: requests)',
      oneOf('requests', 'signals'),
    )
    .option(
      '--measures <names>',
      'measures to publish (initially success,latency,quality,cost, and speed in a new fleet with --owners)',
      list,
    )
    .option(...requestsPerPairOption)
    .option(...minRoutersPerPairOption)
    .option('--max-latency-s <s>', 'with --input signals, the longest latency of a request (initially 60)', positive)
    .option(
      '--max-usd-per-million-tokens <usd>',
      'with --input signals, the highest cost of a request (initially 100)',
      positive,
    )
    .option(
      '--periods',
      'make every sum cover the same period at three quarters of the routers (default with --nodes, except for --dev)',
    );
export type SignedTermOptions = OptionsOf<typeof addSignedTermOptions> & {
  /** The length of a period. */
  readonly everyS?: number;
  readonly tasks?: readonly string[];
  readonly sampled?: true;
  /** Signs `models` and `tasks` as pairs, and selects their default limit. */
  readonly owners?: Owners;
  readonly models?: readonly string[];
  readonly verifiedInputs?: 'on' | 'off' | ClusterPolicy['verified_inputs'];
};

/** A node deletes its data after a week by default, and a round may be late. */
const MAX_PERIOD_S = 6 * 86_400;

const hasBounds = (options: SignedTermOptions): boolean =>
  (options.maxLatencyS ?? options.maxUsdPerMillionTokens) !== undefined;
export const hasOptions = (options: SignedTermOptions): boolean =>
  hasBounds(options) ||
  (options.input ?? options.measures ?? options.periods ?? options.owners ?? options.requestsPerPair) !== undefined ||
  (options.minRoutersPerPair ?? 1) > 1;

/** Applies the options to one cluster of a policy, and enables the round version that its terms need. */
export function applySignedTerms(
  terms: PolicyTerms,
  hash: ClusterHash | undefined,
  options: SignedTermOptions,
): PolicyTerms {
  if (hash === undefined && (hasOptions(options) || options.minRoutersPerPair))
    throw new UsageError('cluster options require --cluster <id>');
  const isSampled = terms.protocol_versions?.includes(SAMPLED_ROUND_VERSION);
  const clusters = terms.clusters.map((cluster) => {
    const given = cluster.cluster === hash ? options : {};
    if (!cluster.layout?.pairs && !given.owners) rejectPairOptions(given);
    if (!cluster.layout && !hasOptions(given)) return cluster;
    const layout = updateLayout(cluster.layout, isSampled ? { ...given, sampled: true } : given, terms.suites);
    return { ...cluster, layout, ...updatePeriods({ ...cluster, layout }, given) };
  });
  for (const cluster of clusters) checkCombination(cluster, terms);
  if (!clusters.some(({ layout }) => layout)) return terms;
  const versions = [
    SIGNED_ROUND_VERSION,
    ...(clusters.some(({ layout }) => layout?.pairs) ? [PAIRS_ROUND_VERSION] : []),
    ...(clusters.some(({ layout }) => layout?.version) ? [LAYOUT_V2_ROUND_VERSION] : []),
  ];
  return {
    ...terms,
    clusters,
    protocol_versions: [...new Set([...(terms.protocol_versions ?? [1]), ...versions])],
  };
}

function rejectPairOptions({ requestsPerPair, minRoutersPerPair = 1, verifiedInputs }: SignedTermOptions): void {
  const remedy = 'requires --owners, which secagg fleet init and secagg fleet upgrade accept';
  if (requestsPerPair !== undefined) throw new UsageError(`--requests-per-pair ${remedy}`);
  if (minRoutersPerPair > 1) throw new UsageError(`--min-routers-per-pair ${remedy}`);
  if (verifiedInputs === 'on')
    throw new UsageError(`--verified-inputs on ${remedy}; other fleets need the limits <requests>,<scored>`);
}

type PairOptions = NonNullable<Parameters<typeof createSignedLayout>[0]>['pairs'];

function updatePairs(before: SignedPairs | undefined, options: SignedTermOptions): PairOptions {
  const { owners, models = before?.models ?? [], tasks = before?.tasks, verifiedInputs } = options;
  const { requestsPerPair: maxRequests = owners ? REQUESTS_PER_PAIR[owners] : before?.max_requests } = options;
  if (maxRequests === undefined) return undefined;
  const proofs = verifiedInputs === undefined ? before?.proofs : verifiedInputs !== 'off';
  const { minRoutersPerPair: routers = before?.minimum?.routers ?? 1 } = options;
  if (routers === 1) return { models, tasks, maxRequests, proofs };
  if (proofs === false)
    throw new UsageError(
      'a minimum of routers per pair requires proofs; pass --verified-inputs on, or --min-routers-per-pair 1',
    );
  // `derivePairMinimum` adapts the number of requests once the other terms are known.
  const requests = Math.min(before?.minimum?.requests ?? maxRequests, maxRequests);
  return { models, tasks, maxRequests, proofs, minimum: { routers, requests } };
}

function updateLayout(
  before: SignedLayout | undefined,
  options: SignedTermOptions,
  suites: readonly string[],
): SignedLayout {
  // Like the released layout, the input `signals` also accepts requests, so it suits every router.
  const { input = before?.input ?? 'signals', maxUsdPerMillionTokens: maxUsd } = options;
  const { measures = before?.measures.filter((measure) => measure !== 'speed' || input === 'requests') } = options;
  if (input === 'requests' && hasBounds(options) && !options.sampled)
    throw new UsageError('--input requests needs no bounds; omit them, or pass --input signals');
  const bounds = { latencyBoundSeconds: options.maxLatencyS, costBoundUsdPerToken: maxUsd && maxUsd / 1e6 };
  const pairs = updatePairs(before?.pairs, options);
  if (measures?.includes('speed') && (input !== 'requests' || !pairs))
    throw new UsageError('the measure speed requires --owners and --input requests');
  // The version follows from the other terms, so that a cluster that no longer needs it accepts earlier releases again.
  const { version: _version, ...retained } = before ?? {};
  try {
    return { ...retained, ...createSignedLayout({ input, measures, suites, pairs, ...bounds }) };
  } catch (error) {
    throw error instanceof SecaggError ? new UsageError(error.message) : error;
  }
}

function updatePeriods({ periods, layout }: ClusterPolicy, options: SignedTermOptions): Pick<ClusterPolicy, 'periods'> {
  if (!periods && !options.periods) return {};
  const { everyS = (periods?.min_ms ?? DEFAULT_ROUND_PLAN.intervalMs) / 1000 } = options;
  if (everyS > MAX_PERIOD_S)
    throw new UsageError(
      `with periods, --every-s must be at most ${MAX_PERIOD_S}, because nodes retain a week of data, got ${everyS}`,
    );
  // A change of the detected tasks discards the current period, so other changes of signed pairs retain that list.
  const signed = layout?.pairs?.tasks;
  const detectsSame =
    signed && periods && listDetectable(signed) === listDetectable([...(periods.tasks ?? []), GENERAL_TASK]);
  const tasks = detectsSame ? (periods.tasks ?? []) : (signed ?? options.tasks ?? periods?.tasks ?? DEFAULT_TASKS);
  return {
    periods: {
      min_ms: Math.round(everyS * 1000),
      tasks: [...new Set(tasks)],
    },
  };
}

function checkCombination(cluster: ClusterPolicy, { clusters, suites }: PolicyTerms): void {
  const modes = getModes({ ...cluster, suites });
  // Groups serve only robust combinations. Other signed layouts tolerate the option, as earlier releases did.
  rejectConflicts({ ...modes, robust: modes.pairs && modes.groups });
  if (cluster.periods && clusters.length > 1 && cluster.members.length === 0)
    throw new UsageError(
      'in a fleet with several clusters, a cluster with periods must list its routers; run secagg fleet policy --cluster <id> --members <ids> first',
    );
}
