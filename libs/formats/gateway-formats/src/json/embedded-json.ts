/** Parses the JSON that a report contains inside a string. */
import { SecaggError } from '@secagg/schema';
import { MAX_JSON_DEPTH } from '@secagg/schema/internal/json-structure';
import { measureContainer, parseDeferred } from './deferred-json';
import { tooDeep } from './json-row-scanner';
import { type ValueBudget } from './value-limit';

/** Building a text in one step is faster, but its unread values then use the budget that other strings share. */
const MAX_VALUES_IN_ONE_STEP = 10_000;

/**
 * @param what names the string in the error about nesting
 * @returns undefined if the text is not valid JSON
 * @throws SecaggError `too_large` if the text is nested too deeply, or exceeds the budget now or when it is read
 */
export function parseEmbeddedJson(text: string, what: string, budget: ValueBudget): unknown {
  const { values, depth } = measureContainer(text.trimStart(), 0);
  if (depth > MAX_JSON_DEPTH) throw tooDeep(what);
  try {
    if (values > MAX_VALUES_IN_ONE_STEP) return parseDeferred(text, budget);
    budget.spend(1 + values);
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SecaggError) throw error;
    return undefined;
  }
}
