/** Reads the details that health, affinity and spending need from LiteLLM payloads and spans. */
import { readPayloadCaller, readSpanCaller } from '@secagg/gateway-formats/caller';
import { classifyError, type ReportedError } from '@secagg/gateway-formats/error-kinds';
import {
  asList,
  asNumber,
  asObject,
  asText,
  type JsonObject,
  toRequesterId,
  toRequestId,
} from '@secagg/gateway-formats/fields';
import { readError, readName } from '@secagg/gateway-formats/litellm';
import { epochSeconds } from '@secagg/gateway-formats/timestamps';
import { type Names } from '@secagg/gateway-formats/names';
import { describeFailedSpan, type GenAiSettings } from '@secagg/gateway-formats/otlp/gen-ai';
import { readHookIds, toId } from '@secagg/gateway-formats/reported-ranking';
import { type Row, type SkipReason } from '@secagg/gateway-formats/rows';
import { type RawReport } from '@secagg/node-feature/worker';
import { type AnsweredTurn, type CallOutcome } from '@secagg/routing';
import { type BilledCall } from '@secagg/routing/internal/cost/bills';
import { MAX_ID_LENGTH, MAX_RESPONSE_IDS } from '@secagg/routing/internal/schemas';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import { readFirstContentMs, readSilence } from './silence';

/** These failures are not observations, but they can show that the model is unusable for some or all callers. */
const LOCAL_FAILURES: ReadonlySet<SkipReason> = new Set(['caller_failure', 'rate_limit', 'client_gone']);
const MAX_COST_USD = 1e6;
/** The hook reports the cost of its judge under this call type. */
const JUDGE_CALL_TYPE = 'secagg_judge';
/** No provider bills for these calls. */
const FREE_CALLS: ReadonlySet<SkipReason> = new Set(['cache_hit', 'caller_failure', 'never_sent', 'rate_limit']);

export interface CallDetails extends Pick<CallOutcome, 'endedAtMs' | 'failure' | 'requestId' | 'firstContentMs'> {
  readonly answer?: AnsweredTurn | undefined;
  /** The failure of a skipped row, which counts for model health at this node, but never for the fleet. */
  readonly localFailure?: CallOutcome;
  /** A skipped call that counts only for spending, such as a call to the judge or an answer from the cache. */
  readonly billedCall?: BilledCall;
}

export function readCallDetails({ source, value, row, settings }: RawReport): CallDetails | undefined {
  const report = asObject(value) ?? {};
  if (source === 'traces') return readSpan(row, report, settings);
  if (source !== 'litellm') return undefined;
  const details = readPayload(row, report, settings.names);
  const billedCall = row.kind === 'skip' && readSkippedBill(row.reason, report);
  return billedCall ? { ...details, billedCall } : details;
}

function readSkippedBill(reason: SkipReason, payload: JsonObject): BilledCall | undefined {
  const { id, fallbackOf } = readHookIds(payload.secagg);
  const model = toId(payload.model);
  if (payload.call_type === JUDGE_CALL_TYPE) {
    const costUsd = asNumber(payload.response_cost) ?? NaN;
    return costUsd >= 0 && costUsd <= MAX_COST_USD ? { kind: 'judge', rankingId: toId(id), model, costUsd } : undefined;
  }
  const isFree = FREE_CALLS.has(reason) && asText(id) !== undefined;
  return isFree ? { kind: 'answer', rankingId: toId(fallbackOf ?? id), model, isFree } : undefined;
}

function readPayload(row: Row, payload: JsonObject, names: Names): CallDetails | undefined {
  const isCooldown = asObject(payload.secagg)?.outcome === 'cooldown';
  if (row.kind === 'score' || (row.kind === 'skip' && !isCooldown && !LOCAL_FAILURES.has(row.reason))) return undefined;

  const model = asText(payload.model_group) ?? asText(payload.model);
  const caller = readPayloadCaller(payload);
  const start = epochSeconds(payload.startTime);
  const end = epochSeconds(payload.endTime);
  if (model === undefined || start === undefined || end === undefined) return undefined;
  const endedAtMs = end * 1000;
  const requestId = toRequestId(asObject(payload.secagg)?.request_id) ?? toRequestId(payload.litellm_call_id);
  if (row.kind === 'observation' && row.observation.success) {
    const answer = readAnswer(payload, { model, caller, endedAtMs });
    const firstContentMs = readFirstContentMs(payload, { start, end });
    return { endedAtMs, answer, requestId, firstContentMs };
  }

  const failure = isCooldown ? 'rate_limit' : findCause(readError(payload));
  if (row.kind === 'observation') return { endedAtMs, failure };
  const callId = toRequestId(payload.id) ?? toRequestId(payload.litellm_call_id) ?? '';
  const isSilent = row.reason === 'client_gone';
  // A waiting call is reported repeatedly with later ends, and must count once.
  const id = `litellm:${callId}:${model}:${start}:${isSilent ? '' : end}`;
  // The key takes precedence, because a client can choose any `end_user`.
  const requester = caller ?? toRequesterId(payload.end_user);
  const outcome = { model, caller: requester, failure, latencyMs: (end - start) * 1000, endedAtMs, id };
  if (!isSilent) return toLocalFailure({ ...outcome, requestId }, names);
  const silence = readSilence(payload, { start, end });
  const { task } = readName(payload, names);
  return silence ? toLocalFailure({ ...outcome, task, failure: 'error', silence }, names) : undefined;
}

function readSpan(row: Row, span: JsonObject, settings: GenAiSettings): CallDetails | undefined {
  if (row.kind === 'score' || (row.kind === 'skip' && !LOCAL_FAILURES.has(row.reason))) return undefined;
  const [startedAtMs, endedAtMs] = [span.startTimeUnixNano, span.endTimeUnixNano].map(
    (nanoseconds) => (asNumber(nanoseconds) ?? NaN) / 1e6,
  );
  if (row.kind === 'observation' && row.observation.success) return { endedAtMs };

  const { model, requester, error, hasResponded } = describeFailedSpan(span, settings);
  const failure = findCause(error);
  if (row.kind === 'observation') return { endedAtMs, failure };
  // The duration of a stream that had started is not a wait for a silent model.
  if (model === undefined || (row.reason === 'client_gone' && hasResponded)) return undefined;
  const id = `span:${toRequestId(formatSpanId(span.spanId))}:${model}:${startedAtMs}`;
  const caller = readSpanCaller(span) ?? requester;
  const outcome = { model, caller, failure, latencyMs: endedAtMs - startedAtMs, endedAtMs, id };
  const silent = row.reason === 'client_gone' && {
    failure: 'error' as const,
    silence: { waitedMs: outcome.latencyMs },
  };
  return toLocalFailure({ ...outcome, ...silent }, settings.names);
}

function toLocalFailure(outcome: CallOutcome, names: Names): CallDetails | undefined {
  // Only the model's name is needed. Passing a task avoids the cost of task detection.
  const model = modelSchema.safeParse(names.of(outcome.model, 'general').model).data;
  const isUsable = model !== undefined && outcome.failure !== undefined && (outcome.latencyMs ?? 0) >= 0;
  return isUsable ? { localFailure: { ...outcome, model } } : undefined;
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
