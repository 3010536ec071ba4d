/** Summarises the round's privacy guarantee and the assumptions behind it. */
import { tolerance } from '@secagg/crypto/internal/replication/committee';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { type DemoFleet } from '../demo-fleet';
import { type RoundReport } from '../run-round';

export function privacyStatement({ options, plan, budgetRho }: DemoFleet, { result }: RoundReport) {
  const delta = 1 / plan.deltaInverse;
  const none = options.unsafeNoNoise;
  return {
    unit: 'request',
    /** The round's actual cost, or null if there is no noise or no result. */
    epsilon: result?.privacy.epsilon ?? null,
    rho: result?.privacy.rho ?? null,
    delta,
    /** The cost that routers charged before sending, which assumes the minimum number of participants. */
    epsilon_worst_case: none ? null : rhoToEpsilon(plan.rho, delta),
    /** Each router's 30-day budget. */
    budget_epsilon: none ? null : rhoToEpsilon(budgetRho, delta),
    noise_scale: result?.signal.noise_scale ?? null,
    /** The number of routers whose noise is not relied on. The rest of the minimum group forms the honest quorum. */
    assumed_colluders: options.assumedColluders,
    honest_quorum: options.minParticipants - options.assumedColluders,
    protects: none
      ? 'No differential privacy, because there is no noise. The coordinator and other parties still see ' +
        "only sums, never one router's values."
      : 'Any single request: whether it was made, and its outcome. The published result would be about as ' +
        'likely without it. Not protected: whether a router participated, and totals over many requests from ' +
        'one user.',
  };
}

export function describePrivacy(fleet: DemoFleet, report: RoundReport): string[] {
  const statement = privacyStatement(fleet, report);
  const { committee, threshold, minParticipants } = fleet.options;
  const lines =
    statement.epsilon === null
      ? [`privacy: ${statement.protects}`]
      : [
          `privacy: epsilon ${statement.epsilon.toFixed(3)} at delta ${statement.delta} per request in this ` +
            `round (${statement.epsilon_worst_case?.toFixed(3)} reserved from a 30-day budget of ` +
            `${statement.budget_epsilon?.toFixed(2)}); a fleet's default epsilon is ${DEFAULT_ROUND_PLAN.epsilon} per round`,
          `  protects: ${statement.protects}`,
          `  relies on: the noise of ${statement.honest_quorum} of at least ${minParticipants} routers; up to ` +
            `${threshold - 1} of the committee members and ${statement.assumed_colluders - threshold + 1} of the ` +
            'other routers may collude',
        ];
  return [...lines, `  ${tolerance(committee, threshold).statement}`];
}
