/** Lists the exports that the reader knows, and recognises them. */
import { foldName } from '../columns';
import { type CallExport, type SpanExport } from './declaration';
import { BEDROCK, CLOUDFLARE, ENVOY, HELICONE, KONG, OPENROUTER, PORTKEY } from './gateways';
import { LITELLM_SPEND } from './litellm-spend';
import { LANGFUSE, PHOENIX } from './tracers';

export const CALL_EXPORTS = {
  litellm_spend: LITELLM_SPEND,
  openrouter: OPENROUTER,
  portkey: PORTKEY,
  helicone: HELICONE,
  cloudflare: CLOUDFLARE,
  envoy: ENVOY,
  kong: KONG,
  bedrock: BEDROCK,
} as const satisfies Record<string, CallExport>;

export const SPAN_EXPORTS = { langfuse: LANGFUSE, phoenix: PHOENIX } as const satisfies Record<string, SpanExport>;

export const EXPORTS = { ...CALL_EXPORTS, ...SPAN_EXPORTS };

export type ExportName = keyof typeof EXPORTS;
export type SpanExportName = keyof typeof SPAN_EXPORTS;

export const isSpanExport = (name: string | undefined): name is SpanExportName =>
  name !== undefined && Object.hasOwn(SPAN_EXPORTS, name);

const SIGNATURES = Object.entries(EXPORTS).map(
  ([name, { signature }]) => [name as ExportName, signature.map(foldName)] as const,
);

const MAX_CACHED_KEYS = 1000;
const MAX_KEY_LENGTH = 60;
/** The rows of a JSON file can have other keys in every line, and folding a key is slow. */
const foldedKeys = new Map<string, string>();

function foldKey(key: string): string {
  if (key.length > MAX_KEY_LENGTH) return key;
  if (foldedKeys.size >= MAX_CACHED_KEYS) foldedKeys.clear();
  if (!foldedKeys.has(key)) foldedKeys.set(key, foldName(key));
  return foldedKeys.get(key)!;
}

/** @param keys the keys of a row, or the cells of a header */
export function recogniseExport(keys: readonly string[]): ExportName | undefined {
  const folded = new Set(keys.map(foldKey));
  return SIGNATURES.find(([, signature]) => signature.every((key) => folded.has(key)))?.[0];
}
