/** Builds nested spans and their orders of arrival, and states how they must count, independently of the node. */
import * as fc from 'fast-check';
import { NOW_MS, type OutcomesByModel, OWN_TAG } from './span-store';

export type Values = Record<string, string>;

const TEXT = 'llm.output_messages.0.message.content';
export const PRIMARY = { 'llm.model_name': 'primary' };
export const RESPONSE = { 'gen_ai.response.id': 'chatcmpl-0123456789abcdefghijklmn' };
const NO_MODEL = { 'llm.model_name': '' };

/** The attributes of each kind of span, and how it counts alone. */
export const KINDS = {
  answer: [{ [TEXT]: 'Hi', 'llm.finish_reason': 'stop' }, 'success'],
  text: [{ [TEXT]: 'Hi' }, 'success'],
  outputTokens: [{ 'llm.token_count.completion': '20' }, 'success'],
  noOutput: [{ 'llm.token_count.prompt': '20' }, 'success'],
  emptyAnswer: [{ [TEXT]: '', 'llm.finish_reason': 'stop' }, 'failure'],
  emptyText: [{ [TEXT]: '' }, 'failure'],
  serverError: [{ 'error.type': '500' }, 'failure'],
  unknownError: [{ 'error.type': 'ModelProviderError' }, 'failure'],
  timeout: [{ 'error.type': 'TimeoutError' }, 'failure'],
  wrappedTimeout: [{ 'error.type': 'ModelProviderError', 'error.message': 'Request timed out.' }, 'failure'],
  namelessError: [{ 'error.type': '500', ...NO_MODEL }, undefined],
  invalid: [{ 'error.type': 'BadRequestError' }, undefined],
  rateLimit: [{ 'error.type': 'RateLimitError' }, undefined],
  cancelled: [{}, undefined],
  queued: [{ 'llm.finish_reason': 'queued' }, undefined],
  cached: [{ 'litellm.cache_hit': 'true' }, undefined],
  comparison: [{ 'litellm.call_id': OWN_TAG }, undefined],
  healthCheck: [{ 'metadata.user_api_key_alias': 'litellm-internal-health-check' }, undefined],
  judge: [{ 'metadata.user_api_key_auth_metadata': "{'secagg_judge': True}" }, undefined],
  namelessText: [{ [TEXT]: 'Hi', ...NO_MODEL }, undefined],
} satisfies Record<string, [Values, string | undefined]>;
export type Kind = keyof typeof KINDS;
export const ALL = Object.keys(KINDS) as Kind[];
const countAlone = (kind: Kind): string | undefined => KINDS[kind][1];
const COUNTED = ALL.filter(countAlone);
export const UNCOUNTED = ALL.filter((kind) => !countAlone(kind));

/** For each skipped child that can override its parent, the parents that are more informative. */
const BETTER_PARENTS: Partial<Record<Kind, Kind[]>> = {
  invalid: ['answer', 'text', 'outputTokens', 'timeout', 'wrappedTimeout'],
  rateLimit: ['answer', 'text', 'outputTokens', 'timeout', 'wrappedTimeout'],
  cancelled: ['answer', 'timeout', 'wrappedTimeout', 'emptyAnswer', 'serverError'],
  queued: ['answer', 'timeout', 'wrappedTimeout', 'emptyAnswer', 'serverError'],
};

/** Returns the more informative of two nested spans. A skipped parent has a reason of its own. */
function chooseSpan(inner: Kind, outer: Kind): Kind {
  if (countAlone(inner)) return inner;
  return countAlone(outer) && BETTER_PARENTS[inner]?.includes(outer) === false ? inner : outer;
}

export interface SpanOptions {
  /** The model's name, which also determines the trace. */
  readonly call?: string;
  readonly endMs?: number;
  readonly values?: Values;
}

/** @param path the ids of the span's ancestors and its own, one digit each */
export function createSpan(path: string, kind: Kind, { call = 'm', endMs = 0, values }: SpanOptions = {}): object {
  const common = { 'otel.scope.name': `level${path.length}`, 'openinference.span.kind': 'LLM', 'llm.model_name': call };
  const attributes = { ...common, ...KINDS[kind][0], ...values };
  return {
    traceId: `trace of ${call}`,
    spanId: path.padStart(16, '0'),
    parentSpanId: path.slice(0, -1).padStart(16, '0'),
    startTimeUnixNano: (NOW_MS - 20_000) * 1e6,
    endTimeUnixNano: (NOW_MS - 10_000 + endMs) * 1e6,
    attributes: Object.entries(attributes).map(([key, stringValue]) => ({ key, value: { stringValue } })),
  };
}
export const parent = (kind: Kind, options?: SpanOptions): object => createSpan('1', kind, options);
export const child = (kind: Kind, options?: SpanOptions): object => createSpan('11', kind, options);

/** The other kinds have the same effect on a parent as `cached`. */
const PAIRED: Kind[] = [...COUNTED, 'namelessError', 'invalid', 'rateLimit', 'cancelled', 'queued', 'cached'];
export const PAIRS = PAIRED.flatMap((inner) =>
  PAIRED.map((outer) => ({
    call: `${inner}-in-${outer}`,
    inner,
    outer,
    outcome: countAlone(chooseSpan(inner, outer)),
  })),
);
export const listExpected = (calls: readonly { call: string; outcome: string | undefined }[]): OutcomesByModel =>
  Object.fromEntries(calls.flatMap(({ call, outcome }) => (outcome ? [[call, [outcome]]] : [])));

export const DELIVERIES: [string, (children: object[], parents: object[]) => object[][]][] = [
  ['first in one batch', (children, parents) => [[...children, ...parents]]],
  ['last in one batch', (children, parents) => [[...parents, ...children]]],
  ['in an earlier batch', (children, parents) => [children, parents]],
  ['in a later batch', (children, parents) => [parents, children]],
];

export const permute = <T>(items: readonly T[]): T[][] =>
  items.length === 0
    ? [[]]
    : items.flatMap((item, i) => permute(items.filter((_, j) => j !== i)).map((rest) => [item, ...rest]));

/** Creates a chain of spans. The kinds start with the innermost span. */
export const createChain = (
  kinds: readonly Kind[],
  getOptions: (level: number) => SpanOptions = () => ({}),
): object[] => kinds.map((kind, level) => createSpan('1'.repeat(kinds.length - level), kind, getOptions(level)));

/** Every order of three spans, with every division into batches. */
export const ARRIVALS = permute([0, 1, 2]).flatMap(([a, b, c]) => [
  [[a, b, c]],
  [[a], [b, c]],
  [[a, b], [c]],
  [[a], [b], [c]],
]);
export const ARRIVAL_CALLS = ARRIVALS.map((batches) => `arrival-${batches.map((batch) => batch.join('')).join('-')}`);

export const inEveryArrival = (...outcomes: string[]): OutcomesByModel =>
  Object.fromEntries(ARRIVAL_CALLS.map((call) => [call, outcomes]));

export interface Trace {
  readonly spans: readonly { readonly path: string; readonly kind: Kind; readonly endMs: number }[];
  /** Lists the acceptable rows, given the batch in which each span first arrives. */
  listAcceptable(firstBatches: readonly number[]): string[][];
}

/** Generates single calls with two or three tracers. */
export function generateChains(): fc.Arbitrary<Trace> {
  const toRows = (kind: Kind): string[] => [countAlone(kind) ?? []].flat();
  const span = fc.record({ kind: fc.constantFrom(...ALL), endMs: fc.nat(999) });
  return fc.array(span, { minLength: 2, maxLength: 3 }).map((spans): Trace => ({
    spans: spans.map((values, level) => ({ ...values, path: '1'.repeat(spans.length - level) })),
    listAcceptable([first, second, third]) {
      const kinds = spans.map(({ kind }) => kind);
      const [inner, middle] = kinds;
      // The docs allow the outcome of any span if a middle span that counts alone is replaced out of order.
      const isMiddleReplaced = kinds.length === 3 && countAlone(middle) && chooseSpan(inner, middle) === inner;
      if (!isMiddleReplaced || (first <= second && second <= third)) return [toRows(kinds.reduce(chooseSpan))];
      return (countAlone(inner) ? kinds.filter(countAlone) : kinds).map(toRows);
    },
  }));
}

/** Generates a parent with two requests, each inside up to two skipped spans. */
export function generateTrees(): fc.Arbitrary<Trace> {
  const createBranch = (kinds: readonly Kind[]) =>
    fc.record({
      skipped: fc.array(fc.constantFrom(...UNCOUNTED), { maxLength: 2 }),
      leaf: fc.constantFrom(...kinds),
      endMs: fc.integer({ min: -999, max: 999 }),
    });
  return fc
    .tuple(fc.constantFrom(...COUNTED), createBranch(COUNTED), createBranch(ALL))
    .map(([root, ...branches]): Trace => ({
      spans: [
        { path: '1', kind: root, endMs: 0 },
        ...branches.flatMap(({ skipped, leaf, endMs }, i) =>
          [...skipped, leaf].map((kind, depth) => ({ path: `1${String(i + 1).repeat(depth + 1)}`, kind, endMs })),
        ),
      ],
      listAcceptable: () => [branches.flatMap(({ leaf }) => countAlone(leaf) ?? []).sort()],
    }));
}
