/** Follows one call through a LiteLLM proxy and its node, by comparing the node's counters before and after the call. */
import { parseServiceUrl, pause, RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { SecaggError } from '@secagg/schema';
import { listNodeProblems } from '../problems';
import { withClient } from '../services';
import { fault, type Finding, ok, toFindings } from './finding';
import { checkLiveness, type Choice, makeTestCall, type Proxy } from './litellm-proxy';

const POLL_MS = 250;

export interface NodeAddress {
  readonly url: string;
  readonly token?: string;
}

/**
 * Stops at the first problem. The paid call is made only if both the proxy and the node respond.
 * @param waitS how long to wait for the call's report
 */
export function checkLitellm(proxy: Proxy, address: NodeAddress, waitS: number): Promise<Finding[]> {
  return withClient(new RouterNodeClient(address), async (node) => {
    const { shown } = parseServiceUrl(address.url);
    const readStatus = () => node.status({ attempts: 1 });
    const liveness = await checkLiveness(proxy);
    const findings = [liveness];
    try {
      const before = await readStatus();
      findings.push(ok('node', `${before.id} responds at ${shown}`), ...toFindings(listNodeProblems(before)));
      if (liveness.state === 'fault') return findings;
      const { findings: callFindings, choice } = await makeTestCall(proxy);
      findings.push(...callFindings);
      if (!choice) return findings;
      const routing = checkRouting(choice, countDecisions(await readStatus()) > countDecisions(before), shown);
      findings.push(routing);
      if (routing.state === 'ok') findings.push(await waitForReport(readStatus, before, waitS));
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      findings.push(explainNodeError(error, shown));
    }
    return findings;
  });
}

function explainNodeError({ code, message }: SecaggError, url: string): Finding {
  if (code === 'bad_token')
    return fault('node_token', `the node at ${url} requires a valid token`, "pass the node's token with --token-file");
  const action = "start the node, or pass its URL with --node. Add a host name to the node's allowedHosts";
  return fault('node_unreachable', `cannot read the status of the node at ${url}: ${message}`, action);
}

const countDecisions = ({ routing }: RouterNodeStatus): number =>
  Object.values(routing?.decisions ?? {}).reduce((sum, count) => sum + count, 0);

/** @param hasRanked whether the node made a routing decision during the call */
function checkRouting({ model, reason, isRanked }: Choice, hasRanked: boolean, url: string): Finding {
  if (hasRanked && !isRanked)
    return fault(
      'litellm_ranking_late',
      `the node ranked the call too late, so it went to the default model, ${model}`,
      "if this happens again, raise ROUTER_NODE_TIMEOUT_MS in the proxy's environment",
    );
  if (!hasRanked)
    return fault(
      'litellm_not_routed',
      `the call went to ${model} (reason: ${reason}) without a ranking from this node`,
      `set ROUTER_NODE_URL in the proxy's environment to the address of this node (${url} from here), set ` +
        "ROUTER_NODE_TOKEN if the node has a token, and restart the proxy. The proxy's log names the cause",
    );
  const routed = ok('litellm_routing', `the node ranked the call, and ${model} answered it (reason: ${reason})`);
  if (reason !== 'guess') return routed;
  const action = 'the node has too little data so far. If this persists, compare model names with `secagg names`';
  return { ...routed, action };
}

async function waitForReport(
  readStatus: () => Promise<RouterNodeStatus>,
  { reports: before }: RouterNodeStatus,
  waitS: number,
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
  if (discarded.length > 0)
    return fault(
      'litellm_report_discarded',
      `the node received the report but did not store it (${discarded.join(', ')})`,
      'check the model names with `secagg names`, and update the hook with `secagg litellm init --force`',
    );
  return fault(
    'litellm_report_missing',
    `the node received no report within ${waitS} s`,
    'search the proxy\'s log for "not accepting reports", and allow POST /v1/ingest/litellm between the proxy and the node',
  );
}
