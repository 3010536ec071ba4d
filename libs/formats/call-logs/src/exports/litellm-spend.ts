/**
 * Declares LiteLLM's table `LiteLLM_SpendLogs`. Each row becomes the payload that LiteLLM's log has for the request's
 * first attempt, and the node's code judges that payload.
 */
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { toRequesterId } from '@secagg/gateway-formats/fields';
import { asObject, type JsonObject } from '@secagg/gateway-formats/json-values';
import { type Names } from '@secagg/gateway-formats/names';
import { normaliseName } from '@secagg/gateway-formats/normalise-name';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { mapLoggedPayload } from '@secagg/gateway-formats/sources';
import { readAnswerLength, readCount } from '@secagg/gateway-formats/token-usage';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { InvalidCellError } from '../cell-errors';
import { type CallExport, type RowFacts } from './declaration';
import { type ExportRow } from './export-row';

/** These columns have the names of the payload's fields. */
const SHARED_COLUMNS = [
  'call_type',
  'status',
  'cache_hit',
  'startTime',
  'endTime',
  'model',
  'model_id',
  'model_group',
  'custom_llm_provider',
  'total_tokens',
  'prompt_tokens',
  'completion_tokens',
  'end_user',
  'litellm_call_id',
];
const NUMBER_COLUMNS = ['spend', 'total_tokens', 'prompt_tokens', 'completion_tokens'];
const MAX_GROUPS = 10_000;
const ADVICE = "use LiteLLM's log instead, which has every attempt";
const LACKS_ATTEMPTS = `the spend logs lack attempted_retries or attempted_fallbacks in their metadata; ${ADVICE}`;
const HAS_FALLBACKS = `a fallback's row does not show whether the first model or the caller failed; ${ADVICE}`;
const HAS_UNNAMED_FAILURES = `the row of a retry or a failure does not show which model of its group failed; ${ADVICE}`;

/** The table has no prompts by default, so a task comes only from a tag or the metadata. */
const nameTask = (given: string | undefined): ReturnType<Names['task']> =>
  given === undefined ? { task: GENERAL_TASK, origin: 'default' } : { task: given, origin: 'given' };
const SETTINGS = {
  countRateLimits: true,
  names: {
    aliases: createAliases(NO_ALIASES),
    task: (_, given) => nameTask(given),
    of: (model, given) => ({ model, ...nameTask(given) }),
  } satisfies Names,
};

/** The payload has no response, because LiteLLM shortens the texts that it stores, which breaks the JSON in them. */
function toPayload(row: ExportRow, metadata: JsonObject, followsError: boolean): JsonObject {
  const payload: Record<string, unknown> = {
    id: row.get('request_id'),
    response_cost: row.get('spend'),
    // This field marks a price as LiteLLM's own, in which 0 can mean that it is unknown.
    response_cost_failure_debug_info: null,
    request_tags: row.getStructure('request_tags'),
    error_information: metadata.error_information,
    model_map_information: metadata.model_map_information,
    metadata: {
      spend_logs_metadata: metadata.spend_logs_metadata,
      usage_object: metadata.usage_object,
      user_api_key_alias: metadata.user_api_key_alias,
      user_api_key_hash: row.get('api_key'),
    },
  };
  for (const column of SHARED_COLUMNS) payload[column] = row.get(column);
  return followsError ? { ...payload, status: 'failure', cache_hit: false, error_information: undefined } : payload;
}

/**
 * Remembers which groups have several models. A retry's row names only the model of the last attempt, and some versions
 * name only the group for a failure.
 */
class Groups {
  private readonly groups = new Map<unknown, { readonly model: string; isMixed: boolean; hasUnnamed: boolean }>();

  /** Returns true if the group has several models, and a failure that may belong to any of them. */
  add(name: unknown, model: string, isUnnamed: boolean): boolean {
    const group = this.groups.get(name) ?? { model, isMixed: false, hasUnnamed: false };
    if (name !== undefined && this.groups.size < MAX_GROUPS) this.groups.set(name, group);
    group.isMixed ||= model !== group.model && normaliseName(model) !== normaliseName(group.model);
    group.hasUnnamed ||= isUnnamed;
    return group.isMixed && group.hasUnnamed;
  }
}

function listValues(
  { observation, servedModel, call }: ReportedRow,
  row: ExportRow,
  isRetry: boolean,
): RowFacts['values'] {
  const { model, task, success, latency_s: latency, requester, ranking_id: rankingId } = observation;
  // The tokens of a failure are estimates.
  const usage = success && {
    cost_usd: observation.cost_usd,
    tokens: observation.tokens,
    output_tokens: readAnswerLength(call) || undefined,
  };
  return {
    id: toRequesterId(row.get('request_id')),
    model: servedModel ?? model,
    task: row.get('task') ?? task,
    success,
    // A retry's times are not those of the first attempt, and older versions record no duration for a failure.
    latency_s: isRetry || latency === 0 ? undefined : latency,
    requester,
    ranking_id: rankingId,
    ...usage,
  };
}

function readFacts(row: ExportRow, groups: Groups): RowFacts {
  const metadata = asObject(row.getStructure('metadata')) ?? {};
  if (row.get('metadata') !== undefined && row.getStructure('metadata') === undefined)
    throw new InvalidCellError('metadata must be JSON');
  // The node would omit a value that a spreadsheet has reformatted, such as 0,004, and count the rest of the row.
  const reformatted = NUMBER_COLUMNS.find(
    (column) => /\d/.test(String(row.get(column))) && Number.isNaN(row.getNumber(column)),
  );
  if (reformatted)
    throw new InvalidCellError(`${reformatted} must be a plain number; export the table without a spreadsheet`);
  // LiteLLM adds such a row for a failed attempt that the provider has billed. The request also has its own row.
  if (metadata.billed_retry_attempt === true) return { skip: 'duplicate' };
  const { attempted_retries: retries, attempted_fallbacks: fallbacks } = metadata;
  const [isRetry, isFallback] = [readCount(retries) > 0, readCount(fallbacks) > 0];
  const reported = mapLoggedPayload(toPayload(row, metadata, isRetry || isFallback), SETTINGS);
  if (reported.kind === 'skip') return { skip: reported.reason };
  if (reported.isClientRetry) return { skip: 'later_attempt' };
  const values = listValues(reported, row, isRetry);
  if (reported.observation.ranking_id !== undefined) return { values };
  if (isFallback) return { skip: 'later_attempt', unknownSuccess: HAS_FALLBACKS };
  const isUnnamed = isRetry || (!reported.observation.success && reported.lacksRequestedModel === true);
  if (groups.add(row.get('model_group'), String(values?.model), isUnnamed))
    return { values, unknownSuccess: HAS_UNNAMED_FAILURES };
  const showsAttempts = typeof retries === 'number' && typeof fallbacks === 'number';
  return { values, unknownSuccess: showsAttempts ? undefined : LACKS_ATTEMPTS };
}

export const LITELLM_SPEND: CallExport = {
  title: "LiteLLM's spend logs",
  signatures: [
    ['request_id', 'startTime', 'spend'],
    ['request_id', 'startTime', 'model_group'],
  ],
  columns: { end: 'endTime' },
  derivedFields: [
    'id',
    'model',
    'task',
    'success',
    'latency_s',
    'cost_usd',
    'tokens',
    'output_tokens',
    'requester',
    'ranking_id',
  ],
  createReader: () => {
    const groups = new Groups();
    return (row) => readFacts(row, groups);
  },
};
