/** Measures how much the services read to serve a signal after a year of rounds. */
import { type PublishedSignal } from '@secagg/client';
import { listPublishedKeys } from '@secagg/schema/internal/layout/displayed-values';
import { type Bench } from './bench';
import { type Benchmark, shareRun } from './benchmark';
import { BenchFleet } from './fleet';
import { type MeteredGet, type Service, startWithHistory } from './history-fleet';

const ROUNDS_PER_YEAR = 1460;
const PAIRS = 84;

/** Returns the megabytes that the service read. Throws unless the signal is the latest one, and is complete. */
async function measureSignal(get: MeteredGet, service: Service, path: string, rounds: number): Promise<number> {
  const { status, text, readBytes } = await get(service, path);
  if (status !== 200) throw new Error(`expected status 200 from ${path}, got ${status}`);
  const served = JSON.parse(text) as PublishedSignal;
  const actual = [served.signal.aggregation_round, listPublishedKeys(served).length, served.pooled?.rounds.length ?? 1];
  const expected = [ROUNDS_PER_YEAR, PAIRS, rounds];
  if (actual.join() !== expected.join())
    throw new Error(`expected the round, pairs and pooled rounds to be ${expected.join()}, got ${actual.join()}`);
  return readBytes / 1e6;
}

const measureYear = ({ scripts }: Bench): Promise<Record<Service, number>> =>
  new BenchFleet(scripts).use(async (fleet) => {
    const get = await startWithHistory(fleet, ROUNDS_PER_YEAR);
    return {
      coordinator: await measureSignal(get, 'coordinator', `/v1/clusters/${fleet.cluster}/signal`, 1),
      node: await measureSignal(get, 'node', '/v1/signal?rounds=28', 28),
    };
  });

const sharedRun = shareRun(measureYear);

const define = (name: string, service: Service, target: number, stretch: number): Benchmark => ({
  name,
  target,
  stretch,
  measure: async (bench) => (await sharedRun(bench))[service],
});

export const historyBenchmarks: readonly Benchmark[] = [
  define('history_coordinator_signal_read_mb', 'coordinator', 1, 0.5),
  define('history_node_rounds28_read_mb', 'node', 4, 2),
];
