/**
 * Predicts the cost and the capacity of a plan's next round, without announcing it. participant-limit.ts uses this to
 * find how many routers fit in a round, and plan-problems.ts to reject a plan before its first round fails.
 *
 * The steps follow the protocol's `announceRound`, and each depends on the previous one: the policy determines the
 * fields, the fields and the cost determine the noise, the noise determines the width of a word, and that width
 * determines the cipher suite.
 */
import { pieces } from '@secagg/crypto/internal/replication/committee';
import { suiteHasRoom } from '@secagg/crypto/internal/suites/suite';
import { clusterPolicy, type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { chooseSuite } from '@secagg/protocol/internal/core/round/choose-suite';
import { countRouters } from '@secagg/protocol/internal/core/round/periods';
import { planLayout } from '@secagg/protocol/internal/core/round/planned-layout';
import { noiseStdDevUnits } from '@secagg/protocol/internal/core/round/privacy';
import { fitParticipants } from '@secagg/protocol/internal/core/verified-inputs/capacity';
import { planInputs } from '@secagg/protocol/internal/core/verified-inputs/terms';
import { requiredWordBits } from '@secagg/schema/internal/layout/layout';
import { type ClusterPlan } from '../cluster-config';
import { getAssumedColluders, getTargetUnits, planRoundNoise, type RoundNoise } from './round-cost';
import { withActiveFields } from './active-fields';

interface RoundSize {
  /** Undefined if the round has no noise, or if its cost depends on the remaining budget. */
  readonly chargeUnits: number | undefined;
  /** The limit that the round announces. Proofs can lower the plan's limit. */
  readonly maxParticipants: number;
  /** Whether the selected cipher suite can add up that many contributions. */
  readonly fitsSuite: boolean;
}

const ZERO_VARIANCE = { numerator: 0, denominator: 1 };

/** @throws SecaggError if the noise is infeasible, or if the words or the transcript would be too large */
export function predictRoundSize(view: FleetView, requested: ClusterPlan): RoundSize {
  const fleetPolicy = view.policy;
  const policy = clusterPolicy(view, requested.cluster);

  const plan = withActiveFields(view, requested);
  const inputs = planInputs(fleetPolicy, policy, plan);
  const noise = predictNoise(view, plan);
  const variance = noise?.shareVariance ?? ZERO_VARIANCE;

  // A word must be wide enough for the sum of all contributions and their noise.
  const { shape, dimension } = planLayout(plan);
  const bits = requiredWordBits({ ...shape, noiseStdDevUnits: noiseStdDevUnits(plan.maxParticipants, variance) });

  const { size, threshold } = fleetPolicy.committee;
  const committee = { size, pieces: pieces(size, threshold) };
  // The result is not needed, but the call throws if the round cannot have proofs with this noise.
  inputs?.wordBits(variance);

  // `fitParticipants` returns the plan's limit, or a lower one if a transcript cannot store that many proofs. The words
  // remain sized for the plan's limit, as they do in the announcement.
  let { maxParticipants } = plan;
  if (inputs) {
    const provenTerms = { layout: shape, maxScored: plan.maxRequestsPerRouter, variance };
    maxParticipants = fitParticipants(provenTerms, committee, countRouters(view, policy));
  }

  const requiredSuite = inputs?.suite ?? plan.suite;
  const allowedSuites = requiredSuite === undefined ? fleetPolicy.suites : [requiredSuite];
  const suite = chooseSuite(allowedSuites, {
    dimension,
    bits,
    maxParticipants,
    members: size,
    pieces: committee.pieces.length,
  });
  const fitsSuite = suiteHasRoom(suite, dimension, bits, maxParticipants);
  return { chargeUnits: noise?.chargeUnits, maxParticipants, fitsSuite };
}

/**
 * Returns undefined if the plan has no noise, or if its cost depends on the remaining budget. Both are sized as rounds
 * without noise, because an allocated target is unknown until the round starts. The real round may need wider words.
 */
function predictNoise(view: FleetView, plan: ClusterPlan): RoundNoise | undefined {
  const targetUnits = getTargetUnits(view, plan);
  if (targetUnits === undefined) return undefined;
  return planRoundNoise(plan, targetUnits, getAssumedColluders(view, plan));
}
