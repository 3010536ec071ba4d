/** Reports the status of a node. */
import { RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { describeEligibility, formatCandidateLines, listEntryNotes } from '@secagg/comparison/display';
import { describeSpending } from '@secagg/comparison/format';
import { recommendationsSchema } from '@secagg/comparison/report-schema';
import { arrangeProblems, listAccountLines } from '@secagg/conditions/layout';
import { findCaveat } from '@secagg/conditions/verdict';
import { describeRoundJump } from '@secagg/regressions/round-jump';
import { SecaggError } from '@secagg/schema';
import { isStandaloneStopped } from '../node/node-directory';
import { formatPageLink } from '../node/page-link';
import { type CommandResult, pluralise } from '../base/output';
import { listNodeProblems } from './problems';
import { getServiceUrl, readOwnToken, type SetUp } from '../node/local-set-up';
import { listSelection, type NodeAddress, readToken, withClient } from '../requests/clients';
import { type Target } from '../target/target';
import { buildReport, formatProblems, formatRegressions } from './report';

export async function fetchLocalNodeReport(
  target: Target,
  setUp: SetUp,
  isTerminal: boolean,
  file?: string,
): Promise<CommandResult<RouterNodeStatus>> {
  if (isStandaloneStopped(setUp)) throw new SecaggError('unavailable', 'the node is not running; run secagg start');
  const token = file === undefined ? readOwnToken(setUp) : readToken(file);
  return fetchNodeReport(
    target,
    { url: getServiceUrl(setUp), token, selection: listSelection(undefined, file) },
    isTerminal,
  );
}

/** @param isTerminal whether the page's link may log in, which makes it a secret */
export async function fetchNodeReport(
  target: Target,
  { url, token, selection }: NodeAddress,
  isTerminal: boolean,
): Promise<CommandResult<RouterNodeStatus>> {
  const status = await withClient(new RouterNodeClient({ url, token }), (node) => node.status());
  const { id, standalone, scores, results } = status;
  const problems = listNodeProblems(target, status, selection);
  const { leading, notes } = arrangeProblems(problems, status);
  const account = listAccountLines(status);
  const jump = describeRoundJump(status.participations.map(({ round }) => round));
  const nodeNowMs = status.now === undefined ? Date.now() : Date.parse(status.now);
  const { shown, socketPath } = parseServiceUrl(url);
  const caveat = findCaveat(problems);
  return buildReport(problems, status, (state) => [
    `node ${id}: ${state}${caveat && state === 'well' ? `, but it ${caveat}` : ''}`,
    ...formatProblems(target, 'To do', leading),
    '',
    ...(account.length > 0 ? [...account, ''] : []),
    ...formatComparisons(status.comparisons),
    ...(status.shared_comparisons ? [status.shared_comparisons.summary, ''] : []),
    `fleet      ${standalone ? 'none' : (status.fleet ?? 'not contacted yet')}`,
    ...(results ? [`results    ${results.summary}`] : []),
    ...(jump ? [`rounds     ${jump}`] : []),
    ...(results?.is_overdue && status.regressions?.active === 0
      ? ['models     New regressions are unknown, because the result is overdue.']
      : formatRegressions(status.regressions)),
    ...(standalone || scores?.routed_requests || scores?.received
      ? [
          `last day   ${pluralise(scores?.routed_requests ?? 0, 'request')} routed, ${pluralise(scores?.received ?? 0, 'score')} received`,
        ]
      : []),
    socketPath === undefined
      ? `page       ${formatPageLink(shown, isTerminal ? token : undefined, nodeNowMs)}`
      : `socket     ${socketPath}`,
    ...formatProblems(target, 'Notes', notes),
  ]);
}

function formatComparisons(comparisons: unknown): string[] {
  const report = recommendationsSchema.safeParse(comparisons).data;
  if (!report) return [];
  const entries = report.recommendations.flatMap((entry) => [
    entry.summary,
    ...formatCandidateLines(entry),
    ...listEntryNotes(entry),
    '',
  ]);
  return [
    ...(entries.length > 0 ? entries : [report.summary]),
    describeSpending(report),
    ...describeEligibility(report),
    ...report.caveats,
    '',
  ];
}
