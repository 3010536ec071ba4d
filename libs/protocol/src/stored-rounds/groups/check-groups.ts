/** The rules for the announcement of a stored round with several groups or a robust combination. */
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { createPolicyCheck } from '../../core/round/privacy';

/** With two groups, it is impossible to determine which one is corrupted. */
const MIN_ROBUST_GROUPS = 3;

/** Throws `policy` if the round's groups or combination violate the policy. One group with `sum` always passes. */
export function checkGroups(policy: ClusterPolicy, config: RoundConfig): void {
  const { groups, combination, layout } = config;
  const rejectUnless = createPolicyCheck(config);
  rejectUnless('policy.groups', groups <= policy.max_groups, 'it has more groups than the policy allows');
  if (combination !== 'sum') {
    const problem = `a ${combination} needs at least ${MIN_ROBUST_GROUPS} groups to tolerate a malicious router`;
    rejectUnless('policy.groups', groups >= MIN_ROBUST_GROUPS, problem);
    rejectUnless('policy.layout', !policy.layout, `a signed layout requires the combination sum, got ${combination}`);
  }
  if (groups === 1) return;
  rejectUnless('policy.groups', !layout.vector, 'a vector round must have exactly one group');
  rejectUnless('policy.layout', !layout.pair_minimum, 'the minimum of routers per pair applies to one sum');
  rejectUnless('period.participants', !policy.periods, 'periods exclude several groups, which open smaller sums');
}
