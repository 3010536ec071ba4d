/** States the smallest loss that the fleet of `secagg fleet init` can detect. */
import { estimateDetection, MAX_SMALL_FLEET, SMALL_FLEET_ADVICE } from '@secagg/regressions';
import {
  type ClusterPolicy,
  DEFAULT_ROUND_PLAN,
  DEFAULT_TASKS,
  defaultFields,
  getAdaptiveMinimum,
  requestNorm,
} from '@secagg/schema';
import { buildSignedFields } from '@secagg/schema/internal';
import { type SignalSettings } from '../policy/vector-options';
import { FIRST_FIELDS, MAX_PARTICIPANTS, planSignalCost, type RoundCost } from '../policy/first-plan';
import { UsageError } from '../../output';

function estimate(policy: ClusterPolicy, content: SignalSettings, rho: number, routers: number) {
  const fields = policy.layout ? buildSignedFields(policy.layout) : defaultFields(FIRST_FIELDS);
  // Every router adds as much noise as the honest routers of the smallest allowed round would need.
  const honest =
    Math.max(policy.min_participants_per_group, getAdaptiveMinimum(routers)) - policy.min_assumed_colluders;
  return estimateDetection({
    routers,
    watchedModels: content.watch?.models.length ?? 0,
    models: content.models.length,
    tasks: (content.tasks ?? DEFAULT_TASKS).length,
    fields,
    noiseVariance: policy.unsafe_no_noise ? 0 : (routers * requestNorm({ fields }) ** 2) / (2 * rho * honest),
    intervalMs: content.trigger?.everyMs ?? DEFAULT_ROUND_PLAN.intervalMs,
  });
}

const formatLoss = (points: number | null): string => (points === null ? 'no loss' : `a loss of ${points} points`);

/** Applies to ordinary rounds with the privacy unit `request`. */
export function describeDetectableLoss(
  policy: ClusterPolicy,
  content: SignalSettings,
  cost: RoundCost,
  expected?: number,
): string[] {
  const minimum = policy.min_participants_per_group;
  const routers = expected ?? minimum + 1;
  const maximum = Math.max(MAX_PARTICIPANTS, minimum);
  if (expected !== undefined && expected > maximum)
    throw new UsageError(`--routers must be at most ${maximum}, the capacity of a new fleet's round, got ${expected}`);
  if (routers < minimum)
    throw new UsageError(`--routers must be at least ${minimum}, the minimum of a round, got ${routers}`);
  const { rho } = planSignalCost(policy, cost);
  const { measure, points, singleGatewayPoints, beatsOneGateway, assumptions } = estimate(
    policy,
    content,
    rho,
    routers,
  );
  const subject = measure === 'comparison' ? "a watched model's correct answers" : "a model's success rate";
  const lines = [
    `Estimate: within a week, ${routers} gateways (--routers) detect ${formatLoss(points)} in ${subject}. ` +
      `One gateway alone detects ${formatLoss(singleGatewayPoints)}.`,
    assumptions,
    ...(measure === 'success' && routers <= MAX_SMALL_FLEET ? [SMALL_FLEET_ADVICE] : []),
  ];
  if (beatsOneGateway) return lines;
  let needed = routers + 1;
  while (needed <= MAX_PARTICIPANTS && !estimate(policy, content, rho, needed).beatsOneGateway) needed++;
  const remedy =
    needed > MAX_PARTICIPANTS ? 'Use daily rounds or a higher epsilon' : `It needs about ${needed} gateways`;
  return [...lines, `This fleet is too small to beat one gateway clearly. ${remedy}.`];
}
