/** Converts the fields of third-party reports to ids and rows. */
import { createHash } from 'node:crypto';
import { parseObservation, type RewardObservation } from '@secagg/schema';
import { isSignalKey, joinKey } from '@secagg/schema/internal/signal/key';
import { asText } from './json-values';
import { type Names } from './names';
import { type CallTimes, type ReportedRow, type OptionalValue } from './rows';

export { asList, asNumber, asObject, asText, isTrue, type JsonObject } from './json-values';

export const toRequesterId = (value: unknown): string | undefined => hashIfTooLong(value, 256);

export const toRequestId = (value: unknown): string | undefined => hashIfTooLong(value, 1024);

/** Replaces an id that exceeds `maxLength` with its hash. */
function hashIfTooLong(value: unknown, maxLength: number): string | undefined {
  const id = typeof value === 'number' ? String(value) : asText(value);
  return id === undefined || id.length <= maxLength ? id : createHash('sha256').update(id).digest('hex');
}

const LIMITS = Object.entries({ cost_usd: 1e6, tokens: 1e9, quality: 1 } satisfies Record<OptionalValue, number>) as [
  OptionalValue,
  number,
][];

interface ReportedCall {
  readonly name: ReturnType<Names['of']>;
  readonly success: boolean;
  readonly times: CallTimes;
  /** True if the times do not cover the call, which then has no latency. */
  readonly hasUnknownLatency?: boolean;
  readonly requester: string | undefined;
  /** A value is undefined if it was not reported, and NaN if it is not a number. Costs are capped at the limit. */
  readonly given: { readonly [Name in OptionalValue]?: number | undefined };
}

type CallFields = Required<Pick<ReportedRow, 'observation' | 'endedAtMs' | 'dropped' | 'taskOrigin'>>;

/**
 * Converts a call to the fields that every source's row has, dropping any impossible optional value.
 * @throws SecaggError `invalid` if the call does not form a valid observation
 */
export function readCall({ name, success, times, hasUnknownLatency, requester, given }: ReportedCall): CallFields {
  const { model, task, origin } = name;
  const { values, dropped } = usableValues(given);
  const latency_s = Math.round((times.end - times.start) * 1e6) / 1e6;
  const endedAtMs = Math.round(1000 * times.end);
  const latency = hasUnknownLatency ? undefined : { latency_s };
  const reported = { model, task, success, ...latency, ...values, ...(requester === undefined ? {} : { requester }) };
  // Only the names and latency can still be invalid. Full validation is much slower, so run it only to get the error.
  const isGood = model !== null && latency_s <= 1e6 && !task.includes(':') && isSignalKey(joinKey(model, task));
  const observation = isGood ? (reported as RewardObservation) : parseObservation(reported);
  return { observation, endedAtMs, dropped, taskOrigin: origin };
}

function usableValues(given: ReportedCall['given']) {
  const values: { -readonly [Name in OptionalValue]?: number } = {};
  const dropped: OptionalValue[] = [];
  for (const [name, max] of LIMITS) {
    const value = given[name];
    if (value === undefined) continue;
    const usable = name === 'cost_usd' ? Math.min(value, max) : value;
    if (usable >= 0 && usable <= max && (name !== 'tokens' || Number.isInteger(usable))) values[name] = usable + 0;
    else dropped.push(name);
  }
  return { values, dropped };
}
