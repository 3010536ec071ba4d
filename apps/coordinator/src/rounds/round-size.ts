/** Predicts the cost and the capacity of a plan's next round, without announcing it. */
import { pieces, suiteHasRoom } from '@secagg/crypto';
import {
  chooseSuite,
  clusterPolicy,
  type FleetView,
  leastColluders,
  noiseStdDevUnits,
  planInputs,
  planLayout,
} from '@secagg/protocol';
import { countRouters, fitParticipants } from '@secagg/protocol/internal';
import { requiredWordBits } from '@secagg/schema';
import { type ClusterPlan } from '../cluster-config';
import { planRoundNoise, targetUnits } from './budget';
import { getSamplingPpm, withActiveFields } from './sampling';

interface RoundSize {
  /** Undefined if the round has no noise, or if its cost depends on the remaining budget. */
  readonly chargeUnits: number | undefined;
  /** The limit that the round announces. Proofs can lower the plan's limit. */
  readonly maxParticipants: number;
  readonly fitsSuite: boolean;
}

/** @throws SecaggError if the noise is infeasible, or if the words or the transcript would be too large */
export function predictRoundSize(view: FleetView, requested: ClusterPlan): RoundSize {
  const fleet = view.policy;
  const policy = clusterPolicy(view, requested.cluster);
  const inputs = planInputs(fleet, policy, withActiveFields(view, requested));
  const plan = withActiveFields(view, { ...requested, ...inputs?.changes });
  const units = targetUnits(plan.privacy);
  const colluders = plan.privacy.assumedColluders ?? leastColluders(fleet.committee, policy);
  const samplingPpm = getSamplingPpm(view, plan);
  const noise = units === undefined ? undefined : planRoundNoise(plan, units, colluders, samplingPpm, inputs?.clipNorm);
  const { shape, dimension } = planLayout(plan);
  const variance = noise?.shareVariance ?? { numerator: 0, denominator: 1 };
  const bits = requiredWordBits({ ...shape, noiseStdDevUnits: noiseStdDevUnits(plan.maxParticipants, variance) });
  const { size, threshold } = fleet.committee;
  const committee = { size, pieces: pieces(size, threshold) };
  inputs?.wordBits(variance, committee);
  const proven = { layout: shape, maxScored: plan.maxRequestsPerRouter, variance };
  const maxParticipants = policy.layout?.pairs?.proofs
    ? fitParticipants(proven, committee, countRouters(view, policy))
    : plan.maxParticipants;
  const suite = chooseSuite(plan.suite === undefined ? fleet.suites : [plan.suite], {
    dimension,
    bits,
    maxParticipants,
    groups: plan.groups,
    members: size,
    pieces: committee.pieces.length,
  });
  const fitsSuite = suiteHasRoom(suite, dimension, bits, maxParticipants);
  return { chargeUnits: noise?.chargeUnits, maxParticipants, fitsSuite };
}
