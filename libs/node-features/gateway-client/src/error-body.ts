/** Finds the error in a response's body, whose shape differs between providers. */
import { toFields } from '@secagg/comparison/logged-call';

/** The statuses with which a model's server rejects a request as invalid, and a proxy rarely does. */
const INVALID_STATUSES = [400, 422];

/** Gemini puts the whole body in a list, and other providers list several errors. */
export const unwrapList = (value: unknown): unknown => (Array.isArray(value) ? value[0] : value);

/** Returns the provider's error, or undefined if the body could be a proxy's own error page. */
export function findError(status: number, body: unknown): unknown {
  const fields = toFields(unwrapList(body));
  const error = unwrapList(fields.error) ?? (fields.object === 'error' ? fields : undefined);
  if (error !== undefined || !INVALID_STATUSES.includes(status)) return error;
  return unwrapList(fields.errors ?? fields.detail) ?? (typeof fields.message === 'string' ? fields : undefined);
}
