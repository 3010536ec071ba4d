/**
 * Measures the combined ingest rate of coordinators that share one PostgreSQL database. The coordinators, the database
 * and the sender all share this machine's cores. Rounds with one and three replicas alternate, so that background load
 * affects both equally. The committee and unused replicas are suspended during timed sections. Single-replica rounds
 * rotate through the replicas, so that all are equally warm.
 */
import { type TestPostgres } from '@secagg/fixtures/postgres';
import { getCpuSeconds, type ServiceProcess } from '@secagg/fixtures/processes';
import { median } from '@secagg/testbed/measure';
import pg from 'pg';
import { type RecordMetric } from '../targets';
import { type BenchFleet } from '../fleet';
import { startReplica } from '../http/basic-fleet';
import { type HttpRound, runHttpRound } from '../http/rounds';
import { measureRate } from '../baselines';

const MAX_REPLICAS = 3;
/** A multiple of the number of replicas, so that each runs alone equally often. */
const REPETITIONS = 3 * MAX_REPLICAS;
/** Rows per statement in the baseline insert. */
const BATCH = 32;
const SECONDS = 5;

/**
 * Returns the median ratio of the three-replica rate to the one-replica rate. Also records both median rates, the CPU
 * time per contribution of each party, and the range of the ratios.
 */
export async function replicaRatio(server: TestPostgres, fleet: BenchFleet, note: RecordMetric): Promise<number> {
  const others = Array.from({ length: MAX_REPLICAS - 1 }, (_, i) => startReplica(fleet, `replica-${i}`));
  const replicas = [fleet.coordinator, ...(await Promise.all(others))];
  const runThrough = (through: readonly ServiceProcess[]): Promise<HttpRound> =>
    runHttpRound(fleet, fleet.routers.length, {
      through,
      idle: [...replicas.filter((replica) => !through.includes(replica)), ...fleet.nodes],
      cpuSeconds: () => [sumCpuSeconds(through), server.cpuSeconds(), getCpuSeconds(process.pid)],
    });
  // Warm up all replicas.
  await runThrough(replicas);
  const ones: HttpRound[] = [];
  const threes: HttpRound[] = [];
  for (let repetition = 0; repetition < REPETITIONS; repetition++) {
    ones.push(await runThrough([replicas[repetition % MAX_REPLICAS]]));
    threes.push(await runThrough(replicas));
  }
  const rate = ({ ingestPerSecond }: HttpRound) => ingestPerSecond;
  for (const [count, rounds] of [[1, ones] as const, [MAX_REPLICAS, threes] as const]) {
    const name = `ingest_postgres_${count}`;
    note(`${name}_per_s`, median(rounds.map(rate)));
    for (const [i, party] of ['', 'database_', 'sender_'].entries())
      note(`${name}_${party}cpu_ms`, median(rounds.map(({ cpuMs }) => cpuMs[i])));
  }
  const floor = await bareInserts(server.createDatabase(), ones[0].bytes, BATCH);
  note('floor_postgres_insert_per_s', floor);
  const ratios = threes.map((three, i) => rate(three) / rate(ones[i]));
  note('ingest_postgres_ratio_least', Math.min(...ratios));
  note('ingest_postgres_ratio_most', Math.max(...ratios));
  return median(ratios);
}

const sumCpuSeconds = (services: readonly ServiceProcess[]): number =>
  services.reduce((sum, { pid }) => sum + getCpuSeconds(pid), 0);

/**
 * Measures durable inserts per second over one connection, with `batch` rows per statement, as a baseline for
 * PostgreSQL.
 */
async function bareInserts(url: string, bytes: number, batch: number): Promise<number> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    await client.query('CREATE TABLE floor (id bigserial PRIMARY KEY, body bytea NOT NULL)');
    await client.query('ALTER TABLE floor ALTER COLUMN body SET STORAGE EXTERNAL');
    const text = `INSERT INTO floor (body) VALUES ${Array.from({ length: batch }, (_, i) => `($${i + 1})`).join(', ')}`;
    const values = Array.from({ length: batch }, () => Buffer.alloc(bytes, 7));
    return batch * (await measureRate(() => client.query({ name: 'bare', text, values }), SECONDS));
  } finally {
    await client.end();
  }
}
