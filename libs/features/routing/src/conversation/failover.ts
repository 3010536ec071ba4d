/** Decides when a conversation that had to use a fallback returns to its own model. */
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Row } from '../decide/row';

/** Providers cache a prompt for about this long, and only if it is about this large. */
export const CACHE_TTL_MS = 5 * MINUTE_MS;
const MIN_CACHED_TOKENS = 2048;
/** The number of turns between attempts to return doubles up to this limit. */
const MAX_TURNS_BETWEEN_RETURNS = 15;

/** A conversation's stay on a fallback. It lasts until the original model answers again. */
export interface Failover {
  /** The model that the conversation had to leave. */
  readonly home: string;
  readonly fallback: string;
  /** Approximately when the conversation last used `home` successfully. */
  readonly leftAtMs: number;
  /** The number of turns to stay after the latest failed return, and the number of them that remain. */
  readonly pause: number;
  turnsToStay: number;
}

/** Describes a move from one model to another. A move back to `home` retains the failover, because it may fail. */
export function extendFailover(failover: Failover | undefined, from: string, to: string, atMs: number): Failover {
  if (!failover) return { home: from, fallback: to, leftAtMs: atMs, pause: 0, turnsToStay: 0 };
  if (to === failover.home) return failover;
  if (from !== failover.home) return { ...failover, fallback: to };
  const pause = Math.min(2 * failover.pause + 1, MAX_TURNS_BETWEEN_RETURNS);
  return { ...failover, fallback: to, pause, turnsToStay: pause };
}

/** An opportunity to return, for a conversation that no stored response or reasoning ties to its fallback. */
export interface Failback {
  readonly home: string;
  /** True if only the fallback is likely to have the prompt in its cache. */
  readonly losesCache: boolean;
}

export function findFailback(failover: Failover, usedAtMs: number, nowMs: number): Failback | undefined {
  const isIdle = nowMs - usedAtMs >= CACHE_TTL_MS;
  if (failover.turnsToStay > 0 && !isIdle) return undefined;
  return { home: failover.home, losesCache: !isIdle && nowMs - failover.leftAtMs >= CACHE_TTL_MS };
}

/** Returns `home` unless the fallback's prompt cache is worth staying for. */
export function chooseHome(
  { losesCache }: Failback,
  home: Row | undefined,
  fallback: Row | undefined,
  inputTokens = 0,
): Row | undefined {
  if (!home || !fallback || fallback.breaker || !losesCache || inputTokens < MIN_CACHED_TOKENS) return home;
  // A lost cache costs one full prompt, which a cheaper model repays in later turns.
  const homeUsd = home.entry.expected_conversation_cost_usd ?? Infinity;
  const fallbackUsd = fallback.entry.expected_conversation_cost_usd ?? 0;
  return homeUsd < fallbackUsd ? home : undefined;
}
