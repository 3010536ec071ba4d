import type * as z from 'zod';
import { missingFieldMessage } from '../input';
import { SecaggError } from '../problems';

const PLAIN = /^[A-Za-z_][A-Za-z0-9_]*$/;
const MAX_SEGMENT_LENGTH = 80;

/** Formats a path such as `a.b[3]["model:task"]`. Untrusted segments are quoted and truncated, so it is safe to log. */
const pathText = (path: readonly PropertyKey[]): string =>
  path
    .map((step) => {
      if (typeof step === 'number') return `[${step}]`;
      const name = String(step);
      return PLAIN.test(name) && name.length <= MAX_SEGMENT_LENGTH
        ? `.${name}`
        : `[${JSON.stringify(name.slice(0, MAX_SEGMENT_LENGTH))}]`;
    })
    .join('')
    .replace(/^\./, '');

/**
 * Parses a value with `schema`. Error messages never include the input's values.
 * @throws `invalid`, with the first invalid or unknown field in `details.path`.
 */
export function parseOrRefuse<S extends z.ZodType>(schema: S, value: unknown, what: string): z.output<S> {
  const result = schema.safeParse(value, missingFieldMessage);
  if (result.success) return result.data;
  const issue = result.error.issues[0];
  if (issue === undefined) throw new SecaggError('invalid', `${what}: validation failed`, { path: '' });
  const unknownField = issue.code === 'unrecognized_keys';
  const path = pathText(unknownField ? [...issue.path, ...issue.keys.slice(0, 1)] : issue.path);
  const reason = unknownField
    ? 'unknown field'
    : issue.code === 'invalid_key'
      ? (issue.issues[0]?.message ?? issue.message)
      : issue.message;
  throw new SecaggError('invalid', `${what}${path ? ` ${path}` : ''}: ${reason}`, { path });
}
