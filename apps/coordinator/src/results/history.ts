/** Reads the rounds from which the history of a model–task pair is built. */
import { type HistorySource, type PublishedSignal } from '@secagg/coordinator-api';
import { hasSums } from '@secagg/schema/internal';
import { type RoundStore } from '../store/round-store';
import { type RegressionReports } from './regression-reports';

/** The default schedule and retention leave 1,464 rounds. More could take longer to read than a page waits. */
const MAX_ROUNDS = 1500;

/** Yields a cluster's usable rounds one at a time, latest first, because each may be large. */
export async function* readHistory(
  store: Pick<RoundStore, 'finishedRounds' | 'signal'>,
  summaries: Pick<RegressionReports, 'findRound'>,
  cluster: string,
): AsyncGenerator<HistorySource> {
  const records = await store.finishedRounds(cluster, Number.MAX_SAFE_INTEGER, MAX_ROUNDS);
  for (const { key, round, phase, finishedAtMs } of records) {
    if (phase !== 'published') continue;
    const stored = await summaries.findRound(cluster, round);
    if (stored && hasSums(stored)) {
      yield stored;
      continue;
    }
    const text = await store.signal(key);
    const result = text === undefined ? undefined : (JSON.parse(text) as PublishedSignal);
    if (!result || result.vector || result.implausible) continue;
    yield {
      timeMs: finishedAtMs,
      result,
      isRobust: result.robust !== undefined,
      omitsFailedLatencies: result.latency_of === 'successes',
    };
  }
}
