/** Reads LiteLLM's settings from the manual, and changes only the node's address and token. */
import { parse } from 'yaml';
import { readGuideBlocks } from '../guide';

const DOCUMENTED_URL = 'http://127.0.0.1:8500';

/** The variables that select a format of LiteLLM's spans. */
export const SPAN_FORMATS = ['USE_OTEL_LITELLM_REQUEST_SPAN', 'LITELLM_OTEL_V2'] as const;
export type SpanFormat = (typeof SPAN_FORMATS)[number];

/** The sections of `config.yaml` that send LiteLLM's log to a node. */
export interface LogRecipe {
  readonly litellm_settings: { readonly callbacks: readonly string[] };
  readonly callback_settings: object;
}

export function readLogRecipe(url: string, token: string = 'unused'): LogRecipe {
  const [block] = readGuideBlocks('deploy/litellm/README', 'Reporting without routing', 'yaml');
  return parse(block.replace(DOCUMENTED_URL, url).replace('TOKEN', token)) as LogRecipe;
}

/** Returns the variables that send LiteLLM's spans to a node. */
export function readSpanRecipe(format: SpanFormat, url: string): Record<string, string> {
  const lines = readGuideBlocks('docs/reference/connect-your-router', 'OpenTelemetry', 'bash env')
    .join('\n')
    .replaceAll(DOCUMENTED_URL, url)
    .replace('$ROUTER_NODE_TOKEN', 'unused')
    .replace('LITELLM_OTEL_V2', format);
  return Object.fromEntries([...lines.matchAll(/^export (\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]));
}
