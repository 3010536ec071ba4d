/** Reads the model and the outcome of a report that was rejected, so that the status can show a distorted success rate. */
import { SecaggError } from '@secagg/schema';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import { type Aliases } from './aliases';
import { asObject, asText, type JsonObject } from './fields';
import { type CallResult } from './outcome-counts';
import { readAttributes } from './otlp/format';
import { hasError } from './otlp/span-ending';
import { isModelCall } from './otlp/span-operation';
import { catchRowProblem } from './row-problems';
import { readSpanLabel } from './served-model';

type Reader = (report: JsonObject) => { readonly model: unknown; readonly success: boolean | undefined } | undefined;

const SUCCESSES = new Map<unknown, boolean>([
  [true, true],
  [1, true],
  [false, false],
  [0, false],
]);
const STATUSES = new Map<unknown, boolean>([
  ['success', true],
  ['failure', false],
]);

const READERS: Readonly<Partial<Record<string, Reader>>> = {
  observations: ({ model, success }) => ({ model, success: SUCCESSES.get(success) }),
  litellm: ({ model_group: group, model, status }) => ({
    model: asText(group) ?? model,
    success: STATUSES.get(status),
  }),
  traces(span) {
    const attributes = readAttributes(span.attributes);
    if (!isModelCall(span, attributes)) return undefined;
    return { model: readSpanLabel(attributes), success: !hasError(span, attributes) };
  },
};

/** Returns undefined if the report is not a call, or does not show how the call ended. */
export function describeRejectedCall(source: string, value: unknown, aliases?: Aliases): CallResult | undefined {
  const report = asObject(value);
  const call = report && catchRowProblem(() => READERS[source]?.(report));
  if (call instanceof SecaggError || call?.success === undefined) return undefined;
  const name = asText(call.model);
  const model = name === undefined ? undefined : modelSchema.safeParse(aliases?.model(name) ?? name).data;
  return { model, success: call.success };
}
