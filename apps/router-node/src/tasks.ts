/** Describes each background task of the node's core, for the condition that reports its failure. */
import { type Task } from '@secagg/host/tasks/task-conditions';

const CHECK_COORDINATOR = "check the proxies between this node and the coordinator, and the coordinator's status";

export const TASKS = {
  retention: { name: 'retention', impact: 'expired data is not deleted' },
  secretErasure: { name: 'secret_erasure', impact: 'the secrets of an expired epoch may remain on the disk' },
  storedRounds: { name: 'stored_rounds', impact: 'priors and regressions lack the rounds from before the restart' },
  periodTerms: { name: 'period_terms', impact: "this node cannot join rounds under the policy's latest terms" },
  acceptedTerms: {
    name: 'accepted_terms',
    impact: 'after a restart, this node may forget that a policy had stronger terms',
  },
  rejectedRounds: { name: 'rejected_rounds', impact: 'the status cannot explain why this node missed a round' },
  participation: { name: 'participation', impact: 'this node cannot complete a round' },
  results: {
    name: 'round_results',
    impact: 'this node lacks the results of rounds that it did not join',
    remedy: "check this node's data directory, and whether the coordinator's status reports a failing task",
  },
  roundMembers: { name: 'round_members', impact: 'histories and alarms may omit a change of the members' },
  claims: { name: 'claim_settlement', impact: "a finished round's observations are neither deleted nor used again" },
  trialPriors: { name: 'trial_priors', impact: 'the trial relies on earlier rounds' },
  evidence: { name: 'evidence', impact: 'evidence of misbehaviour is not stored' },
  tokens: { name: 'token_record', impact: 'the status may not recognise a gateway that still uses a former token' },
  plannedPairs: { name: 'planned_pairs', impact: "the status does not compare the gateway's names with the plan" },

  // The remaining tasks contact the coordinator.
  committeeWork: {
    name: 'committee_work',
    impact: 'this node does not complete its work on the committee',
    remedy: CHECK_COORDINATOR,
  },
  enrolment: {
    name: 'certificate_request',
    impact: 'this node receives no new certificate',
    remedy: CHECK_COORDINATOR,
  },
  freshness: {
    name: 'freshness_poll',
    impact: 'this node will leave rounds once its freshness statement expires',
    remedy: CHECK_COORDINATOR,
  },
  plan: { name: 'plan_poll', impact: 'this node does not learn of changes to the plan', remedy: CHECK_COORDINATOR },
  budgetForecast: {
    name: 'budget_forecast',
    impact: 'this node cannot predict when its budget runs out',
    remedy: CHECK_COORDINATOR,
  },
} as const satisfies Record<string, Task>;
