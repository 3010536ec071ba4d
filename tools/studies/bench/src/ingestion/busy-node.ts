/** One real node that receives reports, and the coordinator that serves its policy. No round empties its store. */
import { cpSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { getCpuSeconds, type ServiceProcess } from '@secagg/fixtures/processes';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { cleanUpOnExit } from '@secagg/fixtures/launcher';
import { REQUESTS_PER_PAIR, ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { BenchFleet, NEW_NODE_ROUTING, type Scripts } from '../fleet';
import { CLEANUP_PRELOAD, CleanupTimer } from './cleanup-timer';
import { measureDirectoryMb, readWrittenBytes } from './disk';
import { PAIRS, postBody, type Workload } from './workloads';

/** Divides the node's limits and the number of reports, for a quick run. */
export const SCALE = Number(process.env.BENCH_STORE_DIVISOR ?? 1);
/** The defaults of `maxRememberedRequests` and `maxRequestsPerRound`. */
export const DEFAULT_LIMITS = { ids: 500_000, rows: 50_000 };
const FILL_BATCH = 10_000;
const FILL_SETTINGS = { limits: { requestTimeoutMs: 600_000 } };
const PERIOD_MS = 6 * HOUR_MS;
const RAM_DISK = '/dev/shm';
const MIN_RAM_DISK_BYTES = 2e9;
const TMPFS_MAGIC = 0x01021994;

export interface Usage {
  readonly reports: number;
  readonly cpuMs: number;
  /** The bytes that the node passed to the kernel, including its log and its responses. */
  readonly writtenBytes: number;
}

/**
 * `member` has the policy of `--owners several`, and the other variants add `--quotas off`. `member` and `owners` have
 * that policy's limits for the store, and the others have the node's defaults.
 */
type Variant = 'member' | 'owners' | 'current' | 'release';

/** Starts the coordinator of a new fleet, and runs a measurement on its node. No committee runs, so no epoch begins. */
export function useBusyNode<T>(
  scripts: Scripts,
  workload: Workload,
  variant: Variant,
  measure: (node: BusyNode) => Promise<T>,
): Promise<T> {
  return new BenchFleet(scripts).use(async (fleet) => {
    const id = `${variant}-${workload.name}`;
    const terms = createRecommendedTerms({ ...PAIRS, quotas: variant === 'member' }, PERIOD_MS);
    await startPolicyServer(fleet, id, terms);
    return measure(new BusyNode(fleet, id, workload, variant));
  });
}

/** @param terms the cluster's terms with `--owners` */
export async function startPolicyServer(
  fleet: BenchFleet,
  nodeId: string,
  terms: ReturnType<typeof createRecommendedTerms>,
  pairs: { models: readonly string[]; tasks: readonly string[] } = PAIRS,
): Promise<void> {
  const candidates = [1, 2, 3, 4].map((i) => fleet.certify(`member-${i}`, ['committee']).id);
  const others = [1, 2, 3, 4].map((i) => fleet.certify(`router-${i}`, ['router']).id);
  const members = [fleet.enrolNode(nodeId, ['router']).id, ...others].sort();
  fleet.writePolicy(
    { members, min_participants_per_group: 5, ...terms },
    { ...RECOMMENDED_FLEET_TERMS, committee: { candidates, size: 4, threshold: 2 } },
  );
  const plan = {
    cluster: fleet.cluster,
    ...pairs,
    minParticipantsPerGroup: 5,
    maxParticipants: 5,
    privacy: { unit: 'request', rho: 0.01 },
  };
  // Profile only the node.
  fleet.processOptions.set('coordinator', {});
  await fleet.startCoordinator({ clusters: [plan] });
}

/** Sends reports to a node, and reads what they cost it. */
export class BusyNode {
  private reports = 0;
  private timer = new CleanupTimer();

  constructor(
    private readonly fleet: BenchFleet,
    private readonly id: string,
    readonly workload: Workload,
    readonly variant: Variant,
  ) {}

  get service(): ServiceProcess {
    return this.fleet.launcher.get(this.id);
  }

  /** Fills the store with large batches, in memory if there is space, and then restarts the node on the disk. */
  async fill(): Promise<void> {
    if (statfsSync(this.fleet.folder).type === TMPFS_MAGIC)
      throw new Error(`${this.fleet.folder} is in memory; set TMPDIR to a directory on a disk`);
    const { bavail, bsize } = statfsSync(RAM_DISK);
    const dataDir = mkdtempSync(
      join(bavail * bsize > MIN_RAM_DISK_BYTES ? RAM_DISK : this.fleet.folder, 'secagg-bench-'),
    );
    const remove = (): void => rmSync(dataDir, { recursive: true, force: true });
    const removeHandlers = cleanUpOnExit(remove);
    try {
      // The release can need longer than the default timeout for such a batch.
      await this.start({ dataDir, ...FILL_SETTINGS });
      await this.send(DEFAULT_LIMITS.ids / FILL_BATCH, Math.ceil(FILL_BATCH / SCALE));
      await this.service.stop();
      cpSync(dataDir, this.fleet.dataDir(this.id), { recursive: true });
    } finally {
      remove();
      removeHandlers();
    }
    await this.start();
  }

  async send(batches: number, batchSize: number = this.workload.batchSize): Promise<void> {
    for (let i = 0; i < batches; i++) {
      await postBody(this.service, this.workload.path, JSON.stringify(this.workload.createBody(batchSize)));
      this.reports += batchSize;
    }
  }

  cleanUp(): Promise<void> {
    return this.timer.fire(this.service);
  }

  /** Returns the size of the sample. Throws unless the node has counted every report exactly once. */
  async checkCounts(): Promise<number> {
    const { sampling, observations } = await this.fleet.router(this.id).status();
    if (sampling?.reported !== this.reports)
      throw new Error(`expected ${this.id} to count ${this.reports} reports, got ${sampling?.reported}`);
    const limit = PAIRS.models.length * PAIRS.tasks.length * REQUESTS_PER_PAIR.several;
    if (this.variant === 'owners' && sampling.sampled > limit)
      throw new Error(`expected the signed pairs to limit a round to ${limit} requests, got ${sampling.sampled}`);
    return observations.waiting;
  }

  readUsage(): Usage {
    const { pid } = this.service;
    return { reports: this.reports, cpuMs: 1000 * getCpuSeconds(pid), writtenBytes: readWrittenBytes(pid) };
  }

  measureStoreMb(): number {
    return measureDirectoryMb(this.fleet.dataDir(this.id));
  }

  private async start(settings: object = {}): Promise<void> {
    this.timer = new CleanupTimer();
    const profiling = this.fleet.getProfilingOptions(this.reports === 0 ? `${this.id}-fill` : this.id);
    const preload = this.fleet.write('cleanup-preload.cjs', CLEANUP_PRELOAD);
    this.fleet.processOptions.set(this.id, {
      nodeOptions: [...profiling, '--require', preload],
      onLine: this.timer.onLine,
    });
    const rows = this.variant === 'member' || this.variant === 'owners' ? ROWS_PER_NODE : undefined;
    await this.fleet.startNode(this.id, {
      ...NEW_NODE_ROUTING,
      maxRequestsPerRound: rows,
      ...(SCALE !== 1 && scaleLimits(rows ?? DEFAULT_LIMITS.rows)),
      ...settings,
    });
    await this.timer.untilWaiting();
  }
}

/** The node's settings that limit the size of its store. */
interface StoreLimits {
  readonly maxRequestsPerRound: number;
  readonly maxObservations: number;
  readonly maxRememberedRequests: number;
}

const scaleLimits = (rows: number): StoreLimits => ({
  maxRequestsPerRound: Math.ceil(rows / SCALE),
  maxObservations: 2 * Math.ceil(rows / SCALE),
  maxRememberedRequests: Math.ceil(DEFAULT_LIMITS.ids / SCALE),
});
