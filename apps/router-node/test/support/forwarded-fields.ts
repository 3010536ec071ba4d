/** Finds the fields of LiteLLM's log that the node reads, and lists those that the hook deliberately omits. */
import { asObject } from '@secagg/gateway-formats/fields';

/** The fields that the hook's rows omit, by reason. */
export const DROPPED_FIELDS: Readonly<Record<string, readonly string[]>> = {
  "The hook times a stream's first content itself.": ['completionStartTime'],
  "The hook states the deployment's model and `base_model` from the configuration.": [
    'hidden_params',
    'hidden_params.litellm_model_name',
    'model_map_information.model_map_key',
  ],
  'The hook checks the price list itself, and states `is_free`.': [
    'model_map_information.model_map_value.key',
    'model_map_information.model_map_value.litellm_provider',
    'model_map_information.model_map_value.mode',
  ],
  "The hook recognises health checks and its judge itself, and a key's metadata can contain secrets.": [
    'metadata.user_api_key_alias',
    'metadata.user_api_key_auth_metadata',
    'metadata.user_api_key_auth_metadata.secagg_judge',
  ],
  'The hook states `is_client_retry` instead.': [
    'metadata.requester_custom_headers',
    'metadata.requester_metadata',
    'metadata.requester_metadata.headers',
    'metadata.requester_metadata.headers.x-stainless-retry-count',
  ],
  'The hook states `logs_interactions` instead.': ['request_model_access_groups'],
  "The node recognises LiteLLM's own log by this field.": ['status_fields'],
  "LiteLLM's log never has these fields. Only other senders or the hook itself set them.": [
    'error_information.provider_code',
    'found_task',
    'model_parameters.candidateCount',
    'model_parameters.candidate_count',
  ],
};

/** The hook summarises these parts instead of forwarding them. The table of outcomes tests the summaries. */
const SUMMARISED = ['messages', 'response', 'model_parameters.tools', 'secagg'];

/** Returns the sorted paths of the fields that `read` accesses in any row, including fields that the rows lack. */
export function listReadFields(rows: readonly object[], read: (row: object) => void): string[] {
  const paths = new Set<string>();
  function watch(object: object, prefix: string): object {
    const proxy = new Proxy(object, {
      has(target, name): boolean {
        paths.add(prefix + String(name));
        return name in target;
      },
      get(target, name): unknown {
        const value: unknown = Reflect.get(target, name);
        if (typeof name !== 'string' || name in Object.prototype) return value;
        const path = prefix + name;
        paths.add(path);
        const child = SUMMARISED.includes(path) ? undefined : asObject(value);
        return child ? watch(child, `${path}.`) : value;
      },
    });
    // The node would mistake a proxy itself for one of its lazily parsed values.
    return Object.create(proxy) as object;
  }
  for (const row of rows) read(watch(row, ''));
  return [...paths].sort();
}

export const hasField = (row: object, path: string): boolean =>
  path.split('.').reduce<unknown>((value, name) => asObject(value)?.[name], row) !== undefined;
