/** Checks a service's settings, keys, data directory and port. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, statfsSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { dirname } from 'node:path';
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { HostFault } from '@secagg/host/faults';
import { readIdentityFile, takeStoreKey } from '@secagg/host/identity-file';
import { readPublicKey } from '@secagg/host/public-files';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { settingName } from '@secagg/host/settings/setting';
import { type PartyId } from '@secagg/schema';
import { checkLocalMaintainer } from '../status/local-units';
import { checkBackupTimer } from './backup-timer';
import { checkCoordinator, COORDINATOR_TITLE } from './coordinator';
import {
  badAuthorityKey,
  badIdentityKey,
  badSettings,
  dataDirectoryReadOnly,
  diskFull,
  type Owner,
  portTaken,
} from './conditions';
import { type Finding, ok, report, toReportedFindings } from './finding';
import { isStandaloneStopped } from '../node/node-directory';
import { describeFailure } from '../base/failure';
import { serviceUrl } from '../base/parse';
import { listNodeProblems } from '../status/problems';
import {
  getServiceUrl,
  isConfigured,
  isNode,
  readOwnToken,
  readServiceSetUp,
  type SetUp,
  setUpSchema,
} from '../node/local-set-up';
import { listSelection, type NodeAddress, readToken, withClient } from '../requests/clients';
import { readSecretVariables } from '../base/secret-variables';
import { adviseOnMissingNode, hasOnlyDataDirectory } from '../target/local-service';
import { type Target } from '../target/target';
import { checkOwnSite, omitRepeatedTls } from './tls';
import { checkVersions } from './versions';

export const DEFAULT_NODE_URL = 'http://127.0.0.1:8500';

export async function examine(
  target: Target,
  start: readonly string[],
  coordinator: string | undefined,
  hasProxy: boolean,
): Promise<Finding[]> {
  const hasTarget = start.length > 0 || coordinator !== undefined || hasProxy;
  const { setUp, found: settings } = readSetUp(
    () => (hasTarget ? undefined : target.findMemberNode()) ?? target.readService(),
  );
  const { keys, found } = await checkKeys(setUp);
  const port = await checkPort(target, setUp);
  // If the service is a running coordinator, query it directly.
  const own = port.runs && !isNode(setUp) ? getServiceUrl(setUp) : undefined;
  const url = coordinator ?? setUp.coordinatorUrl ?? own;
  const fleet = settings.length > 0 || url !== undefined || hasProxy ? [] : await checkFleetDirectory(target, setUp);
  const isServer = !isNode(setUp) && (target.installed?.role ?? 'coordinator') === 'coordinator';
  return omitRepeatedTls([
    checkVersions(getOwner(setUp)),
    ...(start.length > 0 ? checkSettings(start, getOwner(setUp)) : []),
    ...settings,
    ...found,
    ...checkDataDirectory(setUp),
    ...port.found,
    ...(isServer ? [...checkBackupTimer(undefined, target.installed?.states), ...(await checkOwnSite())] : []),
    ...(url === undefined ? [] : await checkCoordinator(target, url, { ...setUp, owner: getOwner(setUp) }, keys)),
    ...(hasTarget ? [] : checkLocalMaintainer(target).map((condition) => report(condition, 'authority'))),
    ...fleet,
  ]);
}

/** A configured service that is not a node is a coordinator. */
const getOwner = (setUp: SetUp): Owner => (isConfigured(setUp) && !isNode(setUp) ? 'operator' : 'node_owner');

/** Checks the coordinator of the fleet directory, unless the environment selects a service. */
async function checkFleetDirectory(target: Target, setUp: SetUp): Promise<Finding[]> {
  if (hasOnlyDataDirectory(setUp) && !target.findRecord()) return [reportNothingSet(target)];
  if (isConfigured(readServiceSetUp(target.variables))) return [];
  const url = target.findRecord()?.coordinator;
  if (url === undefined) return isConfigured(setUp) ? [] : [reportNothingSet(target)];
  return checkCoordinator(
    target,
    url,
    { owner: 'operator' },
    { identity: undefined, authorityKey: target.readTrustedKey() },
  );
}

/** Locates the proxy's node. A token from the environment is used only with the URL from the same source. */
export function findNode(target: Target, url: string | undefined, file: string | undefined): NodeAddress {
  const token = file === undefined ? undefined : readToken(file);
  if (url !== undefined) return { url, token: token ?? target.findNodeToken(url), selection: listSelection(url, file) };
  const { setUp } = readSetUp(() => target.readService());
  if (isNode(setUp) && (setUp.port || setUp.socketPath)) {
    return {
      url: getServiceUrl(setUp),
      token: token ?? readOwnToken(setUp),
      selection: listSelection(undefined, file),
    };
  }
  const hookUrl = serviceUrl(target.variables.ROUTER_NODE_URL || DEFAULT_NODE_URL);
  const hookToken = target.variables.ROUTER_NODE_TOKEN?.trim() || undefined;
  // No other command reads the hook's token from the environment.
  const selection = listSelection(hookUrl, file ?? (hookToken && 'TOKEN_FILE'));
  return { url: hookUrl, token: token ?? hookToken ?? target.findNodeToken(hookUrl), selection };
}

// Local checks

/**
 * Reads the settings. If they are invalid, returns the errors and the defaults, so that the remaining checks can run.
 */
function readSetUp(read: () => SetUp): { readonly setUp: SetUp; readonly found: Finding[] } {
  try {
    return { setUp: read(), found: [] };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { setUp: setUpSchema.parse({}), found: reportInvalidSettings(error.message.split('\n'), 'node_owner') };
  }
}

const reportInvalidSettings = (lines: readonly string[], owner: Owner): Finding[] =>
  lines.map((line) => report(badSettings({ owner, cause: 'invalid', detail: line.trim() }), owner));

const reportNothingSet = (target: Target): Finding =>
  report(
    badSettings({
      owner: 'node_owner',
      cause: 'missing',
      detail: 'no service is configured in this environment',
      advice: adviseOnMissingNode(target),
    }),
  );

/** Runs the service's start command with `--check-config`. */
function checkSettings([program, ...args]: readonly string[], owner: Owner): Finding[] {
  // The check needs only the token's form, including any quotes around it, so the process does not receive its value.
  const token = readSecretVariables().SECAGG_TOKEN?.replace(/(?!^["'`]|["'`]$)[\x21-\x7e]/g, 'x');
  const env = { ...process.env, SECAGG_TOKEN: token };
  const { status, stderr, error } = spawnSync(program, [...args, '--check-config'], { encoding: 'utf8', env });
  if (error)
    return [
      report(badSettings({ owner, cause: 'no_program', detail: `${program} cannot be run: ${error.message}` }), owner),
    ];
  if (status === 0) return [ok('settings', 'the service accepts its settings and files')];
  // Skip Node's own warnings, which also go to stderr.
  const reported = stderr.split('\n').filter((line) => line.trim() !== '' && !line.startsWith('('));
  if (reported.length > 0) return reportInvalidSettings(reported, owner);
  const detail = `the service exited with status ${status}`;
  return [report(badSettings({ owner, cause: 'silent_exit', detail }), owner)];
}

async function checkKeys(setUp: SetUp) {
  const { id = 'coordinator' as PartyId, groupAccess, ...files } = setUp;
  const owner = getOwner(setUp);
  const found: Finding[] = [];
  /** Reads a key file and records a finding. Error messages already state the required mode or content. */
  const reading = async <T>(
    unusable: typeof badIdentityKey,
    setting: 'identityKeyFile' | 'authorityKeyFile',
    read: (name: string, file: string) => T | Promise<T>,
  ): Promise<T | undefined> => {
    const file = files[setting];
    if (file === undefined) return undefined;
    try {
      const value = await read(settingName(setting), file);
      found.push(ok(unusable.declaration.reason, 'is readable and has safe permissions'));
      return value;
    } catch (error) {
      if (!(error instanceof HostFault)) throw error;
      const { code, message } = describeFailure(error);
      const hasWrongMode = code === 'no_permission' || message.includes('cannot be read: EACCES');
      found.push(report(unusable({ owner, detail: message, hasWrongMode }), owner));
      return undefined;
    }
  };
  const identity = await reading(badIdentityKey, 'identityKeyFile', (name, file) => {
    const { storeKeyFile } = files;
    const variables = { ...process.env };
    const sealedBy = settingName('storeKeyFile');
    const storeKey = takeStoreKey(variables, sealedBy, storeKeyFile, groupAccess, () => undefined);
    const { secretKey, nextKey } = readIdentityFile(name, file, id, storeKey?.sealing, groupAccess);
    return { id, secretKey, nextKey };
  });
  const authorityKey = await reading(badAuthorityKey, 'authorityKeyFile', readPublicKey);
  return { keys: { identity, authorityKey }, found };
}

function checkDataDirectory(setUp: SetUp): Finding[] {
  const { dataDir } = setUp;
  if (dataDir === undefined) return [];
  let existing = dataDir;
  while (!existsSync(existing)) existing = dirname(existing);
  const owner = getOwner(setUp);
  try {
    accessSync(existing, constants.W_OK | constants.X_OK);
    if (isDiskFull(existing)) return [report(diskFull({ owner, path: existing }), owner)];
    return [ok('data_folder', `${dataDir} is writable`)];
  } catch {
    return [report(dataDirectoryReadOnly({ owner, path: existing }), owner)];
  }
}

/** Returns false if the file system does not report its size. */
function isDiskFull(path: string): boolean {
  try {
    const { blocks, bavail: availableBlocks } = statfsSync(path);
    return blocks > 0 && availableBlocks === 0;
  } catch {
    return false;
  }
}

/** Checks the port or socket. `runs` is true if the service itself is listening on it. */
async function checkPort(target: Target, setUp: SetUp): Promise<{ readonly runs: boolean; readonly found: Finding[] }> {
  const { host, port, socketPath } = setUp;
  if (!port && socketPath === undefined) return { runs: false, found: [] };
  const code = await (socketPath === undefined ? probePort(setUp) : probeSocket(socketPath));
  const where = socketPath ?? `port ${port} of ${host}`;
  const isInUse = code === 'EADDRINUSE';
  const problems = isInUse && !isStandaloneStopped(setUp) ? await queryService(target, setUp) : undefined;
  const runs = problems !== undefined;
  if (runs) return { runs, found: [ok('port', `the service is running on ${where}`), ...problems] };
  if (code === undefined) return { runs, found: [ok('port', `${where} is free, so the service is not running`)] };
  const detail = isInUse ? `another process is listening on ${where}` : `${where} cannot be used: ${code}`;
  const owner = getOwner(setUp);
  const setting = socketPath === undefined ? 'port' : 'socketPath';
  return { runs, found: [report(portTaken({ owner, detail, setting }), owner)] };
}

/** Returns the code of the error that prevents listening, or undefined if the port is free. */
const probePort = ({ host, port }: SetUp): Promise<string | undefined> =>
  new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? 'unknown'));
    // Bind as the services do: :: falls back to 0.0.0.0 if IPv6 is unavailable.
    server.listen({ port, ...(host === '::' ? {} : { host }) }, () => server.close(() => resolve(undefined)));
  });

/** Connects instead of listening, because a service replaces the socket that a killed process has left behind. */
const probeSocket = (path: string): Promise<string | undefined> =>
  new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve('EADDRINUSE');
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code === 'ENOENT' || code === 'ECONNREFUSED' ? undefined : code),
    );
  });

// Network checks

const once = { attempts: 1 };

/**
 * Returns the problems of the service on the port, or undefined if it is not the expected service: a node with the
 * configured id, or any coordinator.
 */
function queryService(target: Target, setUp: SetUp): Promise<Finding[] | undefined> {
  const url = getServiceUrl(setUp);
  const problems = !isNode(setUp)
    ? withClient(new CoordinatorClient({ url }), async (client) =>
        (await client.service(once)).title === COORDINATOR_TITLE ? [] : undefined,
      )
    : withClient(new RouterNodeClient({ url, token: readOwnToken(setUp) }), async (client) => {
        const status = await client.status(once);
        return status.id === setUp.id ? toReportedFindings(listNodeProblems(target, status)) : undefined;
      });
  return problems.catch(() => undefined);
}
