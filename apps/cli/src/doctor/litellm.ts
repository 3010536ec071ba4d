/** Follows one call through a LiteLLM proxy and its node, by comparing the node's counters before and after the call. */
import { RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { SecaggError } from '@secagg/schema';
import { listNodeProblems } from '../status/problems';
import { type NodeAddress, withClient } from '../requests/clients';
import { type Target } from '../target/target';
import { type Finding, ok, report, toReportedFindings } from './finding';
import {
  nodeTokenRejected,
  nodeUnreachable,
  notRouted,
  rankingGuessed,
  rankingLate,
  reportDiscarded,
  reportMissing,
} from './litellm-conditions';
import { checkLiveness, type Choice, makeTestCall, type Proxy } from './litellm-proxy';

const POLL_MS = 250;

/**
 * Stops at the first problem. The paid call is made only if both the proxy and the node respond.
 * @param waitS how long to wait for the call's report
 */
export function checkLitellm(target: Target, proxy: Proxy, address: NodeAddress, waitS: number): Promise<Finding[]> {
  const { url, token, selection } = address;
  return withClient(new RouterNodeClient({ url, token }), async (node) => {
    const { shown } = parseServiceUrl(url);
    const readStatus = () => node.status({ attempts: 1 });
    const liveness = await checkLiveness(proxy);
    const findings = [liveness];
    try {
      const before = await readStatus();
      findings.push(
        ok('node', `${before.id} responds at ${shown}`),
        ...toReportedFindings(listNodeProblems(target, before, selection)),
      );
      if (liveness.state === 'fault') return findings;
      const { findings: callFindings, choice } = await makeTestCall(proxy);
      findings.push(...callFindings);
      if (!choice) return findings;
      const routing = checkRouting(choice, countDecisions(await readStatus()) > countDecisions(before), address);
      findings.push(routing);
      if (routing.state === 'ok') findings.push(await waitForReport(readStatus, before, waitS, address));
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      findings.push(explainNodeError(error, shown));
    }
    return findings;
  });
}

const explainNodeError = ({ code, message }: SecaggError, url: string): Finding =>
  report(code === 'bad_token' ? nodeTokenRejected({ url }) : nodeUnreachable({ url, cause: message }));

const countDecisions = ({ routing }: RouterNodeStatus): number =>
  Object.values(routing?.decisions ?? {}).reduce((sum, count) => sum + count, 0);

/** @param hasRanked whether the node made a routing decision during the call */
function checkRouting({ model, reason, isRanked }: Choice, hasRanked: boolean, node: NodeAddress): Finding {
  if (!hasRanked) return report(notRouted({ model, reason, url: parseServiceUrl(node.url).shown }));
  if (!isRanked) return report(rankingLate({ model }));
  const detail = `the node ranked the call, and ${model} answered it (reason: ${reason})`;
  return reason === 'guess'
    ? report(rankingGuessed({ detail, selection: node.selection }))
    : ok('litellm_routing', detail);
}

async function waitForReport(
  readStatus: () => Promise<RouterNodeStatus>,
  { reports: before }: RouterNodeStatus,
  waitS: number,
  { selection }: NodeAddress,
): Promise<Finding> {
  let discarded: string[] = [];
  for (const deadline = Date.now() + waitS * 1000; Date.now() < deadline; await pause(POLL_MS)) {
    const { reports: after } = await readStatus();
    if ((after?.accepted ?? 0) > (before?.accepted ?? 0)) return ok('litellm_report', 'the node stored the report');
    // Keep waiting, because a discarded report may belong to another call.
    discarded = (['skipped', 'rejected'] as const).flatMap((outcome) =>
      Object.entries(after?.[outcome] ?? {})
        .filter(([reason, count]) => count > (before?.[outcome][reason] ?? 0))
        .map(([reason]) => reason),
    );
  }
  return report(discarded.length > 0 ? reportDiscarded({ causes: discarded, selection }) : reportMissing({ waitS }));
}
