/** Converts the options of `join --watch` and `secagg watch` to the settings with which a node shares comparisons. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { KEY_VARIABLE, parseGatewayKey, readPriceFile } from '@secagg/gateway-client';
import { createAliases, parseAliases } from '@secagg/gateway-formats/aliases';
import { formatWithVariable, shellQuote } from '@secagg/host/shell-quote';
import { type OptionsOf } from '@secagg/host/typed-command';
import { comparisonSettings } from '@secagg/node-comparison/settings';
import { type WatchList } from '@secagg/schema/internal/signal/watch-keys';
import {
  type ComparisonSetUp,
  parseTraffic,
  readComparisonSetUp,
  readGatewayKey,
  setUpToken,
} from '../compare/node-set-up';
import { dollars, parseGatewayUrl } from '../compare/options';
import { groupedCount, oneModel, toFlag } from '../../base/parse';
import { getConfigPath, type NodeSettings } from '../../node/node-directory';
import { readJson, replaceSecret } from '../../base/files';
import { CommandError, UsageError, type Command } from '../../base/output';
import { readSecretVariables } from '../../base/secret-variables';
import { type NodeChanges, type NodeSettingName } from '../../base/configuration-types';
import { retainedFile } from '../../base/parameter-roles';

const KEY_FILE = 'shared-gateway.key';

export const addSharingOptions = <Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
) =>
  command
    .option('--gateway <url>', `compare models through this gateway, with the key in ${KEY_VARIABLE}`, parseGatewayUrl)
    .option('--judge <model>', "the model that compares two answers; use the fleet's judge", oneModel)
    .option('--traffic <callers>', 'whose prompts may be compared: all, or key:ALIAS,team:ALIAS', parseTraffic)
    .option(
      '--daily-requests <n>',
      'usual number of first turns a day in which those callers name their model',
      groupedCount,
    )
    .option('--daily-comparisons <n>', 'comparisons a day at that traffic (initially 50)', groupedCount)
    .option('--max-comparison-usd <dollars>', 'cap on the cost of one comparison (initially 0.50)', dollars)
    .option('--prices <file>', 'JSON file with the prices that the gateway does not report', retainedFile);
export type SharingOptions = OptionsOf<typeof addSharingOptions> & { readonly watch?: readonly string[] };

const SETTING_BY_OPTION = {
  watch: 'shareModels',
  gateway: 'compareGatewayUrl',
  judge: 'compareJudge',
  traffic: 'compareTraffic',
  dailyRequests: 'shareDailyRequests',
  dailyComparisons: 'shareDailyComparisons',
  maxComparisonUsd: 'shareMaxPriceUsd',
  prices: 'comparePricesFile',
} as const satisfies Record<string, NodeSettingName>;
type Option = keyof typeof SETTING_BY_OPTION;
const REQUIRED_OPTIONS = ['gateway', 'judge', 'traffic', 'dailyRequests'] as const;

export const listSharingOptions = (options: SharingOptions): Option[] =>
  (Object.keys(SETTING_BY_OPTION) as Option[]).filter((option) => options[option] !== undefined);

/** Lists the options whose values differ from the node's settings. */
export function listChangedSharingOptions(options: SharingOptions, settings: NodeSettings = {}): Option[] {
  const given = listSharingOptions(options);
  const changes = parseChanges(given, options);
  return given.filter((option) => {
    const setting = SETTING_BY_OPTION[option];
    return String(changes[setting]) !== String(settings[setting]);
  });
}

export interface OptIn {
  readonly warnings: readonly string[];
  /** Writes the gateway key and the token, and returns the settings to change. */
  readonly save: () => NodeSettings;
}

/**
 * Validates the options, and writes nothing.
 * @param fleet undefined to skip the checks that need the coordinator
 * @returns undefined if the owner does not opt in
 */
export function planOptIn(directory: string, options: SharingOptions, fleet: WatchList | undefined): OptIn | undefined {
  const { watch: models, prices } = options;
  const given = listSharingOptions(options);
  if (!models && given.length > 0) throw new UsageError(`${toFlag(given[0])} requires --watch`);
  if (!models) return undefined;
  const configFile = getConfigPath(directory);
  const before = readComparisonSetUp(existsSync(configFile) ? configFile : undefined);
  const aliases = createAliases(parseAliases(before.aliasesFile === undefined ? {} : readJson(before.aliasesFile)));
  if (fleet)
    checkModels(
      models.map((model) => aliases.model(model)),
      fleet,
    );
  if (before.compareCandidates && !before.compareTraffic)
    throw new UsageError(
      `--traffic would also restart the node's private tests; remove compareCandidates from ${configFile}, or ` +
        'restart the tests first with secagg start --traffic',
    );
  // The fleet's judge is not a default, because only the owner may decide which models receive prompts.
  const missing = REQUIRED_OPTIONS.filter(
    (option) => (options[option] ?? before[SETTING_BY_OPTION[option]]) === undefined,
  );
  const hint = missing.includes('judge') && fleet?.judge ? `; the fleet's judge is ${fleet.judge}` : '';
  if (missing.length > 0) throw new UsageError(`shared comparisons also need ${missing.map(toFlag).join(', ')}${hint}`);
  const changes = parseChanges(given, { ...options, prices: prices && resolve(prices) });
  const judge = String(options.judge ?? before.compareJudge);
  if (prices) readPriceFile(prices, [judge, ...models]);
  const key = chooseKey(options.gateway, before);

  const isChangedForTests = (setting: 'compareJudge' | 'compareTraffic'): boolean =>
    before.compareCandidates !== undefined &&
    setting in changes &&
    String(changes[setting]) !== String(before[setting]);
  const warnings = [
    fleet?.judge !== undefined &&
      aliases.model(judge) !== fleet.judge &&
      `the fleet's judge is ${fleet.judge}, but yours is ${judge}, which can cause false alarms; change it with --judge`,
    isChangedForTests('compareJudge') && "the node's private tests also use the new judge, and discard their verdicts",
    isChangedForTests('compareTraffic') && "the new --traffic also applies to the node's private tests",
    !key &&
      hasUnusedKey(before) &&
      `the node retains its saved key; to use ${KEY_VARIABLE} instead, also pass --gateway`,
    existsSync(configFile) &&
      !(before.tokenFile ?? before.token ?? readSecretVariables().SECAGG_TOKEN) &&
      'all clients of the node now need the token in token.key, because a forged log could spend your money',
  ].filter((warning) => typeof warning === 'string');
  const save = (): NodeSettings => {
    if (key) replaceSecret(join(directory, KEY_FILE), Buffer.from(`${key}\n`));
    return {
      ...changes,
      ...(key && ({ shareKeyFile: KEY_FILE } satisfies NodeChanges)),
      ...setUpToken(directory, before),
    };
  };
  return { warnings, save };
}

function checkModels(models: readonly string[], fleet: WatchList): void {
  if (fleet.pairs.length === 0)
    throw new CommandError('the fleet watches no models; ask its operator to run secagg cluster watch');
  const unknown = models.find((model) => !fleet.models.includes(model));
  if (unknown !== undefined)
    throw new UsageError(
      `the fleet watches ${fleet.models.join(', ')}, but not ${unknown}; if your gateway uses other names, ` +
        'join without --watch, map them in aliasesFile (docs/guide/join-a-fleet.md), and then run secagg watch',
    );
  if (new Set(models).size < 2) throw new UsageError(`allow at least two of ${fleet.models.join(', ')}`);
}

const parseChanges = (given: readonly Option[], values: SharingOptions): NodeSettings =>
  Object.fromEntries(
    given.map((option) => {
      const setting = SETTING_BY_OPTION[option];
      const { data, error } = comparisonSettings[setting].safeParse(values[option]);
      if (error) throw new UsageError(`${toFlag(option)} is invalid: ${error.issues[0].message}`);
      return [setting, data];
    }),
  );

function hasUnusedKey(config: ComparisonSetUp): boolean {
  const key = process.env[KEY_VARIABLE]?.trim();
  return !!key && config.shareKeyFile !== undefined && key !== readGatewayKey(config.shareKeyFile, config);
}

/** Returns the key to store, or undefined if the stored key stays. A stored key is never sent to another gateway. */
function chooseKey(gateway: string | undefined, before: ComparisonSetUp): string | undefined {
  const testKeyFile = before.compareCandidates && before.compareKeyFile;
  const isMoved = gateway !== undefined && gateway !== before.compareGatewayUrl;
  if (isMoved && testKeyFile)
    throw new UsageError(
      "--gateway differs from the URL of the node's private tests; omit it, or change it with secagg start",
    );
  const text = process.env[KEY_VARIABLE];
  // Without --gateway, the variable may still hold the key of another command.
  if (before.shareKeyFile && !isMoved && !(gateway && text)) return undefined;
  if (testKeyFile && (!text || parseGatewayKey(text, KEY_VARIABLE) === readGatewayKey(testKeyFile, before)))
    throw new UsageError(
      `set ${KEY_VARIABLE} to a second key for the gateway, so that the node's private tests cannot exhaust the key of shared comparisons`,
    );
  return parseGatewayKey(text, KEY_VARIABLE);
}

/** Explains to an owner who has not opted in how to contribute. */
export function describeOptIn(directory: string, fleet: WatchList, config: ComparisonSetUp): string[] {
  const examples = { gateway: 'URL', judge: shellQuote(fleet.judge ?? 'MODEL'), traffic: 'all', dailyRequests: 'N' };
  const options = REQUIRED_OPTIONS.filter((option) => config[SETTING_BY_OPTION[option]] === undefined).map(
    (option) => ` ${toFlag(option)} ${examples[option]}`,
  );
  const watch = `secagg watch ${shellQuote(fleet.models.join())} --dir ${shellQuote(directory)}${options.join('')}`;
  return [
    `The fleet watches ${fleet.models.join(', ')} for regressions. Your node receives the results, but contributes no comparisons.`,
    'Comparisons cost money, and send prompts to the models that you list and to the judge. To contribute, run:',
    formatWithVariable(KEY_VARIABLE, 'KEY', watch),
  ];
}
