/** Decides whether a cluster's rounds are sampled. This follows the active policy, so it can change without a reload. */
import { type Condition } from '@secagg/conditions';
import {
  allowsSampledRounds,
  applySignedLayout,
  findSamplingObstacle,
  type FleetView,
} from '@secagg/protocol/internal';
import {
  MIN_ROUTERS_WITHOUT_SAMPLING,
  SAMPLED_ROUND_INTERVAL_MS,
  TRIAL_SAMPLING_PPM,
  findConflict,
  getModes,
} from '@secagg/schema/internal';
import { type ClusterPlan, type Trigger } from '../cluster-config';
import { notSampled } from '../conditions/schedule-conditions';
import { withSignedUnit } from './conversion';

type View = Pick<FleetView, 'policy'>;
type Interval = Extract<Trigger, { kind: 'interval' }>;

const wantsSampling = (view: View, { sampled, privacy }: ClusterPlan): boolean =>
  allowsSampledRounds(view) && sampled !== false && privacy.unit === 'request';

function findObstacle({ policy: fleet }: View, { cluster, privacy, watch }: ClusterPlan): string | undefined {
  const conflict = findConflict(getModes({ watch, sampled: true }), 'watch');
  if (conflict) return conflict;
  const policy = fleet.clusters.find((entry) => entry.cluster === cluster);
  if (!policy) return 'the cluster is not in the policy';
  return findSamplingObstacle(policy, { ...privacy, hasNoise: privacy.rho !== 'unsafe-none' });
}

/** Returns the sampling rate of the cluster's next round, or undefined if it is an ordinary round. */
export const getSamplingPpm = (view: View, plan: ClusterPlan): number | undefined =>
  wantsSampling(view, plan) && findObstacle(view, plan) === undefined ? TRIAL_SAMPLING_PPM : undefined;

/** Returns the plan with the fields of its next round. A signed layout has different fields in sampled rounds. */
export function withActiveFields(view: View, plan: ClusterPlan): ClusterPlan {
  const policy = view.policy.clusters.find(({ cluster }) => cluster === plan.cluster);
  return applySignedLayout(policy, withSignedUnit(view, plan), getSamplingPpm(view, plan) !== undefined);
}

/** Warns if the policy enables sampled rounds, but the cluster has to run ordinary rounds. */
export function listSamplingWarnings(view: View, plan: ClusterPlan): Condition[] {
  const obstacle = wantsSampling(view, plan) ? findObstacle(view, plan) : undefined;
  return obstacle === undefined ? [] : [notSampled({ obstacle })];
}

/** Returns the trigger with the interval that applies to the cluster's type of round. */
export const withActiveInterval = (view: View, plan: ClusterPlan, trigger: Interval): Interval =>
  getSamplingPpm(view, plan) === undefined
    ? trigger
    : { ...trigger, everyMs: trigger.sampledEveryMs ?? Math.max(trigger.everyMs, SAMPLED_ROUND_INTERVAL_MS) };

/** Returns true if the cluster collects scores, but its ordinary rounds are too noisy for them to improve routing. */
export const isTooSmallForRouting = (view: View, plan: ClusterPlan, routers: number): boolean =>
  routers < MIN_ROUTERS_WITHOUT_SAMPLING &&
  plan.sampled !== false &&
  !plan.watch &&
  plan.privacy.rho !== 'unsafe-none' &&
  withActiveFields(view, plan).fields.some(({ name }) => name === 'quality') &&
  getSamplingPpm(view, plan) === undefined;
