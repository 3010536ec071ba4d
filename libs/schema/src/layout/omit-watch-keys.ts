import { isWatchKey } from '../signal/watch-keys';
import { type DecodedSums } from './decode';

/** Returns a result with only the selected model–task pairs. */
export function selectResultKeys<Result extends DecodedSums>(
  result: Result,
  isSelected: (key: string) => boolean,
): Result {
  const select = <Value>(byKey: Readonly<Record<string, Value>>): Record<string, Value> =>
    Object.fromEntries(Object.entries(byKey).filter(([key]) => isSelected(key)));
  return {
    ...result,
    signal: { ...result.signal, reward_signals: select(result.signal.reward_signals) },
    details: select(result.details),
    withheld: result.withheld.filter(({ key }) => isSelected(key)),
  };
}

/**
 * Removes the watched pairs from a result, so that a router cannot mistake them for models. A transcript's
 * `signal.json` must retain them, because auditors of every release compare its bytes.
 */
export const omitWatchKeys = <Result extends DecodedSums>(result: Result): Result =>
  selectResultKeys(result, (key) => !isWatchKey(key));
