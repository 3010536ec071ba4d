/** The list of rounds that a router's poll reports as retained (docs/design/protocol.md, "Carried totals"). */
import { MAX_CARRIED_ROUNDS } from './carried';

export const CARRIED_HEADER = 'secagg-carried';

/** The first and the last of consecutive round numbers. */
export type RoundRange = readonly [first: number, last: number];

const RANGE = String.raw`\d{1,16}(-\d{1,16})?`;
export const ROUND_LIST = new RegExp(`^${RANGE}(,${RANGE}){0,${MAX_CARRIED_ROUNDS - 1}}$`);

/** Formats round numbers, such as `3-9,11`. */
export function formatRoundList(rounds: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const round of rounds.toSorted((a, b) => a - b)) {
    const latest = ranges.at(-1);
    if (latest?.[1] === round - 1) latest[1] = round;
    else ranges.push([round, round]);
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join();
}

/** @param text a text that matches {@link ROUND_LIST} */
export const parseRoundList = (text: string): RoundRange[] =>
  text.split(',').map((range) => {
    const [first, last = first] = range.split('-').map(Number);
    return [first, last];
  });
