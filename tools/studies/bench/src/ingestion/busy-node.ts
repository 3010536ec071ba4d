/** One real node that receives reports, and the coordinator that serves its policy. No round empties its store. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { clusterTerms } from '@secagg/protocol';
import { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal';
import { cleanUpOnExit } from '@secagg/sandbox/launcher';
import { getCpuSeconds, type ProcessSpec, type ServiceProcess } from '@secagg/sandbox/processes';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { REQUESTS_PER_PAIR, ROWS_PER_NODE } from '@secagg/schema/internal';
import { postJson } from '../http/ranking';
import { BenchFleet, type Scripts, UNLIMITED_BUDGET } from '../services';
import { CLEANUP_PRELOAD, CleanupTimer } from './cleanup-timer';
import { PAIRS, type Workload } from './workloads';

/** Divides the node's limits and the number of reports, for a quick trial run. */
export const SCALE = Number(process.env.BENCH_STORE_DIVISOR ?? 1);
/** Replaces 0.6.0 as the archived release that runs in turns with the current code. */
export const OTHER_RELEASE: string | undefined = process.env.BENCH_RELEASE;
/** The defaults of `maxRememberedRequests` and `maxRequestsPerRound`. */
const DEFAULT_LIMITS = { ids: 500_000, rows: 50_000 };
const FILL_BATCH = 10_000;
const FILL_SETTINGS = { limits: { requestTimeoutMs: 600_000 } };
const PERIOD_MS = 6 * 3_600_000;
const RAM_DISK = '/dev/shm';
const MIN_RAM_DISK_BYTES = 2e9;
const TMPFS_MAGIC = 0x01021994;

export interface Usage {
  readonly reports: number;
  readonly cpuMs: number;
  /** The bytes that the node passed to the kernel, including its log and its responses. */
  readonly writtenBytes: number;
}

export class BusyNode extends BenchFleet {
  private reports = 0;
  private timer = new CleanupTimer();
  private readonly id: string;

  /** @param variant `owners` has the policy and settings of `--owners several`, and the others have the defaults */
  constructor(
    scripts: Scripts,
    readonly workload: Workload,
    readonly variant: 'owners' | 'current' | 'release',
  ) {
    super(scripts);
    this.id = `${variant}-${workload.name}`;
  }

  get service(): ServiceProcess {
    return this.launcher.get(this.id);
  }

  /** The committee does not run, so no epoch begins. */
  override async waitForEpoch(): Promise<void> {}

  /** Fills the store with large batches, in memory if there is space, and then restarts the node on the disk. */
  async fill(): Promise<void> {
    if (statfsSync(this.folder).type === TMPFS_MAGIC)
      throw new Error(`${this.folder} is in memory; set TMPDIR to a directory on a disk`);
    const { bavail, bsize } = statfsSync(RAM_DISK);
    const dataDir = mkdtempSync(join(bavail * bsize > MIN_RAM_DISK_BYTES ? RAM_DISK : this.folder, 'secagg-bench-'));
    const remove = (): void => rmSync(dataDir, { recursive: true, force: true });
    const removeHandlers = cleanUpOnExit(remove);
    try {
      // The release can need longer than the default timeout for such a batch.
      await this.start({ dataDir, ...FILL_SETTINGS });
      await this.send(DEFAULT_LIMITS.ids / FILL_BATCH, Math.ceil(FILL_BATCH / SCALE));
      await this.service.stop();
      cpSync(dataDir, this.dataDir(this.id), { recursive: true });
    } finally {
      remove();
      removeHandlers();
    }
    await this.start();
  }

  async send(batches: number, batchSize: number = this.workload.batchSize): Promise<void> {
    const url = (await this.service.url) + this.workload.path;
    for (let i = 0; i < batches; i++) {
      const { statusCode, body } = await postJson(url, JSON.stringify(this.workload.createBody(batchSize)));
      const text = await body.text();
      if (statusCode >= 300) throw new Error(`${this.id} responded with status ${statusCode}: ${text}`);
      this.reports += batchSize;
    }
  }

  cleanUp(): Promise<void> {
    return this.timer.fire(this.service);
  }

  /** Returns the size of the sample. Throws unless the node has counted every report exactly once. */
  async checkCounts(): Promise<number> {
    const { sampling, observations } = await this.router(this.id).status();
    if (sampling?.reported !== this.reports)
      throw new Error(`expected ${this.id} to count ${this.reports} reports, got ${sampling?.reported}`);
    const limit = PAIRS.models.length * PAIRS.tasks.length * REQUESTS_PER_PAIR.several;
    if (this.variant === 'owners' && sampling.sampled > limit)
      throw new Error(`expected the signed pairs to limit a round to ${limit} requests, got ${sampling.sampled}`);
    return observations.waiting;
  }

  readUsage(): Usage {
    const { pid } = this.service;
    const writtenBytes = Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
    return { reports: this.reports, cpuMs: 1000 * getCpuSeconds(pid), writtenBytes };
  }

  measureStoreMb(): number {
    const directory = this.dataDir(this.id);
    return readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0) / 1e6;
  }

  protected async startProcesses(): Promise<void> {
    const hasOwners = this.variant === 'owners';
    const candidates = [1, 2, 3, 4].map((i) => this.certify(`member-${i}`, ['committee']).id);
    const others = [1, 2, 3, 4].map((i) => this.certify(`router-${i}`, ['router']).id);
    const members = [this.enrol(this.id, ['router']).id, ...others].sort();
    this.writeStoreKey(this.id);
    const terms = {
      members,
      min_participants_per_group: 5,
      ...UNLIMITED_BUDGET,
      ...(hasOwners && createRecommendedTerms(PAIRS, PERIOD_MS)),
    };
    this.signDocuments({
      ...(hasOwners && RECOMMENDED_FLEET_TERMS),
      clusters: [clusterTerms(this.cluster, terms)],
      committee: { candidates, size: 4, threshold: 2 },
    });
    this.writeDocuments();
    await this.startCoordinator({
      clusters: [
        {
          cluster: this.cluster,
          ...PAIRS,
          minParticipantsPerGroup: 5,
          maxParticipants: 5,
          privacy: { unit: 'request', rho: 0.01 },
        },
      ],
    });
  }

  protected override getProcessOptions(name: string): Partial<ProcessSpec> {
    if (name !== this.id) return {};
    const { nodeOptions = [] } = super.getProcessOptions(this.reports === 0 ? `${name}-fill` : name);
    const preload = this.write('cleanup-preload.cjs', CLEANUP_PRELOAD);
    return { nodeOptions: [...nodeOptions, '--require', preload], onLine: this.timer.onLine };
  }

  private async start(settings: object = {}): Promise<void> {
    this.timer = new CleanupTimer();
    await this.startNode(this.id, {
      fleetAdvice: 'verify',
      maxCostRatio: INITIAL_MAX_COST_RATIO,
      maxRequestsPerRound: this.variant === 'owners' ? ROWS_PER_NODE : undefined,
      ...(SCALE !== 1 && scaleLimits(this.variant === 'owners' ? ROWS_PER_NODE : DEFAULT_LIMITS.rows)),
      ...settings,
    });
    await this.timer.untilWaiting();
  }
}

const scaleLimits = (rows: number): object => ({
  maxRequestsPerRound: Math.ceil(rows / SCALE),
  maxObservations: 2 * Math.ceil(rows / SCALE),
  maxRememberedRequests: Math.ceil(DEFAULT_LIMITS.ids / SCALE),
});
