// Checks the period of a round (docs/design/protocol.md, "Periods" and "Carried totals").
import { createCheck } from './errors.mjs';

export function checkPeriod({ policy, parties, revoked }, rules, config) {
  const checkPolicy = createCheck('policy', 'announcement');
  checkPolicy(
    'periods' in rules === 'start_ms' in config,
    'start_ms must be present exactly if the policy has periods',
  );
  if (!rules.periods) return;
  checkPolicy(config.start_ms + rules.periods.min_ms <= config.round_time_ms, 'the period is shorter than min_ms');
  checkPolicy(config.groups === 1, 'periods require exactly one group');
  const ids = rules.members.length === 0 && policy.clusters.length === 1 ? [...parties.keys()] : rules.members;
  const routers = ids
    .map((id) => parties.get(id))
    .filter((party) => party?.roles.includes('router') && !revoked.has(party.serial));
  checkPolicy(
    4 * config.min_participants_per_group >= 3 * routers.length,
    'periods require three quarters of the routers',
  );
  const omitted = Math.max(0, ...(config.carried?.rounds.map(({ without }) => without?.length ?? 0) ?? []));
  const carriers = config.min_participants_per_group - omitted;
  checkPolicy(
    4 * carriers >= 3 * routers.length && carriers >= rules.min_participants_per_group,
    'too few routers carry an earlier round',
  );
}
