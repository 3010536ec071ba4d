/** Runs a {@link PeriodFleet} as real processes. Its rounds have no noise, so that every request can be counted. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Launcher } from '@secagg/fixtures/launcher';
import { freePort } from '@secagg/test-support/ports';
import { PeriodFleet, type PeriodPolicy, type PublishedCounts, ROUTERS } from '@secagg/testbed/periods/period-fleet';

type FindProgram = (app: 'coordinator' | 'router-node') => string | Promise<string>;

export class PeriodProcesses {
  readonly launcher = new Launcher();
  /** The point at which each process kills itself after its next start. */
  readonly crashPoints = new Map<string, string>();

  /** @param findProgram returns the script of each later start */
  private constructor(
    readonly fleet: PeriodFleet,
    public findProgram: FindProgram,
  ) {
    for (const [name, file] of fleet.writeConfigs({ durationMs: 30_000 })) this.addSubject(name, file);
  }

  /** Creates the fleet's files. Call `fleet.start()` to start its processes. */
  static async create(policy: PeriodPolicy, findProgram: FindProgram): Promise<PeriodProcesses> {
    const directory = mkdtempSync(join(tmpdir(), 'secagg-periods-'));
    const url = `http://127.0.0.1:${await freePort()}`;
    return new PeriodProcesses(
      new PeriodFleet(directory, url, { policy, periodMs: 1000, hasNoise: false }),
      findProgram,
    );
  }

  /** Repeats a round if a node has missed its slot. An abort returns every node's data, so the result is the same. */
  async publishRound(): Promise<PublishedCounts> {
    return (await this.fleet.runRound({ min_participants_per_group: ROUTERS.length })) ?? this.publishRound();
  }

  async close(): Promise<void> {
    await this.fleet.closeClients();
    await this.launcher.killAll();
    rmSync(this.fleet.folder, { recursive: true, force: true });
  }

  private addSubject(name: string, file: string): void {
    const { launcher, crashPoints } = this;
    const subject = {
      url: undefined as string | undefined,
      start: async (): Promise<void> => {
        const script = await this.findProgram(name === 'coordinator' ? name : 'router-node');
        const point = crashPoints.get(name);
        crashPoints.delete(name);
        subject.url = await launcher.start(name, script, file, {
          environment: point ? { SECAGG_UNSAFE_CRASH_AT: point } : {},
        }).url;
      },
      kill: async (): Promise<void> => void (await launcher.get(name).kill()),
      readLogTail: (): string => launcher.get(name).readLogTail(12),
    };
    this.fleet.subjects.set(name, subject);
  }
}
