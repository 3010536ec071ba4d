/** The part of an announcement that names the earlier totals to add (docs/design/protocol.md, "Carried totals"). */
import * as z from 'zod';
import { carriesTotals } from '../layout/fields';
import { MAX_LAYOUT_KEYS, type RoundLayout } from '../layout/layout';
import { isWatchKey } from '../signal/watch-keys';
import { integer, roundNumber, sortedIds, timeMs } from './fields';

/** The most rounds that a router retains, and that an announcement names. */
export const MAX_CARRIED_ROUNDS = 256;

export const carriedSchema = z.strictObject({
  rounds: z
    .array(
      z.strictObject({
        round: roundNumber,
        /** The start of that round's period. */
        start_ms: timeMs,
        /** The routers that do not carry this round. Each raises the minimum of participants by one. */
        without: sortedIds(20_000).min(1).optional(),
      }),
    )
    .min(1)
    .max(MAX_CARRIED_ROUNDS),
  keys: z
    .array(
      z.strictObject({
        /** The index of the model–task pair in the layout. */
        key: integer(0, MAX_LAYOUT_KEYS - 1),
        /** The pair's requests are carried from this many of the last `rounds`. */
        requests: integer(0, MAX_CARRIED_ROUNDS),
        /** The same for its scores. */
        scores: integer(0, MAX_CARRIED_ROUNDS),
      }),
    )
    .min(1)
    .max(MAX_LAYOUT_KEYS),
});
export type Carried = z.infer<typeof carriedSchema>;

interface CarryingRound {
  readonly round: number;
  readonly start_ms?: number | undefined;
  readonly layout: Pick<RoundLayout, 'keys' | 'fields'>;
  readonly carried?: Carried | undefined;
}

const isIncreasing = (values: readonly number[]): boolean =>
  values.every((value, i) => i === 0 || values[i - 1] < value);

/** Describes why `carried` does not fit the rest of its announcement, or returns undefined. */
export function findCarriedProblem({ round, start_ms: startMs, layout, carried }: CarryingRound): string | undefined {
  if (!carried) return undefined;
  const { rounds, keys } = carried;
  if (startMs === undefined || !carriesTotals(layout.fields)) return 'requires start_ms and a field with carries';
  const areEarlier =
    isIncreasing([...rounds.map((entry) => entry.round), round]) &&
    isIncreasing([...rounds.map((entry) => entry.start_ms), startMs]);
  if (!areEarlier) return 'must list earlier rounds in increasing order';
  const isSigned = (k: number): boolean => k < layout.keys.length && !isWatchKey(layout.keys[k]);
  if (!isIncreasing(keys.map(({ key }) => key)) || !keys.every(({ key }) => isSigned(key)))
    return 'must list signed keys in increasing order';
  const maxScores = layout.fields.some(({ name }) => name === 'quality') ? rounds.length : 0;
  // A request would otherwise change the limit on the scores of a round that lacks its own score.
  const areValid = keys.every(({ requests, scores }) =>
    scores === 0 ? requests > 0 && requests <= rounds.length : requests <= scores && scores <= maxScores,
  );
  return areValid ? undefined : "must carry listed rounds, and a key's scores from none or from all with its requests";
}
