/** The options of a routed model and of one call, and their validation. */
import { type CallOptions, type SdkModel } from './sdk-types';

/** How much a better answer may cost: `quality` pays the most for it, and `cost` the least. */
export type Preference = 'quality' | 'balanced' | 'cost';

/** A language model of a provider for `ai` 6 or 7, such as `openai('gpt-4o')`. */
export interface WrappableModel {
  readonly specificationVersion: 'v3' | 'v4';
  readonly provider: string;
  readonly modelId: string;
  readonly supportedUrls: unknown;
  doGenerate(options: never): PromiseLike<unknown>;
  doStream(options: never): PromiseLike<unknown>;
}

/** Prices in US dollars per million tokens. The prices of the cache default to `input`. */
export type Rates = Readonly<{ input: number; output: number; cacheRead?: number; cacheWrite?: number }>;

/** A model with its price and capabilities. A capability that you omit is unknown. */
export interface ModelEntry<Model extends WrappableModel = WrappableModel> {
  readonly model: Model;
  /** Use 0 for a free model. If you omit the price, it is unknown. */
  readonly usdPerMillionTokens?: Rates & {
    /** Up to 8 prices that apply to all tokens of a call whose prompt is larger than `aboveInputTokens`. */
    readonly tiers?: readonly (Rates & { readonly aboveInputTokens: number })[];
  };
  /** The size of the context window, which must hold the prompt, the tools and the requested output. */
  readonly contextTokens?: number;
  readonly maxOutputTokens?: number;
  readonly tools?: boolean;
  readonly images?: boolean;
  /** Whether the model accepts attachments other than images, such as PDF or audio files. */
  readonly files?: boolean;
  readonly structuredOutput?: boolean;
  /** Whether the model accepts a reasoning effort or a thinking budget. */
  readonly reasoning?: boolean;
  /** Overrides the option of the same name, for example to give a reasoning model more time. */
  readonly attemptTimeoutMs?: number;
  /** Overrides the option of the same name. */
  readonly firstTokenTimeoutMs?: number;
}

/** A node in this process, as returned by `startRouterNode` from the `secagg` package. */
export interface NodeHandle {
  rank(request: never): Promise<unknown>;
  reportLitellm(payloads: never): Promise<unknown>;
  score(scores: never): Promise<unknown>;
}

/** The options of {@link createRoutedModel}. */
export interface RoutedModelOptions<Model extends WrappableModel = WrappableModel> {
  /** The URL of a `router-node`, or an embedded node. */
  readonly node: string | URL | NodeHandle;
  /** The node's token, if it has a `tokenFile`. */
  readonly token?: string | undefined;
  /** Up to 200 models, under the names that the fleet uses for them. */
  readonly models: Readonly<Record<string, Model | ModelEntry<Model>>>;
  /** The model to use without evidence for another one, or if the node is down. Defaults to the first model. */
  readonly defaultModel?: string;
  /** Defaults to `balanced`. */
  readonly prefer?: Preference;
  /** Set this if you call `score` for every result that has `scoreRequested`. The node explores only if you do. */
  readonly canScore?: boolean;
  /** How long a call waits for the node's ranking. Defaults to 50. The first call may wait for one second. */
  readonly timeoutMs?: number;
  /**
   * How long a model may take to return its response, or the first content of a stream, before the call falls back to
   * the next model. By default there is no limit.
   */
  readonly attemptTimeoutMs?: number;
  /** How long a stream may take to start its answer or its reasoning before the call falls back. No limit by default. */
  readonly firstTokenTimeoutMs?: number;
  /** Receives one message when a problem with the node or a price begins. Defaults to `console.warn`. */
  readonly onWarning?: (message: string) => void;
}

/** The value of `providerOptions.secagg` in a call. */
export type RoutingCallOptions = {
  /** If you omit the task, the node detects it from the user's messages. */
  readonly task?: string;
  /** Keeps all calls with this id on one model. */
  readonly session?: string;
  /** An opaque id of the user or tenant. It separates the conversations, failures and scores of different callers. */
  readonly caller?: string;
  readonly prefer?: Preference;
  readonly canScore?: boolean;
};

/** The value of `providerMetadata.secagg` in a result. */
export type RoutingMetadata = {
  /** Identifies the answer in a call to `score`. */
  readonly id: string;
  /** The name of the model that answered. */
  readonly model: string;
  /** The node's reason, `fallback` if an earlier model failed, or `unranked` if the node did not rank the call. */
  readonly reason: string;
  readonly task: string | null;
  /** True if the node wants a score for this answer. */
  readonly scoreRequested: boolean;
};

export interface Candidate extends Omit<ModelEntry, 'model'> {
  readonly name: string;
  readonly model: SdkModel;
}

const MAX_MODELS = 200;
const MAX_ID_LENGTH = 4096;
const MAX_USD_PER_MILLION = 1e9;
const MAX_TIERS = 8;

type Rule = readonly [expected: string, isValid: (value: unknown) => boolean];

const isPrice = (value: unknown) => typeof value === 'number' && value >= 0 && value <= MAX_USD_PER_MILLION;
const areRates = ({ input, output, cacheRead, cacheWrite }: Partial<Rates>): boolean =>
  [input, output, cacheRead ?? 0, cacheWrite ?? 0].every(isPrice);
const isTier = (tier: { aboveInputTokens?: unknown } | null): boolean =>
  !!tier &&
  areRates(tier as Partial<Rates>) &&
  Number.isInteger(tier.aboveInputTokens) &&
  isPrice(tier.aboveInputTokens);
const listPrice: Rule = [
  `{ input, output, cacheRead?, cacheWrite?, tiers? } with non-negative numbers, and up to ${MAX_TIERS} tiers with input, output and aboveInputTokens`,
  (value) => {
    const tiers = (value as { tiers?: unknown }).tiers ?? [];
    return areRates(value as Rates) && Array.isArray(tiers) && tiers.length <= MAX_TIERS && tiers.every(isTier);
  },
];
const flag: Rule = ['true or false', (value) => typeof value === 'boolean'];
const positive: Rule = [
  'a positive integer',
  (value) => Number.isInteger(value) && Number(value) > 0 && Number(value) < 2 ** 31,
];
const preference: Rule = [
  '"quality", "balanced" or "cost"',
  (value) => ['quality', 'balanced', 'cost'].includes(value as string),
];
const id: Rule = [
  `a string of 1 to ${MAX_ID_LENGTH} characters`,
  (value) => typeof value === 'string' && value !== '' && value.length <= MAX_ID_LENGTH,
];
const checkedElsewhere: Rule = ['', () => true];

const CALL_RULES = { task: id, session: id, caller: id, prefer: preference, canScore: flag };
const ENTRY_RULES = {
  model: checkedElsewhere,
  usdPerMillionTokens: listPrice,
  ...{ contextTokens: positive, maxOutputTokens: positive },
  ...{ tools: flag, images: flag, files: flag, structuredOutput: flag, reasoning: flag },
  ...{ attemptTimeoutMs: positive, firstTokenTimeoutMs: positive },
} satisfies Record<string, Rule>;

/** The error does not quote the value, because the value may be a token or a user's id. */
function checkFields(fields: object, rules: Readonly<Record<string, Rule>>, prefix: string): void {
  for (const [name, value] of Object.entries(fields)) {
    if (!Object.hasOwn(rules, name))
      throw new TypeError(`unknown option ${prefix}${name}: expected one of ${Object.keys(rules).join(', ')}`);
    const [expected, isValid] = rules[name];
    if (value !== undefined && value !== null && !isValid(value))
      throw new TypeError(`invalid option ${prefix}${name}: expected ${expected}`);
  }
}

/** Validates the options, and returns the models with the default model first. */
export function listCandidates(options: RoutedModelOptions): Candidate[] {
  const entries = Object.entries(options.models ?? {});
  if (entries.length === 0 || entries.length > MAX_MODELS || Array.isArray(options.models))
    throw new TypeError(`invalid option models: expected an object with 1 to ${MAX_MODELS} named models`);
  const names = entries.map(([name]) => name);
  const rules: Record<keyof RoutedModelOptions, Rule> = {
    node: checkedElsewhere,
    token: ['the contents of the token file', (value) => typeof value === 'string' && /^\s*[ -~]*\s*$/.test(value)],
    models: checkedElsewhere,
    defaultModel: [`one of ${names.join(', ')}`, (value) => names.includes(value as string)],
    prefer: preference,
    canScore: flag,
    timeoutMs: positive,
    attemptTimeoutMs: positive,
    firstTokenTimeoutMs: positive,
    onWarning: ['a function', (value) => typeof value === 'function'],
  };
  checkFields(options, rules, '');
  const candidates = entries.map(([name, value]) => toCandidate(name, value, options));
  if (new Set(candidates.map(({ model }) => model.specificationVersion)).size > 1)
    throw new TypeError(
      'invalid option models: the providers are for different major versions of ai; upgrade the older ones',
    );
  const isDefault = ({ name }: Candidate) => Number(name === options.defaultModel);
  return candidates.sort((a, b) => isDefault(b) - isDefault(a));
}

function toCandidate(name: string, value: WrappableModel | ModelEntry, defaults: RoutedModelOptions): Candidate {
  const entry: ModelEntry =
    typeof value === 'object' && value !== null && !('doGenerate' in value) ? value : { model: value };
  if (!['v3', 'v4'].includes(entry.model?.specificationVersion) || typeof entry.model.doStream !== 'function')
    throw new TypeError(
      `invalid option models.${name}: expected a language model for ai 6 or 7, such as openai('gpt-4o')`,
    );
  checkFields(entry, ENTRY_RULES, `models.${name}.`);
  return {
    ...entry,
    name,
    model: entry.model as unknown as SdkModel,
    attemptTimeoutMs: entry.attemptTimeoutMs ?? defaults.attemptTimeoutMs,
    firstTokenTimeoutMs: entry.firstTokenTimeoutMs ?? defaults.firstTokenTimeoutMs,
  };
}

export function readCallOptions({ providerOptions }: CallOptions): RoutingCallOptions {
  const options = providerOptions?.secagg ?? {};
  checkFields(options, CALL_RULES, 'providerOptions.secagg.');
  return options;
}
