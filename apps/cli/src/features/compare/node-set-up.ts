/** Enables a node's comparisons for `secagg start`, and explains what they send and cost. */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ADVANCE_DAYS } from '@secagg/comparison/budget';
import { formatDollars } from '@secagg/comparison/format';
import { ALL_TRAFFIC } from '@secagg/comparison/logged-call';
import { KEY_VARIABLE, parseGatewayKey, readPriceFile } from '@secagg/gateway-client';
import { readKeyText } from '@secagg/host/key-file';
import { commonVariables, readSettings } from '@secagg/host/settings/read-settings';
import { shellQuote } from '@secagg/host/shell-quote';
import { comparisonSettings, isEnabled, trafficEntry } from '@secagg/node-comparison/settings';
import type * as z from 'zod';
import { getConfigPath, type NodeSettings } from '../../node/node-directory';
import { replaceSecret } from '../../base/files';
import { UsageError } from '../../base/output';
import { list, rejectValue, toFlag } from '../../base/parse';
import { readEffectiveSettings } from '../../node/effective-settings';
import { getServiceUrl, locateToken, readOwnToken, setUpSchema } from '../../node/local-set-up';
import { createToken, TOKEN_FILE } from '../../node/node-token';
import { type NodeChanges, type NodeSettingName } from '../../base/configuration-types';

const SETTING_BY_OPTION = {
  gateway: 'compareGatewayUrl',
  judge: 'compareJudge',
  candidates: 'compareCandidates',
  traffic: 'compareTraffic',
  maxUsd: 'compareMaxUsd',
  goal: 'compareGoal',
  tolerance: 'compareTolerance',
  prices: 'comparePricesFile',
} as const satisfies Record<string, NodeSettingName>;
const REQUIRED_OPTIONS = ['gateway', 'judge', 'candidates', 'traffic'] as const;
const KEY_FILE = 'gateway.key';

export type ComparisonOptions = Partial<Record<keyof typeof SETTING_BY_OPTION, unknown>> & { prices?: string };

export function parseTraffic(text: string): string[] {
  try {
    const callers = parseCallers(text);
    if (!callers.some((caller) => /^key:sk-[\w-]{16,}$/.test(caller))) return callers;
  } catch (error) {
    // Commander's error would print the value.
    if (!/\bsk-[\w-]{16}/.test(text)) throw error;
  }
  throw new UsageError("--traffic needs a key's alias or SHA-256 hash, and not the key itself");
}

function parseCallers(text: string): string[] {
  const entries = list(text).map((entry) =>
    entry.replace(/^(all$|key:|team:)\s*/i, (_, kind: string) => kind.toLowerCase()),
  );
  // An alias can contain spaces, but one that contains a second prefix is two entries without their comma.
  return entries.every((entry) => trafficEntry.safeParse(entry).success && !/\s(key|team):/i.test(entry))
    ? entries
    : rejectValue('all, or a list such as key:ALIAS,team:ALIAS');
}

/**
 * Writes the node's gateway key and token, and returns the settings to change.
 * @throws UsageError if an option is invalid, or a required one is neither given nor stored, before anything is written
 */
export function setUpComparisons(directory: string, options: ComparisonOptions, before: NodeSettings): NodeSettings {
  const values: Record<string, unknown> = { ...options, prices: options.prices && resolve(options.prices) };
  const given = Object.entries(SETTING_BY_OPTION).filter(([option]) => values[option] !== undefined);
  if (given.length === 0) return {};
  const missing = REQUIRED_OPTIONS.filter(
    (option) => (options[option] ?? before[SETTING_BY_OPTION[option]]) === undefined,
  );
  const consent =
    '; prompts reach the providers of the candidates and the judge, so you must state whose traffic may be compared';
  if (missing.length > 0)
    throw new UsageError(
      `comparisons also need ${missing.map((option) => `--${option}`).join(', ')}${missing.includes('traffic') ? consent : ''}`,
    );

  for (const [option, setting] of given) {
    const problem = comparisonSettings[setting].safeParse(values[option]).error?.issues[0].message;
    if (problem) throw new UsageError(`${toFlag(option)} is invalid: ${problem}`);
  }
  if (options.prices) readPriceFile(options.prices, []);

  const changes: Partial<Record<NodeSettingName, unknown>> = Object.fromEntries(
    given.map(([option, setting]) => [setting, values[option]]),
  );
  const sharing = before.shareKeyFile === undefined ? undefined : readComparisonSetUp(getConfigPath(directory));
  if (sharing && options.gateway !== undefined && options.gateway !== sharing.compareGatewayUrl) {
    if (sharing.shareModels)
      throw new UsageError(
        `--gateway differs from the URL of the node's shared comparisons; omit it, or first run ${formatUnwatch(directory)}`,
      );
    // A later `secagg watch` must not send the saved key to the new gateway.
    changes.shareKeyFile = undefined;
  }
  // Without --gateway, the variable may still hold another gateway's key from `secagg compare`.
  if (
    (options.gateway !== undefined && process.env[KEY_VARIABLE]) ||
    !readEffectiveSettings(before, directory).compareKeyFile
  ) {
    const key = parseGatewayKey(process.env[KEY_VARIABLE], KEY_VARIABLE);
    if (
      sharing?.shareKeyFile &&
      existsSync(sharing.shareKeyFile) &&
      key === readGatewayKey(sharing.shareKeyFile, sharing)
    ) {
      if (sharing.shareModels)
        throw new UsageError(
          `set ${KEY_VARIABLE} to a second key for the gateway, because shared comparisons use this one`,
        );
      changes.shareKeyFile = undefined;
    }
    replaceSecret(join(directory, KEY_FILE), Buffer.from(`${key}\n`));
    changes.compareKeyFile = KEY_FILE;
  }
  return { ...changes, ...setUpToken(directory, before) };
}

/** Gives a token to an existing node that has none, and returns the setting to change. */
export function setUpToken(directory: string, before: NodeSettings): NodeChanges {
  if (locateToken(readEffectiveSettings(before, directory)) !== undefined) return {};
  createToken(directory);
  return { tokenFile: TOKEN_FILE };
}

const comparisonSetUp = setUpSchema.extend({ ...comparisonSettings, aliasesFile: setUpSchema.shape.dataDir });
export type ComparisonSetUp = z.output<typeof comparisonSetUp>;

/** Reads the settings that a node has if it starts with this file, or with none, in the current environment. */
export const readComparisonSetUp = (configFile: string | undefined): ComparisonSetUp =>
  readSettings(comparisonSetUp, process.env, {
    others: commonVariables,
    shared: true,
    file: configFile !== undefined,
    configFile,
  }).config;

export const readGatewayKey = (file: string, { groupAccess }: ComparisonSetUp): string =>
  parseGatewayKey(readKeyText('the gateway key', file, groupAccess), file);

const formatUnwatch = (directory: string): string => `secagg unwatch --dir ${shellQuote(directory)}`;

export const describeOptOut = (directory: string): string =>
  `This cost is outside the budget of private tests. To opt out, run: ${formatUnwatch(directory)}`;

/**
 * Returns the lines of LiteLLM's config.yaml that send its log to the node. The retries last 7 s, because they can delay
 * the proxy's other callbacks, which LiteLLM cancels after 20 s.
 */
export const listCallbackLines = (nodeUrl: string, token: string | undefined): string[] => [
  'litellm_settings: { callbacks: [secagg], extra_spend_tag_headers: [x-stainless-retry-count] }',
  'callback_settings:',
  `  secagg: { callback_type: generic_api, endpoint: "${nodeUrl}/v1/ingest/litellm", headers: { Authorization: "Bearer ${token}" }, max_retries: 3, retry_delay: 1 }`,
];

/** @param showsToken whether to print the token, which must not reach a log */
export function describeComparisons(configFile: string, port: number | undefined, showsToken: boolean): string {
  const config = readComparisonSetUp(configFile);
  const sharing = config.shareModels
    ? `The node compares ${config.shareModels.join(', ')} for its fleet, at your cost and with the judge ` +
      `${config.compareJudge}. ${describeOptOut(dirname(configFile))}\n`
    : '';
  if (!isEnabled(config) && sharing) return sharing;
  if (!isEnabled(config))
    return (
      'Nothing is compared, because that would send prompts to further providers. To look for a cheaper model, pass ' +
      '--gateway, --judge, --candidates and --traffic.'
    );
  const { compareTraffic: traffic, compareCandidates: candidates = [], compareBudgetShare: share } = config;
  const token = showsToken ? readOwnToken(config) : '<token>';
  const round = (value: number) => Number(value.toPrecision(3));
  return `
The node repeats a sample of the requests of ${traffic.includes(ALL_TRAFFIC) ? 'all callers' : traffic.join(', ')}. No user's answer changes.
Their prompts reach the providers of ${candidates.join(', ')} and the judge ${config.compareJudge}, and after a switch also the former model.
Tests cost at most ${round(100 * share)}% of the bill. The first ${ADVANCE_DAYS} days are an advance, so up to ${round(ADVANCE_DAYS * share)} daily bills can be spent immediately.
All tests together never cost more than ${formatDollars(config.compareMaxUsd)}; change this cap with --max-usd.
${sharing}
Merge these lines into LiteLLM's config.yaml, and restart LiteLLM:

${listCallbackLines(getServiceUrl({ ...config, port }), token).join('\n')}

The token is in ${locateToken(config)}. All other clients of the node need it too.
`;
}
