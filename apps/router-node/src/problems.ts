/** Builds the one list of a node's problems that its page, `secagg status` and `secagg doctor` show. */
import { type Due, type RouterNodeStatus as Status } from '@secagg/client';

type Problem = Pick<Due, 'reason' | 'detail' | 'action'> & Partial<Pick<Due, 'severity' | 'command'>>;
type Cause = NonNullable<NonNullable<Status['routing']>['models'][number]['cause']>;

const SEVERITIES: readonly Due['severity'][] = ['broken', 'due', 'note'];
const MAX_MODELS = 12;
/** A working judge scores one of this many requests with a probability of 99.4%, at the default share of 5%. */
const REQUESTS_UNTIL_SCORE = 100;

/**
 * Lists the problems, most urgent first.
 * @param restoredAtMs when the node was last restored from a backup
 */
export function listProblems(status: Status, restoredAtMs?: number): Due[] {
  const problems: Problem[] = [
    ...(status.not_ready ?? []).map((problem) => ({ ...problem, severity: 'broken' as const })),
    ...checkModels(status),
    ...checkBudget(status, restoredAtMs),
    ...checkLastRejection(status),
    ...checkMembership(status),
    ...checkNames(status),
    ...convertWarnings(status),
    ...(status.signals?.notes ?? []).map(({ code, ...note }) => ({ reason: code, ...note, severity: 'note' as const })),
    ...checkScores(status),
  ];
  return problems
    .map((problem): Due => ({ severity: 'due', command: null, cluster: null, ...problem }))
    .sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
}

const CAUSES: Record<Cause, { readonly label: string; readonly action: string }> = {
  error: { label: 'errors or timeouts', action: "check the provider's status page" },
  rate_limit: { label: 'rate limits', action: "raise the provider's rate limit, or add a deployment" },
  account: { label: 'account errors', action: "check the provider account's credit and API key" },
  not_found: { label: '"not found" errors', action: 'check whether the provider has retired the model' },
  request: { label: 'rejected requests', action: "check the caller's requests" },
};

/** The status lists unhealthy models first. */
const checkModels = ({ routing }: Status): Problem[] =>
  (routing?.models ?? []).slice(0, MAX_MODELS).flatMap(({ model, cause }) =>
    cause === null
      ? []
      : {
          reason: 'model_avoided',
          detail: `routing is avoiding ${model} because of ${CAUSES[cause].label}`,
          action: CAUSES[cause].action,
        },
  );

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
      : `. The node was restored from a backup on ${new Date(restoredAtMs).toISOString().slice(0, 10)}, and a ` +
        'restore charges the whole budget unless you pass `--assume-spent-rho`';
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

function checkNames({ names, missing_keys: missing, observations }: Status): Problem[] {
  // Unlisted pairs in signals have their own warning.
  if (observations.waiting === 0) return [];
  if (!names || names.catalogue === null || names.unlisted === 0) return [];
  const [mostCommon] = Object.entries(missing).sort(([, a], [, b]) => b - a);
  return [
    {
      reason: 'names_unlisted',
      detail:
        `rounds cannot use ${names.unlisted} pending requests, because their models or tasks are not in the catalogue` +
        (mostCommon ? ` (most often ${mostCommon[0]})` : ''),
      action: "map them to the fleet's names in `aliasesFile`",
      command: 'secagg names --help',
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
    const severity = code === 'signal_fields_withheld' ? 'note' : 'due';
    return { reason: code, detail: origin + detail + occurrences, action, severity };
  });

function checkScores({ scores, fleet_advice: advice }: Status): Problem[] {
  if (!scores?.advice || scores.routed_requests === 0) return [];
  const learnsFromFleet = advice?.mode === 'follow' && advice.fleet_scores > 0;
  return [
    {
      reason: 'no_scores',
      detail: 'no quality scores have arrived in the last 24 hours',
      action: scores.advice,
      severity: learnsFromFleet || scores.routed_requests < REQUESTS_UNTIL_SCORE ? 'note' : 'due',
    },
  ];
}
