/** Builds the one list of a node's problems that its page, `secagg status` and `secagg doctor` show. */
import { type Due, type RouterNodeStatus as Status } from '@secagg/client';
import { type Condition, renderCondition } from '@secagg/conditions';
import { type Feature } from '@secagg/node-feature/main';
import { formatNames } from '@secagg/schema/internal';
import { NODE_READER } from './reader';
import { checkPeriods } from './period-problems';
import { type Problem } from '@secagg/node-feature/warning';

const SEVERITIES: readonly Due['severity'][] = ['broken', 'due', 'note'];

export const LOST_LEDGER_REMEDY =
  'To recover from a lost ledger, stop the node and reattach its original data directory. Alternatively, stop it, ' +
  'empty `dataDir`, and write the most rho that it can have spent into the .ledger file next to its identity key';

/**
 * Lists the problems, most urgent first.
 * @param restoredAtMs when the node was last restored from a backup
 * @param others the problems that do not follow from the status
 */
export function listProblems(
  status: Status,
  features: readonly Feature[],
  restoredAtMs?: number,
  others: readonly (Problem | Condition)[] = [],
): Due[] {
  let problems: readonly Problem[] = [
    ...(status.not_ready ?? []).map((problem) => ({ ...problem, severity: 'broken' as const })),
    ...checkBudget(status, restoredAtMs),
    ...checkLastRejection(status),
    ...checkMembership(status),
    ...checkMarks(status),
    ...checkPeriods(status).map((found) => renderCondition(found, NODE_READER)),
    ...checkAttempts(status),
    ...checkFinishReasons(status),
    ...convertWarnings(status),
    ...(status.signals?.notes ?? []).map(({ code, ...note }) => ({ reason: code, ...note, severity: 'note' as const })),
    ...[...others, ...features.flatMap((feature) => feature.listConditions?.(status) ?? [])].map((found) =>
      'remedies' in found ? renderCondition(found, NODE_READER) : found,
    ),
  ];
  for (const feature of features) problems = feature.addProblems?.(problems, status) ?? problems;
  return problems
    .map((problem): Due => ({ severity: 'due', command: null, cluster: null, ...problem }))
    .sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
}

function checkBudget({ privacy, warnings = [] }: Status, restoredAtMs: number | undefined): Problem[] {
  const reason = 'budget_exhausted';
  if (!privacy || privacy.remaining_rho > 0) return [];
  if (warnings.some(({ code, source }) => code === reason && source === 'node')) return [];
  const remedy = privacy.window_days
    ? `wait until earlier charges leave the window of ${privacy.window_days} days`
    : "raise `budgetRho` if the fleet's policy allows it, because this budget never refills";
  const restore =
    restoredAtMs === undefined
      ? ''
      : `. The node was restored from a backup, or started without its ledger, on ` +
        `${new Date(restoredAtMs).toISOString().slice(0, 10)}. That charges the whole budget unless you pass ` +
        `\`--assume-spent-rho\`. ${LOST_LEDGER_REMEDY}`;
  return [{ reason, detail: "this node's privacy budget is exhausted, so it skips rounds", action: remedy + restore }];
}

function checkLastRejection({ last_refusal: rejection, participations }: Status): Problem[] {
  if (!rejection || participations.some(({ round }) => round > rejection.round)) return [];
  // A node that has just started or been restored skips the open round, and then joins the next one.
  const isExpected = rejection.check === 'round.since_restored' || rejection.problem.startsWith('too late to join');
  return [
    {
      reason: 'round_skipped',
      detail: `this node did not join round ${rejection.round}`,
      action: `${rejection.problem} (${rejection.code})`,
      severity: isExpected ? 'note' : 'due',
    },
  ];
}

function checkMembership({ quarantine, certificate, receipts_not_honoured: receipts }: Status): Problem[] {
  const problems: Problem[] = [];
  if (quarantine)
    problems.push({
      reason: 'quarantined',
      detail: `the coordinator has quarantined this node until round ${quarantine.until_round}`,
      action: 'check that the gateway reports accurate data, because its contributions were flagged in too many rounds',
    });
  if (receipts.length > 0)
    problems.push({
      reason: 'receipt_not_honoured',
      detail:
        'the coordinator issued a receipt but excluded the contribution ' +
        `(${receipts.length === 1 ? 'once' : `${receipts.length} times`})`,
      action: "send the evidence to the fleet's authority",
      command: 'secagg evidence list --help',
    });
  if (certificate?.is_due)
    problems.push({
      reason: 'certificate_ends',
      detail: `this node's certificate expires on ${certificate.ends.slice(0, 10)}`,
      action: "ask the fleet's authority to approve the renewal that the node has requested",
    });
  return problems;
}

function checkAttempts({ reports }: Status): Problem[] {
  const attempts = reports?.later_attempts;
  if (!attempts) return [];
  return [
    {
      reason: 'later_attempts',
      detail:
        `since it started, the node has kept ${attempts} ${attempts === 1 ? 'attempt' : 'attempts'} out of rounds, ` +
        'because each call counts once',
      action:
        'this is expected for retries and fallbacks; otherwise, check that no caller reuses an x-litellm-call-id, ' +
        'and that only the AI SDK uses the tracer name gen_ai',
      severity: 'note',
    },
  ];
}

function checkFinishReasons({ reports }: Status): Problem[] {
  const reasons = Object.entries(reports?.unknown_finish_reasons ?? {}).sort(([, a], [, b]) => b - a);
  if (reasons.length === 0) return [];
  return [
    {
      reason: 'unknown_finish_reasons',
      detail:
        `the node does not know these finish reasons: ${formatNames(reasons.map(([name]) => name))}; such a call ` +
        'counts as a success unless its content shows a failure',
      action: 'if one of them means that the call failed, upgrade Secagg or report the reason to its maintainers',
      severity: 'note',
    },
  ];
}

function checkMarks({ reports }: Status): Problem[] {
  const calls = reports?.unverified_marks;
  if (!calls) return [];
  return [
    {
      reason: 'unverified_marks',
      detail:
        `since it started, the node has kept ${calls} ${calls === 1 ? 'call' : 'calls'} out of rounds because of a ` +
        "comparison's or judge's mark that it cannot verify",
      action:
        'this is expected if `secagg compare`, another node or a hook before version 0.5 uses this gateway; ' +
        "otherwise, search the gateway's log for a caller that imitates the mark",
      severity: 'note',
    },
  ];
}

const convertWarnings = ({ warnings = [] }: Status): Problem[] =>
  warnings.map(({ code, source, detail, action, count = 1, last_seen: lastSeen }) => {
    const origin = source === 'node' ? '' : `reported by ${source}: `;
    const occurrences = lastSeen
      ? ` (${count > 1 ? `${count} times, last ` : ''}at ${lastSeen.slice(11, 19)} UTC)`
      : '';
    // An unmodified GAP-371 router always has withheld fields, and its node works as intended.
    // A client without the token must not be able to make the node look unhealthy.
    // A busy node that samples its requests is also healthy.
    const severity = [
      'signal_fields_withheld',
      'reports_unauthorized',
      'node_limit_reached',
      'model_name_ambiguous',
    ].includes(code)
      ? 'note'
      : 'due';
    return { reason: code, detail: origin + detail + occurrences, action, severity };
  });
