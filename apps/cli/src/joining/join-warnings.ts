/** The step of `join` that collects its warnings. */
import { warnAboutRefill } from '@secagg/protocol/internal/policy/terms/budget';
import { type ClusterPolicy } from '@secagg/schema';
import { warnAboutDataOverride } from '../node/data-override';
import { readEffectiveSettings } from '../node/effective-settings';
import { isNodeRunning, type NodeSettings, readLocalSetUp } from '../node/node-directory';
import { type EnrolledNode } from './enrol';
import { compareWithAcceptedTerms } from './guarantee';
import { type JoinPlan } from './join-plan';
import { warnAboutOwnLimits } from './own-limits';
import { warnAboutSignals } from './signal-declarations';

/** @param sharingWarnings the warnings of `--watch` */
export function listWarnings(
  plan: JoinPlan,
  node: EnrolledNode,
  settings: NodeSettings,
  sharingWarnings: readonly string[] = [],
): string[] {
  const { directory, policy, options } = plan;
  const policyWarnings = policy
    ? [
        ...listRequiredConsent(policy, settings),
        ...warnAboutSignals(policy, settings),
        ...warnAboutOwnLimits(policy, settings),
        ...compareWithAcceptedTerms(directory, plan.view, policy),
      ]
    : [];
  return [
    ...node.ledgerWarnings,
    ...warnAboutDataOverride(directory),
    ...policyWarnings,
    ...sharingWarnings,
    ...(policy && options.unit ? warnAboutRefill(policy) : []),
    ...warnAboutRestart(plan, node),
  ];
}

/** Lists the settings that the policy requires but `join` does not write, because they weaken the router's privacy. */
function listRequiredConsent(policy: ClusterPolicy, settings: NodeSettings): string[] {
  const warnings: string[] = [];
  if (policy.budget_protects === 'event' && readEffectiveSettings(settings).budgetProtects !== 'event')
    warnings.push(
      'the policy has the budget mode event, which protects each request only individually; unless you set ' +
        'budgetProtects (SECAGG_BUDGET_PROTECTS) to event, the node can exhaust its budget and skip rounds for a whole window',
    );
  if (policy.unsafe_no_noise)
    warnings.push(
      'the policy allows rounds without noise; the node declines them unless you set SECAGG_UNSAFE_NO_NOISE=true',
    );
  if (policy.min_participants_per_group - policy.min_assumed_colluders < 2)
    warnings.push(
      'the policy allows rounds that rely on the noise of a single router; the node declines them unless you set SECAGG_MIN_HONEST_PER_GROUP=1',
    );
  return warnings;
}

function warnAboutRestart({ directory, isMember, isStandaloneRunning }: JoinPlan, node: EnrolledNode): string[] {
  if (isStandaloneRunning) return ['the standalone node is still running; restart it to connect it to the fleet'];
  if (isMember && node.hasPredecessor && isNodeRunning(readLocalSetUp(directory)))
    return ['the node is still running; restart it to use its new key'];
  return [];
}
