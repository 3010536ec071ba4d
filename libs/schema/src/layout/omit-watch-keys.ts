import { isWatchKey } from '../signal/watch-keys';
import { type DecodedSums } from './decode';

const omit = <Value>(byKey: Readonly<Record<string, Value>>): Record<string, Value> =>
  Object.fromEntries(Object.entries(byKey).filter(([key]) => !isWatchKey(key)));

/**
 * Removes the watched pairs from a result, so that a router cannot mistake them for models. A transcript's
 * `signal.json` must retain them, because auditors of every release compare its bytes.
 */
export const omitWatchKeys = <Result extends DecodedSums>(result: Result): Result => ({
  ...result,
  signal: { ...result.signal, reward_signals: omit(result.signal.reward_signals) },
  details: omit(result.details),
  withheld: result.withheld.filter(({ key }) => !isWatchKey(key)),
});
