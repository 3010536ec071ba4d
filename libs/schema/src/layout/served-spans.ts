/** States the time that each served value covers. Auditors compare the bytes of `signal.json`, so it has no spans. */
import * as z from 'zod';
import { type DecodedSums, type KeyDetails, type ValueSpan } from './decode';
import { type PoolableRound } from './pool-rounds';
import { CARRIED_VALUES, type CarriedValue, isValueClosed, listCarriedRounds } from './spans';

const valueSpanSchema = z.object({
  from: z.iso.datetime().describe("The start of the first round's period."),
  to: z.iso.datetime().describe("The end of the last round's period."),
  rounds: z
    .int()
    .describe('The number of rounds whose data the value includes. Other rounds between `from` and `to` lack it.'),
  is_carried: z
    .literal(true)
    .optional()
    .describe('Present if the value includes data that stayed encrypted in its own round, and opened in a later one.'),
}) satisfies z.ZodType<ValueSpan>;

export const spansSchema = z
  .object({
    requests: valueSpanSchema.optional().describe('Applies to every value except the quality.'),
    scores: valueSpanSchema.optional().describe('Applies to the quality.'),
  })
  .describe('The time that the values cover. A span is absent if the period of one of its rounds is unknown.');

/** @param opened the rounds that decrypted the value */
function joinSpans(opened: readonly PoolableRound[], key: string, value: CarriedValue): ValueSpan | undefined {
  let [fromMs, toMs, carried] = [Infinity, -Infinity, 0];
  for (const round of opened) {
    if (!round.period) return undefined;
    const earlier = listCarriedRounds(round, key, value);
    fromMs = Math.min(fromMs, (earlier.at(0) ?? round.period).startMs);
    toMs = Math.max(toMs, round.period.endMs);
    carried += earlier.length;
  }
  if (opened.length === 0) return undefined;
  const [from, to] = [fromMs, toMs].map((ms) => new Date(ms).toISOString());
  return { from, to, rounds: opened.length + carried, ...(carried > 0 && { is_carried: true }) };
}

/** @param rounds the rounds from which the result was decoded */
export function addSpans<Result extends DecodedSums>(result: Result, rounds: readonly PoolableRound[]): Result {
  if (!rounds.some(({ period }) => period)) return result;
  const opened = new Map<string, Record<CarriedValue, PoolableRound[]>>(
    Object.keys(result.details).map((key) => [key, { requests: [], scores: [] }]),
  );
  for (const round of rounds)
    for (const [k, key] of round.layout.keys.entries())
      for (const value of CARRIED_VALUES)
        if (!isValueClosed(round.layout, round.source.sums, k, value)) opened.get(key)?.[value].push(round);

  const details = [...opened].map(([key, byValue]): [string, KeyDetails] => {
    const decoded = result.details[key];
    const requests = joinSpans(byValue.requests, key, 'requests');
    const scores = decoded.unclamped.quality_score === undefined ? undefined : joinSpans(byValue.scores, key, 'scores');
    const spans = { ...(requests && { requests }), ...(scores && { scores }) };
    return [key, (requests ?? scores) ? { ...decoded, spans } : decoded];
  });
  return { ...result, details: Object.fromEntries(details) };
}
