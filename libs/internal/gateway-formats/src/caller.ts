/** Identifies the caller of a LiteLLM report (docs/features/routing.md, "Callers"). */
import { asList, asObject, asText, type JsonObject } from './fields';
import { readAttributes } from './otlp/format';

/** A ranking request accepts callers up to this length. */
const MAX_ID_LENGTH = 4096;
const LOGIN_ATTRIBUTE_PREFIX = 'metadata.user_api_key_';

/** The fields of LiteLLM's metadata that identify a login, in order of precedence, and the prefix of each id. */
const LOGIN_FIELDS = [
  ['user_api_key_hash', ''],
  ['user_api_key_user_id', 'user:'],
  ['user_api_key_team_id', 'team:'],
] as const;

/** Returns the caller's key hash, or its user or team if the login has no key, as with a JWT. */
function readCaller(getField: (name: string) => unknown): string | undefined {
  for (const [name, prefix] of LOGIN_FIELDS) {
    const id = getField(name);
    // LiteLLM writes a missing value as `None` in span attributes.
    if (typeof id === 'string' && id !== '' && id !== 'None' && prefix.length + id.length <= MAX_ID_LENGTH)
      return prefix + id;
  }
  return undefined;
}

export const readPayloadCaller = (payload: JsonObject): string | undefined =>
  readCaller((name) => asObject(payload.metadata)?.[name]);

export function readSpanCaller(span: JsonObject): string | undefined {
  const login = readAttributes(
    asList(span.attributes).filter((attribute) => asText(asObject(attribute)?.key)?.startsWith(LOGIN_ATTRIBUTE_PREFIX)),
  );
  return readCaller((name) => login.get(`metadata.${name}`));
}
