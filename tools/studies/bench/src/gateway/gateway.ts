/** Sends a busy gateway's reports to a real node that has the settings of a new member. */
import { getCpuSeconds, type ServiceProcess } from '@secagg/fixtures/processes';
import { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal/cost/ceiling';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { SCRAPE_HEADERS } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { BenchFleet, type Scripts } from '../fleet';
import { DEFAULT_LIMITS, SCALE } from '../ingestion/busy-node';
import { CLEANUP_PRELOAD, CleanupTimer } from '../ingestion/cleanup-timer';
import { GATEWAY_NODE, SIMULATED_ROUTERS, startGatewayFleet } from './fleet';
import { type GatewayTraffic, REQUESTS_PER_SECOND } from './traffic';

/** A node cleans up every ten minutes. */
const REPORTS_PER_CLEANUP = (600 * REQUESTS_PER_SECOND) / SCALE;
/** The default timeout of an OpenTelemetry exporter. */
const TIMEOUT_MS = 10_000;

interface GatewayOptions {
  readonly traffic: GatewayTraffic;
  readonly quotas: boolean;
  /** The number of the traffic's models that the first policy signs. Defaults to all. */
  readonly signedModels?: number;
  /** Replaces the default duration of a round. */
  readonly durationMs?: number;
  /** Replaces some of the node's settings. */
  readonly settings?: object;
}

/** Starts a new fleet, and runs a measurement on its gateway. */
export function useGateway<T>(
  scripts: Scripts,
  { traffic, quotas, signedModels, durationMs, settings }: GatewayOptions,
  measure: (gateway: Gateway) => Promise<T>,
): Promise<T> {
  return new BenchFleet(scripts, { routers: SIMULATED_ROUTERS }).use(async (fleet) => {
    const models = traffic.models.slice(0, signedModels).map(({ model }) => model);
    const gateway = new Gateway(fleet, await startGatewayFleet(fleet, models, quotas, durationMs), traffic);
    await gateway.startNode(settings);
    return measure(gateway);
  });
}

export class Gateway {
  /** When the node first logged each message, by `performance.now()`. */
  readonly loggedAtMs = new Map<string, number>();
  private readonly timer = new CleanupTimer();
  private nextCleanup = REPORTS_PER_CLEANUP;

  constructor(
    readonly fleet: BenchFleet,
    public layout: SignedLayout,
    readonly traffic: GatewayTraffic,
  ) {}

  get node(): ServiceProcess {
    return this.fleet.launcher.get(GATEWAY_NODE);
  }

  readCpuMs(): number {
    return 1000 * getCpuSeconds(this.node.pid);
  }

  /** Resolves once the node has a committee, and knows the policy's periods. */
  async startNode(settings?: object): Promise<void> {
    const { fleet, layout, traffic } = this;
    const hasQuotas = layout.pairs?.quota !== undefined;
    const profiling = fleet.getProfilingOptions(
      `gateway-p${traffic.models.length}${hasQuotas ? '' : '-without-quotas'}`,
    );
    fleet.processOptions.set(GATEWAY_NODE, {
      nodeOptions: [...profiling, '--require', fleet.write('cleanup-preload.cjs', CLEANUP_PRELOAD)],
      onLine: (line) => this.recordLine(line),
    });
    await fleet.startNode(GATEWAY_NODE, {
      fleetAdvice: 'verify',
      maxCostRatio: INITIAL_MAX_COST_RATIO,
      scoresPerPair: SCORES_PER_PAIR,
      maxRequestsPerRound: hasQuotas ? undefined : ROWS_PER_NODE,
      maxRememberedRequests: Math.ceil(DEFAULT_LIMITS.ids / SCALE),
      // Without jitter, the node sends exactly at the end of the time that it allows for preparation.
      sendSpreadMs: 0,
      ...settings,
    });
    await this.timer.untilWaiting();
    await fleet.waitForEpoch();
    await this.readMarkMs();
  }

  /** Returns the earliest start of a period that the node accepts. */
  async readMarkMs(): Promise<number> {
    const readPeriods = async () => (await this.fleet.router(GATEWAY_NODE).status()).periods;
    return Date.parse((await this.fleet.waitFor('the first period', GATEWAY_NODE, 120_000, readPeriods)).mark);
  }

  /** Sends reports, followed by one batch of the scores that have become due, and by any cleanup that is due. */
  async send(reports: number, batchSize: number): Promise<void> {
    for (let sent = 0; sent < reports; sent += batchSize)
      await this.post('/v1/observations', this.traffic.createBatch(Math.min(batchSize, reports - sent)));
    await this.post('/v1/scores', this.traffic.takeScores());
    if (this.traffic.reports < this.nextCleanup) return;
    this.nextCleanup += REPORTS_PER_CLEANUP;
    await this.cleanUp();
  }

  cleanUp(): Promise<void> {
    return this.timer.fire(this.node);
  }

  /** Sends the remaining scores, and lets the node do any deferred work. Throws unless it counted every report once. */
  async finish(): Promise<void> {
    await this.post('/v1/scores', this.traffic.takeScores(Infinity));
    await this.cleanUp();
    const { sampling } = await this.fleet.router(GATEWAY_NODE).status();
    const signed = this.traffic.models.filter(({ model }) => this.layout.pairs?.models.includes(model));
    const expected = signed.reduce((sum, { requests }) => sum + requests, 0);
    if (sampling?.reported !== expected)
      throw new Error(`expected the node to count ${expected} reports, got ${sampling?.reported}`);
  }

  /** Sends one request without retries: a POST if there is a body, and otherwise a GET. Throws unless it succeeds. */
  async call(path: string, body?: readonly object[]): Promise<void> {
    const response = await request(`${await this.node.url}${path}`, {
      ...(path === '/metrics' && { headers: SCRAPE_HEADERS }),
      ...(body && { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const text = await response.body.text();
    if (response.statusCode >= 300) throw new Error(`${path} responded with status ${response.statusCode}: ${text}`);
  }

  private async post(path: string, rows: readonly object[]): Promise<void> {
    if (rows.length > 0) await this.call(path, rows);
  }

  private recordLine(line: string): void {
    this.timer.onLine(line);
    const message = /"msg":"([^"]*)"/.exec(line)?.[1];
    if (message && !this.loggedAtMs.has(message)) this.loggedAtMs.set(message, performance.now());
  }
}
