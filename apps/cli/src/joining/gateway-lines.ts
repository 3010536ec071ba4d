/** The lines that connect a gateway that only contributes. They have no double quotes, which JSON output would escape. */
import { join } from 'node:path';
import { detectShell, formatSetVariable } from '@secagg/host';
import { type ClusterPolicy } from '@secagg/schema';
import { replaceFile } from '../base/files';
import { NEW_NODE_SETTINGS, type NodeSettings } from '../node/node-directory';

export type GatewayLines = Record<string, string[]>;

const HEADINGS: Readonly<Record<string, string>> = {
  litellm_shell: 'To connect LiteLLM, run these commands in the directory of its config.yaml:',
  litellm_config_yaml: 'Then add this to config.yaml:',
  or_opentelemetry: 'Or, to connect a gateway with OpenTelemetry:',
  then_check: 'To check that requests arrive:',
};

/** Returns undefined if the fleet needs more than these lines: exact names, or precomputed signals. */
export const listGatewayLines = (layout: ClusterPolicy['layout'], settings: NodeSettings): GatewayLines | undefined =>
  layout?.pairs && layout.input !== 'signals' ? buildLines(settings, getDirectoryComment()) : undefined;

/** `cmd` has no comments at the end of a line. */
const getDirectoryComment = (): string => (detectShell() === 'cmd' ? '' : ' # in the directory of config.yaml');

function buildLines({ port }: NodeSettings, comment: string = ''): GatewayLines {
  const url = `http://127.0.0.1:${Number(port ?? NEW_NODE_SETTINGS.port)}`;
  return {
    litellm_shell: [`secagg litellm init${comment}`, formatSetVariable('ROUTER_NODE_URL', url)],
    litellm_config_yaml: ['litellm_settings: { callbacks: [secagg_router.secagg_router] }'],
    or_opentelemetry: [
      formatSetVariable('OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', `${url}/v1/traces`),
      formatSetVariable('OTEL_EXPORTER_OTLP_TRACES_PROTOCOL', 'http/protobuf'),
    ],
    then_check: [`secagg names ${url}`],
  };
}

export const locateGatewayLines = (directory: string): string => join(directory, 'gateway.txt');

/** The file has no comments, because an interactive zsh would pass them as arguments. */
export function saveGatewayLines(directory: string, settings: NodeSettings): void {
  const blocks = Object.entries(buildLines(settings)).map(([name, lines]) =>
    [HEADINGS[name], ...lines.map((line) => `  ${line}`)].join('\n'),
  );
  replaceFile(locateGatewayLines(directory), Buffer.from(`${blocks.join('\n\n')}\n`));
}

/** Saves and returns the lines, if they apply to the fleet. */
export function recordGatewayLines(
  directory: string,
  layout: ClusterPolicy['layout'],
  settings: NodeSettings,
): GatewayLines | undefined {
  const lines = listGatewayLines(layout, settings);
  if (lines) saveGatewayLines(directory, settings);
  return lines;
}
