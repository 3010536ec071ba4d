/** Describes a running local fleet, and the commands to try next. */
import { dirname, resolve } from 'node:path';
import { detectShell, formatPrintFile, formatWithVariable, shellQuote } from '@secagg/host/shell-quote';
import { findPairQuota } from '@secagg/schema/internal/layout/signed-pairs';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { findOperatorDirectory } from '../fleet-directory/fleet-lookup';
import { LOCAL_DEFAULTS } from '../authority/init/fleet-definition';
import { createLoginLink } from '../authority/signing/login-link';
import { getExecutable } from '../base/own-command';
import { alignColumns } from '../base/output';
import { locateExample } from '../base/executables';
import { readOwnToken } from '../node/local-set-up';
import { readLocalSetUp, ROWS_PER_LOCAL_NODE } from '../node/node-directory';
import { TOKEN_FILE } from '../node/node-token';
import { canShowSecrets, formatPageLink } from '../node/page-link';
import { type Monitor } from './monitor';
import { chooseLocalLimits, formatLocalUrl, type LocalLayout } from './options';

/** The defaults of examples/traffic.mjs. */
const EXAMPLE = { models: 'large,reasoning,small', nodes: 6 };

/** Only a terminal gets a login link, because the link is a secret and a pipe may lead to a log. */
export async function formatLocalFleet(
  directory: FleetDirectory,
  layout: LocalLayout,
  monitor: Monitor,
  { json, isReadable }: { readonly json?: true; readonly isReadable: boolean },
): Promise<string> {
  const coordinator = formatLocalUrl(layout.coordinator);
  const event = `fleet ${directory.record().fleet} is up at ${coordinator}`;
  const nodes = layout.nodes.map((node) => ({ id: node.id, url: formatLocalUrl(node) }));
  const logs = directory.at('logs');
  const startRound = formatCommand(directory, 'round start --wait');
  const next = [...suggestTraffic(directory, layout), startRound];
  const dashboard = isReadable
    ? await createLoginLink(coordinator, findOperatorDirectory('operator', directory))
    : `${coordinator}/dashboard/`;
  const tokenFile = directory.at(TOKEN_FILE);
  if (json)
    return JSON.stringify({
      event,
      coordinator,
      nodes,
      token_file: tokenFile,
      dashboard,
      metrics: monitor.metricsUrl,
      logs,
      next,
    });
  const [{ id: firstId, url: firstUrl }] = nodes;
  const firstNode = readLocalSetUp(directory.at('nodes', firstId), {});
  const nodePage = formatPageLink(firstUrl, canShowSecrets({ isReadable }) ? readOwnToken(firstNode) : undefined);
  const indent = (line: string): string => `  ${line}`;
  const steps = layout.declarations?.signalClusterHash
    ? [
        "Next, in another terminal in this directory, send a file with your router's signals, and run a round:",
        indent(formatCommand(directory, 'send FILE')),
        indent(startRound),
      ]
    : ['Next, in another terminal in this directory:', ...next.map(indent)];
  return [
    event,
    ...alignColumns([...nodes.map(({ id, url }) => [id, url]), ['token', tokenFile], ['logs', logs]]).map(indent),
    // A node's own limit does not apply to signals.
    ...(directory.policy().clusters[0].layout?.input === 'signals' ? [] : [describeLimit(directory)]),
    '',
    `Dashboard (a login link works once, for a minute; \`${formatCommand(directory, 'login link')}\` prints a new one):`,
    indent(dashboard),
    '',
    `The page of ${firstId} (\`${formatCommand(directory, 'status URL')}\` prints a login link for any node):`,
    indent(nodePage),
    '',
    "The coordinator's metrics, such as its count of failures:",
    indent(formatScrape(monitor)),
    '',
    ...steps,
    '',
    'Press Ctrl-C to stop the fleet.',
  ].join('\n');
}

/** The command reads the token from its file, because the output may lead to a log. */
function formatScrape({ metricsUrl, tokenFile = 'TOKEN_FILE' }: Monitor): string {
  // In Windows PowerShell, `curl` is an alias of another command.
  const [curl, grep] = process.platform === 'win32' ? ['curl.exe', 'findstr'] : ['curl', 'grep'];
  const scrape = (token: string): string =>
    `${curl} -sS -H "Authorization: Bearer ${token}" ${shellQuote(metricsUrl)} | ${grep} secure_agg_failures_total`;
  return detectShell() === 'cmd'
    ? `for /f "usebackq" %t in ("${tokenFile}") do @${scrape('%t')}`
    : scrape(`$(${formatPrintFile(tokenFile)})`);
}

function describeLimit(directory: FleetDirectory): string {
  const pairs = directory.policy().clusters[0].layout?.pairs;
  const quota = findPairQuota(pairs, chooseLocalLimits(pairs));
  const limit = (quota?.requests ?? ROWS_PER_LOCAL_NODE).toLocaleString('en-US');
  return quota
    ? `A new local node counts up to ${limit} observations per pair and round.`
    : `By default, a local node counts up to ${limit} observations per round, across all pairs.`;
}

/** Returns the start of a command that selects this fleet, in the directory in which `fleet up` runs. */
export const formatExecutable = ({ path }: FleetDirectory): string =>
  path === 'fleet' ? getExecutable() : formatWithVariable('SECAGG_FLEET_DIR', path, getExecutable());

const formatCommand = (directory: FleetDirectory, args: string): string => `${formatExecutable(directory)} ${args}`;

/** Returns nothing if a router's hash is declared, because invented traffic would distort that router's signals. */
export const listTrafficCommands = (directory: FleetDirectory, layout: LocalLayout): string[] =>
  layout.declarations?.signalClusterHash ? [] : suggestTraffic(directory, layout);

function suggestTraffic(directory: FleetDirectory, { coordinator, nodes }: LocalLayout): string[] {
  const { layout } = directory.policy().clusters[0];
  if (!layout?.pairs) return [];
  // The examples find a fleet's token if its directory is in the working directory.
  const elsewhere = dirname(resolve(directory.path)) === resolve() ? [] : ['--dir', directory.path];
  if (layout.input === 'signals') {
    const pair = `${layout.pairs.models[0]}:${layout.pairs.tasks[0]}`;
    const python = process.platform === 'win32' ? 'python' : 'python3';
    const send = [python, locateExample('reward-signal.py'), pair, ...elsewhere]
      .map((word) => shellQuote(word))
      .join(' ');
    if (detectShell() !== 'posix')
      return nodes.map((node) => formatWithVariable('ROUTER_NODE_URL', formatLocalUrl(node), send));
    const ports = nodes.map(({ port }) => port).join(' ');
    return [`for port in ${ports}; do ROUTER_NODE_URL=http://127.0.0.1:$port ${send}; done`];
  }
  const models = [...layout.pairs.models].sort().join();
  const hasDefaultPorts = formatLocalUrl(coordinator) === LOCAL_DEFAULTS.coordinator && nodes.length === EXAMPLE.nodes;
  const words = [
    locateExample('traffic.mjs'),
    '--local',
    ...elsewhere,
    ...(models === EXAMPLE.models ? [] : ['--models', models]),
    ...(hasDefaultPorts ? [] : nodes.map(({ port }) => String(port))),
  ];
  return [`node ${words.map((word) => shellQuote(word)).join(' ')}`];
}
