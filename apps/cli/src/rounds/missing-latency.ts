/** Explains a result whose routers sent signals without a declared latency. */
import { countsLatencies } from '@secagg/schema/internal/layout/fields';
import { type VerifiedResult } from './verified-results';

/** The number of latencies is noisy, so a result cannot distinguish none from a few. */
const NOTE =
  'no router supplied a latency, or too few did, so the signal lacks these pairs; a signal supplies its latency, ' +
  "quality and cost only if they are declared; if every request has them, within the fleet's bounds and in an " +
  'unweighted, unrounded mean, pass --signal-measures all to secagg join, or restart secagg fleet up --local with that option';

/** Returns a note if the results have requests, but no pair in them has enough latencies to be decoded. */
export function describeMissingLatency(results: readonly Pick<VerifiedResult, 'result' | 'layout'>[]): string[] {
  if (!results.every(({ layout }) => countsLatencies(layout.fields))) return [];
  const pairs = results.flatMap(({ result }) => Object.values(result.details));
  return pairs.length > 0 && pairs.every((details) => details.latency_withheld) ? [NOTE] : [];
}
