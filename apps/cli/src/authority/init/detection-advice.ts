/** States the smallest loss that the fleet of `secagg fleet init` can detect. */
import { MAX_SMALL_FLEET, SMALL_FLEET_ADVICE } from '@secagg/regressions/describe-limits';
import { estimateDetection } from '@secagg/regressions/plan';
import { MIN_BASELINE_ROUNDS } from '@secagg/regressions/windows';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { DEFAULT_TASKS, getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { getFirstInterval, type SignalSettings } from '../policy/vector-options';
import { MAX_PARTICIPANTS, planCost, type RoundCost } from '../policy/first-plan';
import { type PairCluster } from '../policy/pair-cluster';
import { UsageError } from '../../base/output';
import { assumeRounds } from './assumed-traffic';

/** Returns the variance of the noise in a sum of `routers` contributions, for a round that costs `rho`. */
function computeNoiseVariance(policy: PairCluster, sensitivity: number, rho: number, routers: number): number {
  if (policy.unsafe_no_noise) return 0;
  const minimum = Math.max(policy.min_participants_per_group, getAdaptiveMinimum(routers));
  const honest = minimum - policy.min_assumed_colluders;
  // The Gaussian mechanism needs a variance of sensitivity^2 / (2 rho) (Bun and Steinke, 2016, Proposition 1.6). The
  // honest routers of the smallest allowed round must supply all of it, and every router adds the same share.
  return (routers * sensitivity ** 2) / (2 * rho * honest);
}

function estimateForFleet(policy: PairCluster, content: SignalSettings, rho: number, routers: number) {
  const fields = buildSignedFields(policy.layout);
  const scheduledMs = getFirstInterval(content);
  const rounds = assumeRounds(policy, routers, scheduledMs);
  // A cluster that watches models never lengthens its period.
  const intervalMs = content.watch ? scheduledMs : rounds.intervalMs;
  const estimate = estimateDetection({
    routers,
    watchedModels: content.watch?.models.length ?? 0,
    models: content.models.length,
    tasks: (content.tasks ?? DEFAULT_TASKS).length,
    fields,
    requestsPerPair: policy.layout.pairs.max_requests,
    noiseVariance: computeNoiseVariance(policy, requestNorm({ fields }), rho, routers),
    intervalMs,
  });
  // The minimum per pair does not apply to comparisons.
  return { ...estimate, intervalMs, explanation: estimate.measure === 'success' ? rounds.explanation : undefined };
}

/** Returns the size for which to estimate. By default, the fleet has one router more than a round needs. */
function chooseFleetSize(policy: PairCluster, expected: number | undefined): number {
  const minimum = policy.min_participants_per_group;
  if (expected === undefined) return minimum + 1;
  const maximum = Math.max(MAX_PARTICIPANTS, minimum);
  if (expected > maximum)
    throw new UsageError(`--routers must be at most ${maximum}, the capacity of a new fleet's round, got ${expected}`);
  if (expected < minimum)
    throw new UsageError(`--routers must be at least ${minimum}, the minimum of a round, got ${expected}`);
  return expected;
}

/** Names the smallest larger fleet that beats one gateway, or other remedies if no size does. */
function suggestRemedy(policy: PairCluster, content: SignalSettings, rho: number, routers: number): string {
  for (let size = routers + 1; size <= MAX_PARTICIPANTS; size++)
    if (estimateForFleet(policy, content, rho, size).beatsOneGateway) return `It needs about ${size} gateways`;
  return getFirstInterval(content) < DAY_MS ? 'Use daily rounds or a higher epsilon' : 'Use a higher epsilon';
}

/** States when the first alarm is possible. The first round is due after one signed period. */
function describeStart({ periods }: PairCluster, scheduledMs: number, intervalMs: number): string {
  const startMs = (periods?.min_ms ?? 0) + MIN_BASELINE_ROUNDS * intervalMs;
  const start = `Detection starts with round ${MIN_BASELINE_ROUNDS + 1}, after about ${formatDuration(startMs, 'nearest')}`;
  if (intervalMs === scheduledMs) return `${start}.`;
  return `${start}, because that traffic needs rounds that are ${formatDuration(intervalMs)} apart.`;
}

const formatLoss = (points: number | null): string => (points === null ? 'no loss' : `a loss of ${points} points`);

export function describeDetectableLoss(
  policy: PairCluster,
  content: SignalSettings,
  cost: RoundCost,
  expected?: number,
): string[] {
  const routers = chooseFleetSize(policy, expected);
  const { rho } = planCost(policy, cost);
  const estimate = estimateForFleet(policy, content, rho, routers);
  if (estimate.explanation) return estimate.explanation;
  const subject = estimate.measure === 'comparison' ? "a watched model's correct answers" : "a model's success rate";
  const lines = [
    `Estimate: within a week, ${routers} gateways (--routers) detect ${formatLoss(estimate.points)} in ${subject}. ` +
      `One gateway alone detects ${formatLoss(estimate.singleGatewayPoints)}.`,
    estimate.assumptions,
    describeStart(policy, getFirstInterval(content), estimate.intervalMs),
  ];
  if (estimate.measure === 'success' && routers <= MAX_SMALL_FLEET) lines.push(SMALL_FLEET_ADVICE);
  if (!estimate.beatsOneGateway)
    lines.push(`This fleet is too small to beat one gateway clearly. ${suggestRemedy(policy, content, rho, routers)}.`);
  return lines;
}
