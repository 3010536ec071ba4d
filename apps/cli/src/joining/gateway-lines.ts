/** The lines that connect a gateway that only contributes. They have no double quotes, which JSON output would escape. */
import { type ClusterPolicy } from '@secagg/schema';
import { NEW_NODE_SETTINGS, type NodeSettings } from '../node/node-directory';

/** Returns undefined if the fleet needs more than these lines: exact names, or precomputed signals. */
export function listGatewayLines(
  layout: ClusterPolicy['layout'],
  { port }: NodeSettings,
): Record<string, string[]> | undefined {
  if (!layout?.pairs || layout.input === 'signals') return undefined;
  const url = `http://127.0.0.1:${Number(port ?? NEW_NODE_SETTINGS.port)}`;
  return {
    litellm_shell: ['secagg litellm init # in the directory of config.yaml', `export ROUTER_NODE_URL=${url}`],
    litellm_config_yaml: ['litellm_settings: { callbacks: [secagg_router.secagg_router] }'],
    or_opentelemetry: [
      `export OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=${url}/v1/traces`,
      'export OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf',
    ],
    then_check: [`secagg names ${url}`],
  };
}
