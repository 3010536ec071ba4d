/** The base class of benchmark fleets. It profiles their processes, checks their rounds and cleans up. */
import { type AuditedRound, auditTranscript } from '@secagg/protocol';
import { cleanUpOnExit } from '@secagg/sandbox/launcher';
import { ProcessFleet, type Scripts as FleetScripts } from '@secagg/sandbox/process-fleet';
import { type ProcessSpec } from '@secagg/sandbox/processes';
import { getProfilingOptions } from './profile';

export interface Scripts extends FleetScripts {
  /** The directory to which the processes write CPU profiles. */
  readonly profiles?: string | undefined;
}

/** Records a metric that has no target. */
export type RecordMetric = (name: string, value: number) => void;

/** Benchmarks add noise but must not be limited by a privacy budget. */
export const UNLIMITED_BUDGET = {
  max_round_rho_units: Number.MAX_SAFE_INTEGER,
  budget_rho_units: Number.MAX_SAFE_INTEGER,
} as const;

export abstract class BenchFleet extends ProcessFleet {
  readonly operator = this.certify('operator', ['operator']);
  private readonly profiles: string | undefined;

  constructor(scripts: Scripts) {
    super('bench', scripts);
    this.profiles = scripts.profiles;
    this.enrol('coordinator', ['coordinator']);
  }

  /** Starts the fleet and runs a measurement. Afterwards, no process or file of the fleet remains. */
  async use<T>(measure: (fleet: this) => Promise<T>): Promise<T> {
    const removeHandlers = cleanUpOnExit(() => {
      this.launcher.signalAll('SIGKILL');
      this.removeFiles();
    });
    try {
      await this.startProcesses();
      await this.waitForEpoch();
      return await measure(this);
    } finally {
      // Node.js writes a CPU profile only on a clean exit.
      if (this.profiles) await this.launcher.stopAll();
      await this.stop();
      this.removeFiles();
      removeHandlers();
    }
  }

  async untilPublished(round: number): Promise<void> {
    const phase = await this.waitForOutcome(round, Infinity);
    if (phase !== 'published') throw new Error(`expected round ${round} to be published, got ${phase}`);
  }

  async audit(round: number): Promise<AuditedRound> {
    return auditTranscript(this.authority.publicKey, await this.api.transcript(this.cluster, round));
  }

  protected abstract startProcesses(): Promise<void>;

  protected getProcessOptions(name: string): Partial<ProcessSpec> {
    return { nodeOptions: getProfilingOptions(this.profiles, name) };
  }
}
