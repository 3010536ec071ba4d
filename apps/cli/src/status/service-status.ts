/** Finds the service to check, and fetches the report for its kind. */
import { type Overview, ParentClient, type ParentCohorts, type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { SecaggError } from '@secagg/schema';
import { type CommandOutput, type CommandResult, ExitWithStatus } from '../base/output';
import { listSelection, readToken, withClient } from '../requests/clients';
import { type Target } from '../target/target';
import { addConditions, checkLocalUnits } from './local-units';
import { checkProtections } from './missing-protections';
import { fetchLocalNodeReport, fetchNodeReport } from './node-report';
import { reportFleet, reportParent } from './fleet-report';
import { fetchOverviewWithTls } from './tls-problems';

export type ServiceStatus = Overview | ParentCohorts | RouterNodeStatus;

const CONFIG_IGNORED =
  'SECAGG_CONFIG is ignored because the fleet directory has precedence; ' +
  'to check the configured service, pass its URL or run secagg doctor';

/** Tries one kind of service at a time. */
const fetchReport = (
  target: Target,
  url: string,
  conditions: readonly Condition[],
  isTerminal: boolean,
  file?: string,
  token?: string,
): Promise<CommandResult<ServiceStatus>> =>
  fetchOverviewWithTls(target, url, file)
    .then(async (overview) => {
      const protections = await checkProtections(target.fleet, url, overview);
      return reportFleet(target, addConditions(overview, [...conditions, ...protections]));
    })
    .catch(
      ifNotFound(() => withClient(new ParentClient({ url, token }), (client) => client.status()).then(reportParent)),
    )
    .catch(
      ifNotFound(() =>
        fetchNodeReport(
          target,
          { url, token: token ?? target.findNodeToken(url), selection: listSelection(url, file) },
          isTerminal,
        ),
      ),
    );

const ifNotFound = (next: () => Promise<CommandResult<ServiceStatus>>) => (error: unknown) => {
  if (!(error instanceof SecaggError) || error.code !== 'not_found') throw error;
  return next();
};

export async function fetchStatus(
  target: Target,
  url: string | undefined,
  { tokenFile: file, json: isJson }: { readonly tokenFile?: string; readonly json?: true },
  output: CommandOutput,
): Promise<CommandResult<ServiceStatus>> {
  const token = file === undefined ? undefined : readToken(file);
  const hasFleet = url !== undefined || target.findRecord() !== undefined;
  const local = hasFleet ? undefined : target.findNode();
  const conditions = url === undefined ? checkLocalUnits(target) : [];
  const report = local
    ? fetchLocalNodeReport(target, local, output.isReadable, file)
    : fetchReport(target, target.coordinatorUrl(url), conditions, output.isReadable, file, token);
  const ignoresConfig = url === undefined && hasFleet && Boolean(target.variables.SECAGG_CONFIG);
  const result = await report.catch((error: unknown) => {
    // A failure must remain a single line, because scripts parse it.
    if (ignoresConfig && error instanceof Error) error.message += ` (${CONFIG_IGNORED})`;
    const stopped = conditions.find(({ reason }) => reason === 'maintainer_stopped');
    if (stopped && error instanceof Error) error.message += `; also, ${stopped.detail}`;
    throw new ExitWithStatus(1, error);
  });
  if (ignoresConfig) output.err(isJson ? JSON.stringify({ warning: CONFIG_IGNORED }) : `warning: ${CONFIG_IGNORED}`);
  return result;
}
