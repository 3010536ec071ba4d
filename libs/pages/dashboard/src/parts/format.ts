/** Shared formatting of numbers and times, so that all pages display them consistently. */
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { formatPlainMean, formatRange, LIMITED_SUFFIX } from '@secagg/schema/internal/layout/displayed-values';
import { getTimeZone } from './time-zone';

export const formatCount = (value: number): string => Math.round(value).toLocaleString('en');

/** Formats a number to three significant digits, using an exponent only for very small values. */
export const formatNumber = (value: number): string =>
  value !== 0 && Math.abs(value) < 1e-3
    ? value.toExponential(1)
    : value.toLocaleString('en', { maximumSignificantDigits: 3 });

export const formatRounds = (count: number): string => (count === 1 ? '1 round' : `${count} rounds combined`);

export const formatPercent = (share: number): string => `${Math.round(100 * share)}%`;

/** Formats an amount in cents, or to two significant digits if it is less than ten cents. */
export const formatUsd = (usd: number): string =>
  usd.toLocaleString('en', {
    style: 'currency',
    currency: 'USD',
    ...(usd > 0 && usd < 0.1 ? { maximumSignificantDigits: 2 } : {}),
  });

export interface Estimate {
  readonly value: number;
  /** One standard error. */
  readonly error: number;
  /** Present for a mean of which only this lower bound is known. */
  readonly atLeast?: number;
  /** Present for a cost of which only these two ends are known. */
  readonly range?: { readonly low: number; readonly high: number };
  /** Whether the cap lowers a mean latency. */
  readonly isLimited?: boolean;
  /** The mean without that cap, if it is known. */
  readonly plainMean?: number;
}

/** If two standard errors exceed this limit, the interval is wider than a rate's whole range of 0 to 1. */
export const RATE_LIMIT = 0.5;

/**
 * Returns whether an estimate is precise enough to display.
 * @param limit The largest acceptable value of two standard errors.
 */
export const isKnown = ({ error }: Estimate, limit: number): boolean => 2 * error <= limit;

/**
 * Formats a non-negative estimate as value ± two standard errors, rounded to the precision of the error.
 * @param max The largest possible value, such as 1 for a rate. An interval that reaches 0 or `max` is then cut there,
 * and follows the value as a range.
 */
export function formatEstimate(estimate: Estimate, limit: number, max = Infinity): string {
  const { value, atLeast, range, isLimited, plainMean } = estimate;
  if (range) return formatRange({ value, ...range, is_range: true });
  const suffix =
    (isLimited ? LIMITED_SUFFIX : '') + (plainMean === undefined ? '' : ` (${formatPlainMean(plainMean)})`);
  if (atLeast !== undefined) return formatRange({ value, low: atLeast, high: Infinity }) + suffix;
  return isKnown(estimate, limit) ? formatMargin(estimate, max) + suffix : 'not known yet';
}

function formatMargin({ value, error }: Estimate, max: number): string {
  const spread = 2 * error;
  const decimals = error > 0 ? Math.min(12, Math.max(0, -Math.floor(Math.log10(error)))) : 3;
  const text = (part: number): string =>
    part.toLocaleString('en', { minimumFractionDigits: error > 0 ? decimals : 0, maximumFractionDigits: decimals });
  if (error === 0) return text(value);
  const shown = Math.min(max, Math.max(0, value));
  // Compare the rounded values, to avoid displaying "4 ± 4".
  const excludesZero = Number(value.toFixed(decimals)) > Number(spread.toFixed(decimals));
  if (excludesZero && value + spread <= max) return `${text(value)} ± ${text(spread)}`;
  if (max === Infinity) return `under ${text(shown + spread)}`;
  return `${text(shown)} (${text(Math.max(0, shown - spread))}–${text(Math.min(max, shown + spread))})`;
}

/** Formats a countdown, such as `0:07`, `12:30` or `1:02:03`. */
export function formatCountdown(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / 1000));
  const parts = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60];
  const shown = parts[0] > 0 ? parts : parts.slice(1);
  return shown.map((part, i) => (i === 0 ? String(part) : String(part).padStart(2, '0'))).join(':');
}

/** Formats a time relative to now, such as `3 minutes ago` or `in 5 days`. */
export function formatRelativeTime(at: string, nowMs: number): string {
  const ms = Date.parse(at) - nowMs;
  if (Math.abs(ms) < 2000) return 'now';
  const distance = formatDuration(Math.abs(ms), 'elapsed');
  return ms < 0 ? `${distance} ago` : `in ${distance}`;
}

const dateFormat = { day: 'numeric', month: 'short', year: 'numeric' } as const;
const shortDateFormat = { day: 'numeric', month: 'short' } as const;
const timeFormat = { hour: '2-digit', minute: '2-digit', second: '2-digit' } as const;
/** Formats a timestamp as a date in the chosen zone. A plain date, such as 2031-01-15, is not converted. */
export const formatDate = (at: string | number, length?: 'short'): string => {
  const timeZone = typeof at === 'string' && at.length === 10 ? 'UTC' : getTimeZone();
  const format = length === 'short' ? shortDateFormat : dateFormat;
  return new Date(at).toLocaleDateString('en-GB', { ...format, timeZone }).replaceAll(' ', '\u00a0');
};
export const formatTime = (at: string | number): string =>
  new Date(at).toLocaleTimeString('en-GB', { ...timeFormat, timeZone: getTimeZone() });
export const formatHour = (at: string | number): string => formatTime(at).slice(0, 5);

/** Formats a time as the services do, but in the chosen zone: `2031-01-15 19:00 CET`. */
export function formatMinute(ms: number, timeZone: string | undefined = getTimeZone()): string {
  const options = {
    year: 'numeric',
    month: '2-digit',
    day: '2-digit',
    ...timeFormat,
    timeZoneName: 'short',
    timeZone,
  } as const;
  const parts = new Intl.DateTimeFormat('en-GB', options).formatToParts(ms);
  const { year, month, day, hour, minute, timeZoneName } = Object.fromEntries(
    parts.map(({ type, value }) => [type, value]),
  );
  return `${year}-${month}-${day} ${hour}:${minute} ${timeZoneName}`;
}

export const truncateId = (id: string): string => (id.length > 16 ? `${id.slice(0, 10)}…` : id);

/** Capitalises a message from the service and adds a full stop if needed. */
export const toSentence = (text: string): string =>
  `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? '' : '.'}`;
