/** Explains how to connect a gateway, for the status of a node that has none yet. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { buildGatewayLines, listGatewaySteps, usesGatewayLines } from '@secagg/host';
import { type FleetView } from '@secagg/protocol/internal';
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

/**
 * Returns undefined if the cluster's policy signs no pairs.
 * @param view undefined until the node has its fleet's documents
 */
export function describeConnection(config: Config, view: FleetView | undefined): Guide | undefined {
  const layout = view?.policy.clusters.find(({ cluster }) => cluster === config.cluster)?.layout;
  if (view && !layout?.pairs) return undefined;
  const models = layout?.pairs ? [...layout.pairs.models] : null;
  if (view && !usesGatewayLines(layout)) return { notes: [SIGNALS_NOTE], steps: [], models };
  if (config.port === 0 || config.socketPath !== undefined)
    return { notes: [`This node has no fixed TCP port. To connect a gateway, see ${MANUAL}.`], steps: [], models };
  const { host, port, allowedHosts, token, tokenFile } = config;
  const tokenPlace = token === undefined ? tokenFile : "the node's variable SECAGG_TOKEN or its setting token";
  const lines = buildGatewayLines({ host, port, allowedHosts, tokenFile, tokenPlace });
  return { notes: lines.notes ?? [], steps: listGatewaySteps(lines), models };
}
