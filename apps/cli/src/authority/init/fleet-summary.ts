/** Describes a new fleet in the output of `fleet init`. */
import { addWarnings, UsageError } from '../../base/output';
import { warnAboutNames } from '../policy/catalogue-names';
import { describeDecay } from '../policy/decay-option';
import { MAX_PARTICIPANTS, warnAboutEpsilon, warnAboutInterval } from '../policy/first-plan';
import { describeWatch } from '../policy/fleet-watch';
import { describePolicy, type PolicySummary } from '../policy/next-policy';
import { chooseRetentionDays, describeDisk } from '../policy/capacity';
import { hasPairs } from '../policy/pair-cluster';
import { getFirstInterval } from '../policy/vector-options';
import { describeDetectableLoss } from './detection-advice';
import { type FleetDraft } from './fleet-draft';
import { warnAboutSize } from './node-defaults';
import { addVectorPlan, type VectorPlanSummary } from './vector-plan';

interface DetectionSummary {
  readonly watch?: readonly string[];
  /** The smallest loss in a model's performance that the fleet can detect. */
  readonly detection?: readonly string[];
}

export interface FleetSummary extends PolicySummary, Omit<DetectionSummary, 'routing'> {
  /** The disk space that the coordinator needs. */
  readonly disk?: string;
  readonly decay?: string;
  /** Present if the fleet sums vectors. */
  readonly plan?: VectorPlanSummary;
}

/** @throws UsageError if `--routers` does not apply to the fleet, or is out of range */
export function summariseFleet(draft: FleetDraft): FleetSummary {
  const { options, policy, content } = draft;
  const description = describeFleet(draft);
  const summary =
    'vector' in content
      ? addVectorPlan(description, policy.terms, content, options)
      : addWarnings(description, warnAboutSignalRounds(draft));
  const sizeWarnings = options.nodes ? warnAboutSize(options.nodes, policy.terms) : [];
  const { models = [], watch = [], tasks } = options;
  const nameWarnings = [
    ...warnAboutNames('model', [...new Set([...models, ...watch])], tasks),
    ...warnAboutNames('task', tasks),
  ];
  return addWarnings(summary, [...nameWarnings, ...sizeWarnings]);
}

function describeFleet(draft: FleetDraft): FleetSummary {
  const { options, policy, cost, capacity } = draft;
  const [cluster] = policy.terms.clusters;
  return {
    ...describePolicy(policy),
    ...(options.local && { periods: 'none, so that you can start a round at any time' }),
    ...(capacity && { disk: describeDisk(capacity, chooseRetentionDays(capacity)) }),
    ...describeDetection(draft),
    ...(cost.decay && { decay: describeDecay(cluster, cost.decay, options.delta) }),
  };
}

/** Returns no fields if the estimate of the detectable loss does not apply to the fleet. */
function describeDetection({ options, policy, content, cost }: FleetDraft): DetectionSummary {
  const { coordinator, nodes, routers } = options;
  const [cluster] = policy.terms.clusters;
  const hasEstimate = 'models' in content && coordinator !== undefined && hasPairs(cluster);
  if (!hasEstimate) {
    if (routers === undefined) return {};
    throw new UsageError('--routers requires --coordinator, and rounds with --unit request');
  }
  // Without `--routers`, count the names in `--nodes`. The minimum of a round applies even above `MAX_PARTICIPANTS`.
  const namedRouters = nodes && Math.max(Math.min(nodes.length, MAX_PARTICIPANTS), cluster.min_participants_per_group);
  return {
    ...(content.watch && { watch: describeWatch(content.watch) }),
    detection: describeDetectableLoss(cluster, content, cost, routers ?? namedRouters),
  };
}

/** Warns if rounds of signals will not run at the interval or the epsilon that the operator chose. */
function warnAboutSignalRounds({ options, policy, content, cost }: FleetDraft): string[] {
  // With `--decay`, rounds have no fixed cost. Without a coordinator, the fleet has no plan yet.
  if (cost.decay || options.coordinator === undefined) return [];
  const [cluster] = policy.terms.clusters;
  const intervalMs = getFirstInterval(content);
  return [...warnAboutInterval(cluster, cost.epsilon, intervalMs / 1000), ...warnAboutEpsilon(cluster, cost.epsilon)];
}
