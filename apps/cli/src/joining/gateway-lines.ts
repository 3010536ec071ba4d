/** The lines that connect a gateway that only contributes. They avoid double quotes, which JSON output would escape. */
import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { detectShell, formatSetVariable } from '@secagg/host';
import { type ClusterPolicy } from '@secagg/schema';
import { replaceFile } from '../base/files';
import { readEffectiveSettings } from '../node/effective-settings';
import { findTokenFile, locateToken, type SetUp } from '../node/local-set-up';
import { NEW_NODE_SETTINGS, type NodeSettings } from '../node/node-directory';
import { formatHookVariables, formatSetWithToken, needsRoot } from '../node/node-token';

export type GatewayLines = Record<string, string[]>;

/** The settings that determine how a gateway reaches the node. */
type Access = Pick<SetUp, 'host' | 'port' | 'allowedHosts' | 'token' | 'tokenFile'>;

const LOOPBACK = /^(localhost|127\..*|::1)$/;
const ALL_ADDRESSES = ['::', '0.0.0.0'];

const OTLP_TOKEN = { name: 'OTEL_EXPORTER_OTLP_TRACES_HEADERS', prefix: 'Authorization=Bearer%20' };

const HEADINGS: Readonly<Record<string, string>> = {
  litellm_shell: 'To connect LiteLLM, run these commands in the directory of its config.yaml:',
  litellm_config_yaml: 'Then add this to config.yaml:',
  or_opentelemetry: 'Or, to connect a gateway with OpenTelemetry:',
  then_check: 'To check that requests arrive:',
};

/** Returns undefined if the fleet needs more than these lines: exact names, or precomputed signals. */
export const listGatewayLines = (
  layout: ClusterPolicy['layout'],
  settings: NodeSettings,
  directory: string = '.',
): GatewayLines | undefined =>
  layout?.pairs && layout.input !== 'signals'
    ? buildLines(readAccess(directory, settings), getDirectoryComment())
    : undefined;

/** `cmd` has no comments at the end of a line. */
const getDirectoryComment = (): string => (detectShell() === 'cmd' ? '' : ' # in the directory of config.yaml');

function readAccess(directory: string, settings: NodeSettings): Access {
  const { host = '127.0.0.1', port, allowedHosts, token, tokenFile } = readEffectiveSettings(settings, directory);
  // Port 0 selects a random port, which no line can state.
  return { host, port: port || Number(settings.port ?? NEW_NODE_SETTINGS.port), allowedHosts, token, tokenFile };
}

/** A node that other machines or containers can reach rejects every name that `allowedHosts` lacks. */
export function getGatewayUrl({ host, port, allowedHosts = [] }: Access): string {
  const name = LOOPBACK.test(host) ? undefined : allowedHosts.find((allowed) => !allowed.includes('*'));
  const address = name ?? (ALL_ADDRESSES.includes(host) ? '127.0.0.1' : host);
  return `http://${isIPv6(address) ? `[${address}]` : address}:${port}`;
}

function buildLines(access: Access, comment: string = ''): GatewayLines {
  const url = getGatewayUrl(access);
  const notes = listNotes(access);
  const file = findTokenFile(access);
  return {
    ...(notes.length > 0 && { notes }),
    litellm_shell: [`secagg litellm init${comment}`, ...formatHookVariables(url, file)],
    litellm_config_yaml: ['litellm_settings: { callbacks: [secagg_router.secagg_router] }'],
    or_opentelemetry: [
      ...formatSetWithToken(
        'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT',
        `${url}/v1/traces`,
        file === undefined ? undefined : { ...OTLP_TOKEN, file },
      ),
      formatSetVariable('OTEL_EXPORTER_OTLP_TRACES_PROTOCOL', 'http/protobuf'),
    ],
    // Without a URL, the command reads the node's address and token from its settings.
    then_check: [notes.length > 0 ? 'secagg names' : `secagg names ${url}`],
  };
}

function listNotes(access: Access): string[] {
  const token = locateToken(access);
  const file = findTokenFile(access);
  const isInstalled = file !== undefined && needsRoot(file);
  const hasNoName = ALL_ADDRESSES.includes(access.host) && getGatewayUrl(access).includes('//127.0.0.1:');
  return [
    file !== undefined &&
      `The node requires its token, which these commands read from ${file}. If the gateway runs as a service or in ` +
        'a container, put the same variables in its environment file, and give that file mode 0600.',
    isInstalled && 'Run the check at the end as root. In a root shell, omit sudo from the other commands.',
    file === undefined &&
      token !== undefined &&
      `The node requires the token in ${token}. For LiteLLM, set ROUTER_NODE_TOKEN to that token. For OpenTelemetry, ` +
        'set OTEL_EXPORTER_OTLP_TRACES_HEADERS to Authorization=Bearer%20 followed by the token.',
    !isInstalled &&
      (token !== undefined || !LOOPBACK.test(access.host)) &&
      "Run the check at the end in the node's directory or container.",
    hasNoName &&
      "A gateway in another container cannot use 127.0.0.1. Set SECAGG_ALLOWED_HOSTS to the node's name on their " +
        'network, and restart the node, which updates these lines.',
    !LOOPBACK.test(access.host) &&
      'If LiteLLM runs in a container, attach it to the network of the node, set the variables in that container, and ' +
        'mount secagg_router.py next to config.yaml. See docs/guide/join-a-fleet.md for an example.',
  ].filter((note) => note !== false);
}

export const locateGatewayLines = (directory: string): string => join(directory, 'gateway.txt');

/** The file has no comments, because an interactive zsh would pass them as arguments. */
function formatGatewayFile(directory: string, settings: NodeSettings): Buffer {
  const { notes = [], ...commands } = buildLines(readAccess(directory, settings));
  const blocks = Object.entries(commands).map(([name, lines]) =>
    [HEADINGS[name], ...lines.map((line) => `  ${line}`)].join('\n'),
  );
  return Buffer.from(`${[...notes, ...blocks].join('\n\n')}\n`);
}

/** Rewrites an existing file if the settings have changed its lines. */
export function updateGatewayLines(directory: string, settings: NodeSettings): void {
  const file = locateGatewayLines(directory);
  const content = formatGatewayFile(directory, settings);
  try {
    if (!content.equals(readFileSync(file))) replaceFile(file, content);
  } catch (error) {
    // The file is only documentation, so a member must also start if the file is missing or the disk is full.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
  }
}

/** Saves and returns the lines, if they apply to the fleet. */
export function recordGatewayLines(
  directory: string,
  layout: ClusterPolicy['layout'],
  settings: NodeSettings,
): GatewayLines | undefined {
  const lines = listGatewayLines(layout, settings, directory);
  if (lines) replaceFile(locateGatewayLines(directory), formatGatewayFile(directory, settings));
  return lines;
}
