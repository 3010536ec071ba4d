/** Describes the data and the cost of shared comparisons for a node's owner. */
import { sumBy } from '@secagg/comparison/counts';
import { formatDollars } from '@secagg/comparison/format';
import { ALL_TRAFFIC } from '@secagg/comparison/logged-call';
import { computeCost } from '@secagg/comparison/prices';
import { GatewayClient, KEY_VARIABLE, readPriceFile } from '@secagg/gateway-client';
import { isSharing, type SharingSettings } from '@secagg/node-comparison/settings';
import { estimateNeededCap } from '@secagg/node-comparison/sharing/compare-pair';
import { type WatchList } from '@secagg/schema/internal/signal/watch-keys';
import {
  type ComparisonSetUp,
  describeOptOut,
  listCallbackLines,
  readComparisonSetUp,
  readGatewayKey,
} from '../compare/node-set-up';
import { getConfigPath, readLocalSetUp } from '../../node/node-directory';
import { getServiceUrl, locateToken } from '../../node/local-set-up';
import { describeOptIn } from './opt-in';

const ASSUMED_CALL = { inputTokens: 1000, outputTokens: 500 };
/** The judge reads its instructions, the prompt and both answers. */
const ASSUMED_VERDICT = {
  inputTokens: 200 + ASSUMED_CALL.inputTokens + 2 * ASSUMED_CALL.outputTokens,
  outputTokens: 50,
};
const BYTES_PER_TOKEN = 4;

/** Returns the fields that `join` and `watch` print about the saved configuration. */
export async function describeSharing(
  directory: string,
  fleet: WatchList,
): Promise<{ comparisons?: string[]; litellm?: string[] }> {
  const config = readComparisonSetUp(getConfigPath(directory));
  if (!isSharing(config)) return fleet.pairs.length > 0 ? { comparisons: describeOptIn(directory, fleet, config) } : {};
  const { compareTraffic: traffic = [], shareModels: models, compareJudge: judge } = config;
  const daily = Math.min(config.shareDailyComparisons, config.shareDailyRequests);
  return {
    comparisons: [
      `About ${daily} prompts a day from ${traffic.includes(ALL_TRAFFIC) ? 'all callers' : traffic.join(', ')} ` +
        `reach ${models.join(', ')} and the judge ${judge}. The fleet's operator cannot add a model or a comparison.`,
      ...(await describeExpectedCost(config, daily)),
      ...describeLimits(config, daily),
      describeOptOut(directory),
    ],
    litellm: [
      `# Merge these lines into LiteLLM's config.yaml. The token is in ${locateToken(config)}.`,
      // JSON output would escape double quotes.
      ...listCallbackLines(getServiceUrl(readLocalSetUp(directory)), '<token>').map((line) =>
        line.replaceAll('"', "'"),
      ),
    ],
  };
}

async function describeExpectedCost(config: ComparisonSetUp & SharingSettings, daily: number): Promise<string[]> {
  const { shareModels: models, compareJudge: judge, comparePricesFile: pricesFile } = config;
  const keyFile = config.shareKeyFile ?? config.compareKeyFile;
  if (keyFile === undefined) return ['The expected cost is unknown, because shareKeyFile is not set.'];
  const gateway = new GatewayClient({
    url: config.compareGatewayUrl,
    key: readGatewayKey(keyFile, config),
    prices: pricesFile === undefined ? undefined : readPriceFile(pricesFile, []),
  });
  const problem = await gateway.refreshPrices().finally(() => gateway.close());
  const check = problem
    ? [
        `Check the gateway, because ${problem}. To correct its URL or key, set ${KEY_VARIABLE} and repeat the command with --gateway.`,
      ]
    : [];
  const unpriced = [...models, judge].filter((model) => !gateway.prices.has(model));
  if (unpriced.length > 0)
    return [
      `The expected cost is unknown, because the ${problem ? 'node' : 'gateway'} has no price for ${unpriced.join(', ')}. ` +
        'The node never calls a model without a price. You can supply prices with --prices.',
      ...check,
    ];
  const answerUsd = sumBy(models, (model) => computeCost(gateway.prices.get(model)!, ASSUMED_CALL)) / models.length;
  const usd = 2 * (answerUsd + computeCost(gateway.prices.get(judge)!, ASSUMED_VERDICT));
  return [
    `Expected cost: ${formatDollars(daily * usd)} a day at list prices. This is not measured: it assumes prompts of ` +
      `${ASSUMED_CALL.inputTokens} tokens, answers of ${ASSUMED_CALL.outputTokens} tokens and two short verdicts.`,
    ...warnAboutCap(config, gateway),
    ...check,
  ];
}

function warnAboutCap(
  { shareModels: models, compareJudge: judge, shareMaxPriceUsd }: SharingSettings,
  gateway: GatewayClient,
): string[] {
  const request = {
    messages: [{ role: 'user' as const, content: 'x'.repeat(BYTES_PER_TOKEN * ASSUMED_CALL.inputTokens) }],
  };
  const getMaxUsd = (baseline: string, challenger: string): number =>
    estimateNeededCap(request, { baseline, challenger, judge, nonce: '' }, gateway);
  const usd = Math.max(...models.flatMap((first, i) => models.slice(i + 1).map((second) => getMaxUsd(first, second))));
  return usd > shareMaxPriceUsd
    ? [
        `The node will skip comparisons, because such a prompt needs a cap of ${formatDollars(usd)}. Raise --max-comparison-usd.`,
      ]
    : [];
}

/** The number of draws is binomial, because a limit on it would let one request displace another. */
function describeLimits({ shareDailyRequests, shareMaxPriceUsd: capUsd }: SharingSettings, daily: number): string[] {
  const requests = 2 * shareDailyRequests;
  const mean = 2 * daily;
  const exponent = Math.log(1e6);
  // Bernstein's inequality bounds the chance of more draws by exp(-exponent).
  const draws = Math.min(requests, Math.ceil(mean + Math.sqrt(2 * mean * exponent) + (2 * exponent) / 3));
  return [
    `A comparison costs at most ${formatDollars(capUsd)} at list prices (--max-comparison-usd), and drawing stops after ${requests} requests a day.`,
    draws === requests
      ? `Maximum: ${formatDollars(draws * capUsd)} a day.`
      : `Maximum: ${formatDollars(draws * capUsd)} a day for ${draws} comparisons. Draws are random, and exceed that number on ` +
        `fewer than one day in a million. The absolute limit, if every request were drawn, is ${formatDollars(requests * capUsd)}.`,
  ];
}
