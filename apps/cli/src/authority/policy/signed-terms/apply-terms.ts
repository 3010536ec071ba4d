/**
 * Applies the options of options.ts to the signed terms of a cluster's policy.
 *
 * A cluster of reward signals has these terms, and a vector cluster has none of them:
 * - The `layout` fixes the input, the measures and their bounds.
 * - The layout's `pairs` fix the models and tasks, limit the requests per model–task pair, and can require proofs, a
 *   minimum of routers per pair, quotas and a limit on scores.
 * - The optional `periods` make every sum cover the same span of time, which is at least `min_ms` long.
 *
 * An omitted option keeps its signed value, or gets its default if the cluster has no such value yet. There are three
 * exceptions: `--owners` resets the limit per pair, further pairs can lower that limit, and any input other than
 * `requests` drops the measure speed. No option removes any of the three parts. If the new terms exclude a protection,
 * the command fails until the operator gives that protection up.
 *
 * A new cluster's defaults are added to the options before they reach this module (../owners/recommended-options.ts).
 */
import { type PolicyTerms } from '@secagg/protocol/internal';
import { type ClusterHash, type ClusterPolicy, SecaggError } from '@secagg/schema';
import {
  countListedPairs,
  createSignedLayout,
  DAY_MS,
  DEFAULT_ROUND_PLAN,
  DEFAULT_TASKS,
  GENERAL_TASK,
  getModes,
  LAYOUT_V2_ROUND_VERSION,
  PAIRS_ROUND_VERSION,
  SIGNED_ROUND_VERSION,
  type SignedLayout,
  type SignedPairs,
} from '@secagg/schema/internal';
import { UsageError } from '../../../base/output';
import { chooseRequestLimit, explainOversizedQuotas } from '../owners/quotas';
import { chooseScoreLimit } from '../owners/score-limit';
import { formatDetectableTasks } from './configured-terms';
import { rejectConflicts } from './conflicts';
import { hasBounds, needsSignedPairs, type SignedTermOptions } from './options';

/** A node deletes its data after a week by default, and a round may be late. */
const MAX_PERIOD_S = (6 * DAY_MS) / 1000;

/**
 * Applies the options to the cluster with this hash, and enables the round versions that the resulting terms need. The
 * other clusters are updated without options, because their layouts depend on the policy's suites.
 * @throws UsageError if the options are invalid, or conflict with other terms of the policy
 */
export function applySignedTerms(
  terms: PolicyTerms,
  hash: ClusterHash | undefined,
  options: SignedTermOptions,
): PolicyTerms {
  // These options need no pairs if they remove a term, but they still apply to one cluster.
  const setsPairTerm = options.minRoutersPerPair ?? options.quotas ?? options.maxScoresPerPair;
  if (hash === undefined && (needsSignedPairs(options) || setsPairTerm))
    throw new UsageError('cluster options require --cluster <id>');
  const clusters = terms.clusters.map((cluster) =>
    updateCluster(cluster, cluster.cluster === hash ? options : {}, terms),
  );
  for (const cluster of clusters) checkCombination(cluster, terms);
  if (!clusters.some(({ layout }) => layout)) return terms;
  return { ...terms, clusters, protocol_versions: addRoundVersions(terms.protocol_versions ?? [1], clusters) };
}

function updateCluster(cluster: ClusterPolicy, options: SignedTermOptions, terms: PolicyTerms): ClusterPolicy {
  if (!cluster.layout?.pairs && options.owners === undefined) {
    const changesPeriods = cluster.periods !== undefined && (options.everyS ?? options.tasks) !== undefined;
    if (needsSignedPairs(options) || changesPeriods)
      throw new UsageError(
        'these options require signed pairs; a vector cluster has none, and secagg fleet upgrade gives them to a ' +
          'cluster of reward signals',
      );
    return cluster;
  }

  const layout = updateLayout(cluster.layout, options, terms);
  const updated = { ...cluster, layout, ...(layout.pairs && { max_groups: 1 }) };
  if (!cluster.periods && !options.periods) return updated;
  return { ...updated, periods: updatePeriods(cluster.periods, layout, options) };
}

function updateLayout(before: SignedLayout | undefined, options: SignedTermOptions, terms: PolicyTerms): SignedLayout {
  // A converted cluster without a layout accepted both inputs, as `signals` does.
  const input = options.input ?? before?.input ?? 'signals';
  const measures = options.measures ?? retainMeasures(before, input);

  if (input === 'requests' && hasBounds(options))
    throw new UsageError('--input requests needs no bounds; omit them, or pass --input signals');

  const pairs = updatePairs(before?.pairs, options);
  if (measures?.includes('speed') && input !== 'requests')
    throw new UsageError('the measure speed requires --input requests');

  const { maxLatencyS, maxUsdPerMillionTokens } = options;
  const layoutOptions = {
    input,
    measures,
    suites: terms.suites,
    pairs,
    latencyBoundSeconds: maxLatencyS,
    costBoundUsdPerToken: maxUsdPerMillionTokens === undefined ? undefined : maxUsdPerMillionTokens / 1e6,
  };
  const maxScores = chooseScoreLimit(before, createLayout(layoutOptions), options);
  const changes = createLayout({ ...layoutOptions, pairs: pairs && { ...pairs, maxScores } });
  // `changes` omits the bounds that no option sets, so the signed ones remain. The version is never retained, because
  // it follows from the other terms.
  const { version: _version, ...retained } = before ?? {};
  return { ...retained, ...changes };
}

/** Returns the measures that are already signed. Speed is derived from requests, so any other input drops it. */
function retainMeasures(before: SignedLayout | undefined, input: SignedLayout['input']): readonly string[] | undefined {
  if (input === 'requests') return before?.measures;
  return before?.measures.filter((measure) => measure !== 'speed');
}

type LayoutOptions = NonNullable<Parameters<typeof createSignedLayout>[0]>;

function createLayout(options: LayoutOptions): SignedLayout {
  try {
    return createSignedLayout(options);
  } catch (error) {
    throw error instanceof SecaggError ? new UsageError(error.message) : error;
  }
}

/** Returns the pairs without their limit on scores, or undefined if the cluster does not sign pairs. */
function updatePairs(before: SignedPairs | undefined, options: SignedTermOptions): LayoutOptions['pairs'] {
  const models = options.models ?? before?.models ?? [];
  const tasks = options.tasks ?? before?.tasks;
  const count = countListedPairs(models, tasks);
  const quotas = options.quotas === undefined ? before?.quota !== undefined : options.quotas === 'on';
  const maxRequests = options.requestsPerPair ?? chooseRequestLimit(before, { ...options, count, quotas });
  if (maxRequests === undefined) return undefined;
  const oversized = quotas && explainOversizedQuotas(count, maxRequests);
  if (oversized) throw new UsageError(`${oversized}. Otherwise, the cluster needs --quotas off`);

  // For new pairs without `--verified-inputs`, this is undefined, and `createSignedLayout` then requires proofs.
  const proofs = options.verifiedInputs === undefined ? before?.proofs : options.verifiedInputs !== 'off';
  const pairs = { models, tasks, maxRequests, proofs, quotas };
  const minRouters = options.minRoutersPerPair ?? before?.minimum?.routers ?? 1;
  if (minRouters === 1) return pairs;

  if (proofs === false)
    throw new UsageError(
      'a minimum of routers per pair requires proofs; pass --verified-inputs on, or --min-routers-per-pair 1',
    );
  // `minimum.requests` caps how many of one router's requests count towards the minimum of routers. Here it only has to
  // be valid, because `derivePairMinimum` replaces it once the other terms, and so the noise, are known.
  const provisionalCap = Math.min(before?.minimum?.requests ?? maxRequests, maxRequests);
  return { ...pairs, minimum: { routers: minRouters, requests: provisionalCap } };
}

type Periods = NonNullable<ClusterPolicy['periods']>;

function updatePeriods(before: Periods | undefined, layout: SignedLayout, options: SignedTermOptions): Periods {
  const currentMs = before?.min_ms ?? DEFAULT_ROUND_PLAN.intervalMs;
  const lengthS = options.everyS ?? currentMs / 1000;
  if (lengthS > MAX_PERIOD_S)
    throw new UsageError(
      `with periods, --every-s must be at most ${MAX_PERIOD_S}, because nodes retain a week of data, got ${lengthS}`,
    );
  const tasks = chooseDetectedTasks(before, layout.pairs, options);
  return { min_ms: Math.round(lengthS * 1000), tasks: [...new Set(tasks)] };
}

/**
 * Returns the tasks that nodes may detect during a period. With signed pairs, these follow the signed tasks. Nodes
 * discard their current period whenever this list changes, so it is retained if they would detect the same tasks
 * anyway.
 */
function chooseDetectedTasks(
  before: Periods | undefined,
  pairs: SignedPairs | undefined,
  options: SignedTermOptions,
): readonly string[] {
  if (!pairs) return options.tasks ?? before?.tasks ?? DEFAULT_TASKS;
  if (!before) return pairs.tasks;
  const currentTasks = before.tasks ?? [];
  // Signed pairs always include the general task, so it is added to the other side of the comparison.
  const detectsSameTasks =
    formatDetectableTasks(pairs.tasks) === formatDetectableTasks([...currentTasks, GENERAL_TASK]);
  return detectsSameTasks ? currentTasks : pairs.tasks;
}

function checkCombination(cluster: ClusterPolicy, { clusters, suites }: PolicyTerms): void {
  rejectConflicts(getModes({ ...cluster, suites }));
  const admitsEveryRouter = cluster.members.length === 0;
  if (cluster.periods && admitsEveryRouter && clusters.length > 1)
    throw new UsageError(
      'in a fleet with several clusters, a cluster with periods must list its routers; pass --members <ids> for that cluster',
    );
}

/** Adds the round versions that the clusters' signed layouts need, and never removes a version. */
function addRoundVersions(before: readonly number[], clusters: readonly ClusterPolicy[]): number[] {
  const versions = new Set(before);
  versions.add(SIGNED_ROUND_VERSION);
  if (clusters.some(({ layout }) => layout?.pairs)) versions.add(PAIRS_ROUND_VERSION);
  if (clusters.some(({ layout }) => layout?.version)) versions.add(LAYOUT_V2_ROUND_VERSION);
  return [...versions];
}
