/** A recommended fleet with 84 model–task pairs. It publishes one real round, and copies it to create a history. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { clusterTerms } from '@secagg/protocol';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { createReadSigner } from '@secagg/testbed/signed-reads';
import Libsql from 'libsql';
import { request } from 'undici';
import { BenchFleet, UNLIMITED_BUDGET } from './services';

export type Service = 'coordinator' | 'node';

const NODES = ['node', 'peer'];
const MODELS = Array.from({ length: 7 }, (_, i) => `model-${i}`);
const TASKS = ['general', ...Array.from({ length: 11 }, (_, i) => `task-${i}`)];
const INTERVAL_MS = 6 * 3_600_000;
const TIMEOUT_MS = 120_000;
/** A node retains 30 days of results, and 1,000 decisions. */
const RETAINED = { results: 120, decisions: 1000 };
const NODE_SETTINGS = { minHonestPerGroup: 1, maxRoundRho: 1000, budgetRho: 4000, sendSpreadMs: 0 };

export class HistoryFleet extends BenchFleet {
  private readonly token = this.writeLogin('reader', 'viewer');

  /** Publishes a round, and restarts the coordinator and one node with the history of this many rounds. */
  async createHistory(rounds: number): Promise<void> {
    await this.publishRound();
    for (const name of [...NODES, 'coordinator']) await this.launcher.get(name).stop();
    this.copyRound(rounds);
    await this.startServices(['node']);
    // These reports wait for the reads that the services begin at startup.
    await this.get('coordinator', `/v1/clusters/${this.cluster}/regressions`);
    await this.get('node', '/v1/regressions');
    const hasPriors = async () => (await this.get('node', '/v1/priors')).status === 200 || undefined;
    await this.waitFor('the first priors', 'node', TIMEOUT_MS, hasPriors);
  }

  /** Sends a request. `readBytes` includes the reads that the operating system's cache served. Requires Linux. */
  async get(service: Service, path: string): Promise<{ status: number; text: string; readBytes: number }> {
    const { pid, url } = this.launcher.get(service);
    const countBytes = (): number => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
    const headers = service === 'coordinator' ? { authorization: `Bearer ${this.token}` } : {};
    const before = countBytes();
    const { statusCode, body } = await request(`${await url}${path}`, { headers });
    const text = await body.text();
    return { status: statusCode, text, readBytes: countBytes() - before };
  }

  protected async startProcesses(): Promise<void> {
    const [reader, member] = NODES.map((id) => this.enrol(id, ['router', 'committee']));
    for (const id of NODES) this.writeStoreKey(id);
    const terms = { ...createRecommendedTerms({ models: MODELS, tasks: TASKS }, 1), ...UNLIMITED_BUDGET };
    this.signDocuments({
      ...RECOMMENDED_FLEET_TERMS,
      clusters: [clusterTerms(this.cluster, { ...terms, min_participants_per_group: NODES.length })],
      committee: { candidates: [member.id], size: 1, threshold: 1 },
    });
    this.writeDocuments();
    await this.startServices(NODES);
    await this.api.close();
    const signRead = createReadSigner(this.authority.publicKey, reader);
    this.api = new CoordinatorClient({ url: await this.coordinator.url, signRead });
  }

  private async startServices(nodes: readonly string[]): Promise<void> {
    const plan = {
      cluster: this.cluster,
      models: MODELS,
      tasks: TASKS,
      minParticipantsPerGroup: NODES.length,
      maxParticipants: NODES.length,
      // The noise is low, so that the result withholds no pair.
      privacy: { unit: 'request', rho: 10 },
      sendDelayMs: 0,
      durationMs: TIMEOUT_MS,
    };
    await this.startCoordinator({ loginsFile: this.at('logins'), clusters: [plan] });
    await Promise.all(nodes.map((id) => this.startNode(id, NODE_SETTINGS)));
  }

  private async publishRound(): Promise<void> {
    const values = { success: true, latency_s: 2, cost_usd: 0.002, tokens: 1000, quality: 0.8 };
    const rows = MODELS.flatMap((model) => TASKS.map((task) => ({ model, task, ...values })));
    for (const id of NODES)
      await this.waitFor('the first period', id, TIMEOUT_MS, async () => (await this.router(id).status()).periods);
    for (const id of NODES) await this.router(id).postObservations(Array.from({ length: 30 }, () => rows).flat());
    // The coordinator rejects the round until both nodes have polled it.
    await this.waitFor('a round', 'coordinator', TIMEOUT_MS, () => this.startRound().catch(() => undefined));
    await this.untilPublished(1);
    const readRound = async () => (await this.router('node').status()).signal_round ?? undefined;
    await this.waitFor('the result', 'node', TIMEOUT_MS, readRound);
  }

  private copyRound(last: number): void {
    const listLatest = (count: number): string =>
      `WITH RECURSIVE copies(n) AS
         (SELECT ${Math.max(2, last - count + 1)} UNION ALL SELECT n + 1 FROM copies WHERE n < ${last})`;
    const key = `'${this.cluster}/' || n`;
    const age = `(${last} - n) * ${INTERVAL_MS}`;
    execute(
      join(this.dataDir('coordinator'), 'coordinator.db'),
      `${listLatest(last)} INSERT INTO finished_rounds
         (round_key, cluster, round, phase, contributions, finished_at_ms, is_empty, signal, summary)
       SELECT ${key}, cluster, n, phase, contributions, finished_at_ms - ${age}, is_empty,
         json_set(signal, '$.signal.aggregation_round', n), json_set(summary, '$.round', n, '$.poolable.round', n)
       FROM finished_rounds, copies`,
    );
    execute(
      join(this.dataDir('node'), 'router.db'),
      `${listLatest(RETAINED.results)} INSERT INTO round_history
       SELECT cluster, n, round_time_ms - ${age}, of_use, bytes, body, sums FROM round_history, copies;
       DELETE FROM round_history WHERE round = 1;
       UPDATE aggregate SET round = ${last}, body = json_set(body, '$.signal.aggregation_round', ${last});
       ${listLatest(RETAINED.decisions)} INSERT INTO decided_round
         (round_key, policy, roster, epoch_certificate, announcement, decision, at_ms)
       SELECT ${key}, policy, roster, epoch_certificate, announcement, decision, at_ms - ${age} FROM decided_round, copies;
       ${listLatest(last)} INSERT INTO ledger_entry (cluster, round, kind, units, at_ms)
       SELECT cluster, n, kind, units, at_ms - ${age} FROM ledger_entry, copies`,
    );
  }
}

function execute(file: string, statements: string): void {
  const database = new Libsql(file);
  try {
    database.exec(`PRAGMA synchronous = OFF; ${statements}`);
  } finally {
    database.close();
  }
}
