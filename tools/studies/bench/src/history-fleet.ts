/** A recommended fleet with twelve tasks. It publishes one real round, and copies it to create a history. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { request } from 'undici';
import { type BenchFleet, listIds } from './fleet';

export type Service = 'coordinator' | 'node';

const NODES = ['node', 'peer'];
const TASKS = ['general', ...Array.from({ length: 11 }, (_, i) => `task-${i}`)];
const INTERVAL_MS = 6 * HOUR_MS;
const TIMEOUT_MS = 120_000;
/** A node retains 30 days of results, and 1,000 decisions. */
const RETAINED = { results: 120, decisions: 1000 };
/** A small store shortens the slot, which would otherwise allow for 84 full quotas. */
const NODE_SETTINGS = {
  minHonestPerGroup: 1,
  maxRoundRho: 1000,
  budgetRho: 4000,
  sendSpreadMs: 0,
  maxObservations: 20_000,
};

/** Sends a GET request. `readBytes` includes the reads that the operating system's cache served. Requires Linux. */
export type MeteredGet = (
  service: Service,
  path: string,
) => Promise<{ status: number; text: string; readBytes: number }>;

interface HistoryOptions {
  /** Defaults to 7, which gives 84 model–task pairs. */
  readonly models?: number | undefined;
  /** The token of an existing login. By default, a new login is created. */
  readonly token?: string;
}

/** Publishes a round, and restarts the coordinator and one node with the history of this many rounds. */
export async function startWithHistory(
  fleet: BenchFleet,
  rounds: number,
  options: HistoryOptions = {},
): Promise<MeteredGet> {
  const get = createMeteredGet(fleet, options.token ?? fleet.writeLogin('reader', 'viewer'));
  const models = listIds('model', options.models ?? 7);
  await startNewFleet(fleet, models);
  await publishRound(fleet, models);
  for (const name of [...NODES, 'coordinator']) await fleet.launcher.get(name).stop();
  copyRound(fleet, rounds);
  await startServices(fleet, models, ['node']);
  // These reports wait for the reads that the services begin at startup.
  await get('coordinator', `/v1/clusters/${fleet.cluster}/regressions`);
  await get('node', '/v1/regressions');
  const hasPriors = async () => (await get('node', '/v1/priors')).status === 200 || undefined;
  await fleet.waitFor('the first priors', 'node', TIMEOUT_MS, hasPriors);
  return get;
}

function createMeteredGet(fleet: BenchFleet, token: string): MeteredGet {
  return async (service, path) => {
    const { pid, url } = fleet.launcher.get(service);
    const countBytes = (): number => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
    const headers = service === 'coordinator' ? { authorization: `Bearer ${token}` } : {};
    const before = countBytes();
    const { statusCode, body } = await request(`${await url}${path}`, { headers });
    const text = await body.text();
    return { status: statusCode, text, readBytes: countBytes() - before };
  };
}

async function startNewFleet(fleet: BenchFleet, models: readonly string[]): Promise<void> {
  const [reader, member] = NODES.map((id) => fleet.enrolNode(id, ['router', 'committee']));
  fleet.writePolicy(
    { ...createRecommendedTerms({ models, tasks: TASKS }, 1), min_participants_per_group: NODES.length },
    { ...RECOMMENDED_FLEET_TERMS, committee: { candidates: [member.id], size: 1, threshold: 1 } },
  );
  await startServices(fleet, models, NODES);
  await fleet.signReadsAs(reader);
  await fleet.waitForEpoch();
}

async function startServices(fleet: BenchFleet, models: readonly string[], nodes: readonly string[]): Promise<void> {
  const plan = {
    cluster: fleet.cluster,
    models,
    tasks: TASKS,
    minParticipantsPerGroup: NODES.length,
    maxParticipants: NODES.length,
    // The noise is low, so that the result withholds no pair.
    privacy: { unit: 'request', rho: 10 },
    sendDelayMs: 0,
    durationMs: TIMEOUT_MS,
  };
  await fleet.startCoordinator({ loginsFile: fleet.at('logins'), clusters: [plan] });
  await fleet.startNodes(nodes, NODE_SETTINGS);
}

async function publishRound(fleet: BenchFleet, models: readonly string[]): Promise<void> {
  const values = { success: true, latency_s: 2, cost_usd: 0.002, tokens: 1000, quality: 0.8 };
  const rows = models.flatMap((model) => TASKS.map((task) => ({ model, task, ...values })));
  for (const id of NODES)
    await fleet.waitFor('the first period', id, TIMEOUT_MS, async () => (await fleet.router(id).status()).periods);
  for (const id of NODES) await fleet.router(id).postObservations(Array.from({ length: 30 }, () => rows).flat());
  // The coordinator rejects the round until both nodes have polled it.
  await fleet.waitFor('a round', 'coordinator', TIMEOUT_MS, () => fleet.startRound().catch(() => undefined));
  await fleet.untilPublished(1);
  const readRound = async () => (await fleet.router('node').status()).signal_round ?? undefined;
  await fleet.waitFor('the result', 'node', TIMEOUT_MS, readRound);
}

function copyRound(fleet: BenchFleet, last: number): void {
  const listLatest = (count: number): string =>
    `WITH RECURSIVE copies(n) AS
         (SELECT ${Math.max(2, last - count + 1)} UNION ALL SELECT n + 1 FROM copies WHERE n < ${last})`;
  const key = `'${fleet.cluster}/' || n`;
  const age = `(${last} - n) * ${INTERVAL_MS}`;
  execute(
    join(fleet.dataDir('coordinator'), 'coordinator.db'),
    `${listLatest(last)} INSERT INTO finished_rounds
         (round_key, cluster, round, phase, contributions, finished_at_ms, is_empty, signal, summary)
       SELECT ${key}, cluster, n, phase, contributions, finished_at_ms - ${age}, is_empty,
         json_set(signal, '$.signal.aggregation_round', n), json_set(summary, '$.round', n, '$.poolable.round', n)
       FROM finished_rounds, copies`,
  );
  execute(
    join(fleet.dataDir('node'), 'router.db'),
    `${listLatest(RETAINED.results)} INSERT INTO round_history
       SELECT cluster, n, round_time_ms - ${age}, of_use, bytes, body, sums FROM round_history, copies;
       DELETE FROM round_history WHERE round <= ${last - RETAINED.results};
       UPDATE aggregate SET round = ${last}, body = json_set(body, '$.signal.aggregation_round', ${last});
       ${listLatest(RETAINED.decisions)} INSERT INTO decided_round
         (round_key, policy, roster, epoch_certificate, announcement, decision, at_ms)
       SELECT ${key}, policy, roster, epoch_certificate, announcement, decision, at_ms - ${age} FROM decided_round, copies;
       ${listLatest(last)} INSERT INTO ledger_entry (cluster, round, kind, units, at_ms)
       SELECT cluster, n, kind, units, at_ms - ${age} FROM ledger_entry, copies`,
  );
}

function execute(file: string, statements: string): void {
  const database = new DatabaseSync(file);
  try {
    database.exec(`PRAGMA synchronous = OFF; ${statements}`);
  } finally {
    database.close();
  }
}
