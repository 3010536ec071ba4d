/** Identifies the caller of a LiteLLM report (docs/features/routing.md, "Callers"). */
import { asList, asObject, type JsonObject } from './fields';
import { NAMES } from './otlp/conventions';
import { findScalar, readAttributes } from './otlp/format';

/** A ranking request accepts callers up to this length. */
const MAX_ID_LENGTH = 4096;

/**
 * The fields of LiteLLM's metadata that identify a login, in order of precedence. Each has the prefix of its ids, and
 * its span attributes without and with `LITELLM_OTEL_V2`.
 */
const LOGIN_FIELDS = [
  { name: 'user_api_key_hash', prefix: '', attributes: NAMES.key },
  {
    name: 'user_api_key_user_id',
    prefix: 'user:',
    attributes: ['metadata.user_api_key_user_id', 'litellm.metadata.user_api_key_user_id'],
  },
  { name: 'user_api_key_team_id', prefix: 'team:', attributes: ['metadata.user_api_key_team_id', 'litellm.team.id'] },
] as const;
const LOGIN_ATTRIBUTES: ReadonlySet<unknown> = new Set(LOGIN_FIELDS.flatMap(({ attributes }) => attributes));

/** Returns the caller's key hash, or its user or team if the login has no key, as with a JWT. */
function readCaller(getValue: (field: (typeof LOGIN_FIELDS)[number]) => unknown): string | undefined {
  for (const field of LOGIN_FIELDS) {
    const id = getValue(field);
    // LiteLLM writes a missing value as `None` in span attributes.
    if (typeof id === 'string' && id !== '' && id !== 'None' && field.prefix.length + id.length <= MAX_ID_LENGTH)
      return field.prefix + id;
  }
  return undefined;
}

export const readPayloadCaller = (payload: JsonObject): string | undefined =>
  readCaller(({ name }) => asObject(payload.metadata)?.[name]);

export function readSpanCaller(span: JsonObject): string | undefined {
  const login = readAttributes(
    asList(span.attributes).filter((attribute) => LOGIN_ATTRIBUTES.has(asObject(attribute)?.key)),
  );
  return readCaller(({ attributes }) => findScalar(login, attributes));
}
