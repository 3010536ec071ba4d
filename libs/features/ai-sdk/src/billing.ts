/** Reads what determines a call's bill apart from its tokens and list prices. */
import { type Needs } from './capabilities';
import { type CallOptions, type Ending } from './sdk-types';

const BILLED_CAPABILITIES = ['files', 'images', 'reasoning'] as const;
const SERVICE_TIERS = ['flex', 'priority', 'scale'];

/** Returns the field `billing_class` of a ranking request, or undefined for plain text. */
export function findBillingClass({ providerOptions = {}, tools = [] }: CallOptions, needs: Needs): string | undefined {
  const tiers = Object.values(providerOptions).map((options) => options?.serviceTier ?? options?.service_tier);
  const features = [
    ...BILLED_CAPABILITIES.filter((name) => needs.capabilities.has(name)),
    ...(tools.some(({ type }) => type === 'provider') ? ['provider-tools'] : []),
    ...SERVICE_TIERS.filter((tier) => tiers.includes(tier)).map((tier) => `tier=${tier}`),
  ];
  return features.join(',') || undefined;
}

const readFields = (value: unknown) => Object(value) as Readonly<Record<string, unknown>>;

function readAmount(value: unknown): number | undefined {
  const usd = typeof value === 'string' ? Number(value) : value;
  return typeof usd === 'number' && usd > 0 && usd < Infinity ? usd : undefined;
}

/**
 * Returns the cost in US dollars that the provider or its gateway states. A cost of 0 is ignored, because a gateway
 * also states it if the provider bills the application's own API key.
 */
export function readStatedCost({ usage, providerMetadata = {} }: Ending): number | undefined {
  const { cost, cost_details: details, is_byok: hasOwnKey } = readFields(usage?.raw);
  const metadata = Object.values(providerMetadata).flatMap((fields) => [fields?.cost, readFields(fields?.usage).cost]);
  const usd = [cost, readFields(cost).total_cost, ...metadata].map(readAmount).find(Boolean);
  if (hasOwnKey !== true) return usd;
  // OpenRouter's cost is then only its own fee.
  const upstreamUsd = readAmount(readFields(details).upstream_inference_cost);
  return upstreamUsd && upstreamUsd + (usd ?? 0);
}
