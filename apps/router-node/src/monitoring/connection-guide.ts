/** Explains how to connect a gateway, for the status of a node that has none yet, or whose reports do not match. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import {
  buildGatewayLines,
  formatHookVariables,
  getGatewayUrl,
  listGatewaySteps,
  usesGatewayLines,
} from '@secagg/host/gateway-lines';
import { shellQuote } from '@secagg/host/shell-quote';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type Config } from '../config';

type Guide = NonNullable<Status['connection']>;

const MANUAL = 'docs/guide/connect-a-gateway.md';
const SIGNALS_NOTE =
  'The routers of this fleet send precomputed signals to `PUT /v1/signal`. See docs/guide/reward-signals.md.';

/**
 * Returns true if the node knows of no report. Skipped and invalid reports also prove that a gateway is connected.
 * @param lastArrivalMs when the latest request arrived, even if its period has left the account
 */
export function lacksGateway({ account, reports, signals }: Status, lastArrivalMs: number | null): boolean {
  if (!account || signals || lastArrivalMs !== null) return false;
  const hasReports =
    reports && (reports.accepted > 0 || Object.keys({ ...reports.skipped, ...reports.rejected }).length > 0);
  return !hasReports && [account.current, ...account.periods].every(({ requests }) => requests === 0);
}

/** Returns true if the reported names need a fix, as opposed to a gateway that also has private models. */
export const hasWrongNames = (due: Status['due']): boolean =>
  due.some(({ reason, severity }) => reason === 'names_unlisted' && severity !== 'note');

function describeHttpReport(config: Config, model: string = 'MODEL'): Guide['steps'][number] {
  const body = JSON.stringify({ model, task: GENERAL_TASK, success: true, latency_s: 1.2 });
  const hasToken = (config.token ?? config.tokenFile) !== undefined;
  const curl = hasToken ? 'echo "Authorization: Bearer $ROUTER_NODE_TOKEN" | curl -H @-' : 'curl';
  return {
    heading: "To report over plain HTTP, send each call's own values in a request like this:",
    commands: [
      ...formatHookVariables(getGatewayUrl(config), config.tokenFile),
      `${curl} -H 'content-type: application/json' -d ${shellQuote(body)} "$ROUTER_NODE_URL/v1/observations"`,
    ],
  };
}

/**
 * Returns undefined if the cluster's policy signs no pairs.
 * @param view undefined until the node has its fleet's documents
 * @param isConnected whether reports arrive, so that only their names need an explanation
 */
export function describeConnection(
  config: Config,
  view: FleetView | undefined,
  isConnected: boolean,
): Guide | undefined {
  const layout = view?.policy.clusters.find(({ cluster }) => cluster === config.cluster)?.layout;
  if (view && !layout?.pairs) return undefined;
  const models = layout?.pairs ? [...layout.pairs.models] : null;
  if (view && !usesGatewayLines(layout)) return { notes: [SIGNALS_NOTE], steps: [], models };
  if (config.port === 0 || config.socketPath !== undefined)
    return { notes: [`This node has no fixed TCP port. To connect a gateway, see ${MANUAL}.`], steps: [], models };
  const example = describeHttpReport(config, models?.at(0));
  if (isConnected) return { notes: [], steps: [example], models };
  const { host, port, allowedHosts, token, tokenFile } = config;
  const tokenPlace = token === undefined ? tokenFile : "the node's variable SECAGG_TOKEN or its setting token";
  const lines = buildGatewayLines({ host, port, allowedHosts, tokenFile, tokenPlace });
  return { notes: lines.notes ?? [], steps: listGatewaySteps(lines).toSpliced(-1, 0, example), models };
}
