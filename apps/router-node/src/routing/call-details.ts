/** Annotates the rows of LiteLLM payloads and spans with the details that health and affinity need. */
import { type AnsweredTurn, type CallOutcome, MAX_ID_LENGTH, MAX_RESPONSE_IDS } from '@secagg/routing';
import { modelSchema } from '@secagg/schema';
import { classifyError, type ReportedError } from '../observations/error-kinds';
import {
  asList,
  asNumber,
  asObject,
  asText,
  toRequesterId,
  toRequestId,
  type JsonObject,
} from '../observations/fields';
import { epochSeconds, readError, readName } from '../observations/litellm';
import { type Names } from '../observations/names';
import { readSpanUsage } from '../observations/otlp/conventions';
import { readAttributes } from '../observations/otlp/format';
import { describeFailedSpan, type GenAiSettings } from '../observations/otlp/gen-ai';
import { type Row, type SkipReason } from '../observations/rows';
import { readPayloadUsage } from '../observations/token-usage';
import { readCaller } from './caller';
import { readFirstContentMs, readSilence } from './silence';

/** These failures are not observations, but they can show that the model is unusable for some or all callers. */
const LOCAL_FAILURES: ReadonlySet<SkipReason> = new Set(['caller_failure', 'rate_limit', 'client_gone']);
const LOGIN_ATTRIBUTE_PREFIX = 'metadata.user_api_key_';

/** Returns the row of a LiteLLM payload with its call details, or with a local failure if the row is skipped. */
export function annotatePayload(row: Row, value: unknown, names: Names): Row {
  const payload = asObject(value) ?? {};
  const isCooldown = asObject(payload.secagg)?.outcome === 'cooldown';
  if (row.kind === 'score' || (row.kind === 'skip' && !isCooldown && !LOCAL_FAILURES.has(row.reason))) return row;

  const model = asText(payload.model_group) ?? asText(payload.model);
  const caller = readCaller((name) => asObject(payload.metadata)?.[name]);
  const [start, end] = [epochSeconds(payload.startTime), epochSeconds(payload.endTime)];
  if (model === undefined || start === undefined || end === undefined) return row;
  const endedAtMs = end * 1000;
  const requestId = toRequestId(asObject(payload.secagg)?.request_id) ?? toRequestId(payload.litellm_call_id);
  const usage = readPayloadUsage(payload);
  if (row.kind === 'observation' && row.observation.success) {
    const answer = readAnswer(payload, { model, caller, endedAtMs });
    const firstContentMs = readFirstContentMs(payload, { start, end });
    return { ...row, call: { caller, endedAtMs, answer, usage, requestId, firstContentMs } };
  }

  const failure = isCooldown ? 'rate_limit' : findCause(readError(payload));
  if (row.kind === 'observation') return { ...row, call: { caller, endedAtMs, failure, usage } };
  const callId = toRequestId(payload.id) ?? toRequestId(payload.litellm_call_id) ?? '';
  const isSilent = row.reason === 'client_gone';
  // A waiting call is reported repeatedly with later ends, and must count once.
  const id = `litellm:${callId}:${model}:${start}:${isSilent ? '' : end}`;
  // The key takes precedence, because a client can choose any `end_user`.
  const requester = caller ?? toRequesterId(payload.end_user);
  const outcome = { model, caller: requester, failure, latencyMs: (end - start) * 1000, endedAtMs, id };
  if (!isSilent) return withLocalFailure(row, { ...outcome, requestId }, names);
  const silence = readSilence(payload, { start, end });
  const { task } = readName(payload, names);
  return silence ? withLocalFailure(row, { ...outcome, task, failure: 'error', silence }, names) : row;
}

/** Does the same as `annotatePayload` for a row of a span. */
export function annotateSpan(row: Row, value: unknown, settings: GenAiSettings): Row {
  if (row.kind === 'score' || (row.kind === 'skip' && !LOCAL_FAILURES.has(row.reason))) return row;
  const span = asObject(value) ?? {};
  const login = readAttributes(
    asList(span.attributes).filter((attribute) => asText(asObject(attribute)?.key)?.startsWith(LOGIN_ATTRIBUTE_PREFIX)),
  );
  const caller = readCaller((name) => login.get(`metadata.${name}`));
  const [startedAtMs, endedAtMs] = [span.startTimeUnixNano, span.endTimeUnixNano].map(
    (nanoseconds) => (asNumber(nanoseconds) ?? NaN) / 1e6,
  );
  const usage = readSpanUsage(readAttributes(asList(span.attributes)));
  if (row.kind === 'observation' && row.observation.success) return { ...row, call: { caller, endedAtMs, usage } };

  const { model, requester, error } = describeFailedSpan(span, settings);
  const failure = findCause(error);
  if (row.kind === 'observation') return { ...row, call: { caller, endedAtMs, failure, usage } };
  if (model === undefined) return row;
  const id = `span:${toRequestId(formatSpanId(span.spanId))}:${model}:${startedAtMs}`;
  const outcome = { model, caller: caller ?? requester, failure, latencyMs: endedAtMs - startedAtMs, endedAtMs, id };
  const silent = row.reason === 'client_gone' && {
    failure: 'error' as const,
    silence: { waitedMs: outcome.latencyMs },
  };
  return withLocalFailure(row, { ...outcome, ...silent }, settings.names);
}

function withLocalFailure(row: Row & { kind: 'skip' }, outcome: CallOutcome, names: Names): Row {
  // Only the model's name is needed. Passing a task avoids the cost of task detection.
  const model = modelSchema.safeParse(names.of(outcome.model, 'general').model).data;
  const isUsable = model !== undefined && outcome.failure !== undefined && outcome.latencyMs >= 0;
  return isUsable ? { ...row, localFailure: { ...outcome, model } } : row;
}

const findCause = (error: ReportedError | undefined) => error && classifyError(error, { countRateLimits: true }).cause;

function readAnswer(payload: JsonObject, call: AnsweredTurn): AnsweredTurn | undefined {
  const extension = asObject(payload.secagg);
  if (!extension || readId(call.model) === undefined) return undefined;
  const { session, opening } = asObject(extension.conversation) ?? {};
  const [responseIds, portableIds] = [extension.response_ids, extension.portable_ids].map((ids) =>
    asList(ids)
      .slice(-MAX_RESPONSE_IDS)
      .flatMap((id) => readId(id) ?? []),
  );
  return { ...call, session: readId(session), opening: readId(opening), responseIds, portableIds };
}

/** Accepts exactly the ids that `/v1/rank` accepts. */
const readId = (value: unknown): string | undefined =>
  typeof value === 'string' && value !== '' && value.length <= MAX_ID_LENGTH ? value : undefined;

const formatSpanId = (id: unknown): unknown => (id instanceof Uint8Array ? Buffer.from(id).toString('hex') : id);
