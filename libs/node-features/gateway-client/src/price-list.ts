/** Reads list prices from LiteLLM or from a file. */
import { toFields } from '@secagg/comparison/logged-call';
import { type Price } from '@secagg/comparison/prices';
import { exitCodes, getErrorMessage, HostFault } from '@secagg/host/faults';
import { readLimitedFile } from '@secagg/host/limited-read';
import { parseJsonFile } from '@secagg/host/settings/text-file';

/** The accepted names of the input and output prices, and the number of tokens to which they apply. */
const PRICE_FIELDS = [
  ['input_cost_per_token', 'output_cost_per_token', 1],
  ['input_usd_per_token', 'output_usd_per_token', 1],
  ['usd_per_million_in', 'usd_per_million_out', 1e6],
] as const;
/** A higher price is almost certainly a price per million tokens. */
const MAX_USD_PER_TOKEN = 0.01;

const toNumber = (value: unknown): number =>
  typeof value === 'number' || (typeof value === 'string' && value.trim() !== '') ? Number(value) : NaN;

/** Price lists write 0 for a kind of token that is not billed separately. */
function readCachePrice(perToken: unknown, perMillion: unknown): number | undefined {
  return [toNumber(perToken), toNumber(perMillion) / 1e6].find((usd) => usd > 0 && usd <= MAX_USD_PER_TOKEN);
}

function readCachePrices(entry: unknown): Pick<Price, 'cacheReadUsdPerToken' | 'cacheWriteUsdPerToken'> {
  const fields = toFields(entry);
  return {
    cacheReadUsdPerToken: readCachePrice(fields.cache_read_input_token_cost, fields.usd_per_million_cache_read),
    cacheWriteUsdPerToken: readCachePrice(fields.cache_creation_input_token_cost, fields.usd_per_million_cache_write),
  };
}

function readPrice(entry: unknown): Price | undefined {
  const fields = toFields(entry);
  const limit = Math.floor(toNumber(fields.max_output_tokens));
  return PRICE_FIELDS.map(([input, output, tokens]) => ({
    inputUsdPerToken: toNumber(fields[input]) / tokens,
    outputUsdPerToken: toNumber(fields[output]) / tokens,
    ...readCachePrices(entry),
    maxOutputTokens: limit > 0 ? limit : undefined,
  })).find((price) =>
    [price.inputUsdPerToken, price.outputUsdPerToken].every((usd) => usd >= 0 && usd <= MAX_USD_PER_TOKEN),
  );
}

const listEntries = (list: unknown) => Object.values(toFields(list)).map(toFields);

/** Older versions of LiteLLM list the prices of cached tokens only in `GET /model/info`. */
export const lacksCachePrices = (groups: unknown): boolean =>
  listEntries(toFields(groups).data).some((entry) => 'providers' in entry && !('deployment_pricing' in entry));

/** Reads the responses of LiteLLM's `GET /model_group/info` and, optionally, `GET /model/info`. */
export function readModelGroups(groups: unknown, deployments?: unknown): Map<string, Price> {
  const prices = new Map<string, Price>();
  const details = new Map(listEntries(toFields(deployments).data).map((entry) => [entry.model_name, entry.model_info]));
  for (const entry of listEntries(toFields(groups).data)) {
    const { model_group: model, deployment_pricing: declared } = entry;
    const price = readPrice(entry);
    if (typeof model !== 'string' || !price) continue;
    // LiteLLM 1.82 reports an unknown price as 0. Later versions also list a price of 0 that the operator declared.
    if (price.inputUsdPerToken + price.outputUsdPerToken > 0 || (Array.isArray(declared) && declared.length > 0))
      prices.set(model, {
        ...price,
        ...readCachePrices(listEntries(declared).at(0)?.costs ?? details.get(model) ?? entry),
      });
  }
  return prices;
}

/**
 * Reads a JSON object of prices by model, such as LiteLLM's price list, or an array of prices with the field `model`.
 * @param models the models whose entries must be valid if they are present
 * @throws HostFault if the file cannot be read, or if such an entry is invalid
 */
export function readPriceFile(path: string, models: readonly string[]): Map<string, Price> {
  const reject = (reason: string) => new HostFault(exitCodes.config, `the price file ${path} ${reason}`);
  const expected =
    `input_cost_per_token and output_cost_per_token (0 to ${MAX_USD_PER_TOKEN}), or usd_per_million_in and ` +
    'usd_per_million_out';
  let content: unknown;
  try {
    content = parseJsonFile(readLimitedFile(path));
  } catch (error) {
    throw reject(`is unusable: ${getErrorMessage(error)}`);
  }
  const prices = new Map<string, Price>();
  for (const [key, entry] of Object.entries(toFields(content))) {
    const model = Array.isArray(content) ? String(toFields(entry).model) : key;
    const price = readPrice(entry);
    if (price) prices.set(model, price);
    else if (models.includes(model)) throw reject(`has no valid price for ${model}; expected ${expected}`);
  }
  if (prices.size === 0) throw reject(`has no prices; expected an object that maps each model to ${expected}`);
  return prices;
}
