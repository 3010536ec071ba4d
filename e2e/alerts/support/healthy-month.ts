/**
 * Runs a real fleet through a month of scheduled rounds, daily backups and renewals. The clock skips the idle time, so
 * each scrape is taken once the services have caught up, and lasts until the next one.
 */
import { utimesSync } from 'node:fs';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { BackupMachine } from './backup-machine';
import { MonitoredFleet } from './monitored-fleet';
import { MINUTE_MS, Recording } from './recording';

const DAYS = 30;
/** Every recorded state lasts for at least two steps, and most last for a day. */
const STEP_MINUTES = 30;
/** Only guards against hangs. */
const WAIT_LIMIT_MS = 180_000;

export class HealthyMonth {
  readonly fleet = new MonitoredFleet();
  readonly machine = new BackupMachine(this.fleet.at('machine'));
  /** The events that the maintainer has reported. */
  readonly events = new Set<string>();
  /** The time before each round, in whole hours. */
  readonly periodHours: number[] = [];

  /** @param options further options of `secagg fleet init` */
  async create(options: string): Promise<void> {
    const { fleet } = this;
    fleet.recording = new Recording(fleet.at('replay.json'), STEP_MINUTES);
    fleet.program = findShippedProgram;
    await fleet.create({ options, environment: this.machine.environment });
    fleet.program = undefined;
    // A node polls for documents on its monotonic clock, which the test cannot advance.
    const { getNodeSetup } = fleet;
    fleet.getNodeSetup = (id) => {
      const { file, environment } = getNodeSetup(id);
      return { file, environment: { ...environment, SECAGG_DOCUMENTS_DIR: fleet.directory.path } };
    };
  }

  /**
   * @param requestsPerDay the traffic of each node
   * @param firstRequests the further requests that each node receives when it starts
   */
  async run(requestsPerDay: readonly number[], firstRequests = 0): Promise<void> {
    const { fleet } = this;
    await fleet.addNodes();
    if (firstRequests > 0) for (const id of fleet.ids) await fleet.observe(id, firstRequests);
    await this.catchUp();
    const endMs = fleet.clock.nowMs + DAYS * DAY_MS;
    for (let round = 0; fleet.clock.nowMs < endMs; round++) {
      const dueMs = Date.parse((await fleet.client.overview()).clusters[0].next as string);
      const hours = Math.round((dueMs - fleet.clock.nowMs) / HOUR_MS);
      this.periodHours.push(hours);
      if (hours > 48) await this.refreshSchedules(dueMs);
      const days = Math.ceil(hours / 24);
      for (let daysLeft = days - 1; daysLeft >= 0; daysLeft--) {
        fleet.clock.advanceTo(dueMs - daysLeft * DAY_MS - HOUR_MS);
        await this.backUp();
        for (const [index, id] of fleet.ids.entries())
          await fleet.observe(id, Math.round((requestsPerDay[index] * hours) / 24 / days));
        await this.catchUp();
      }
      fleet.clock.advanceTo(dueMs);
      await fleet.finishRound(await fleet.waitForRound(round));
      fleet.clock.advance(MINUTE_MS);
      await this.catchUp();
    }
  }

  /** A node polls for the schedule when it starts, and then every minute on its monotonic clock. */
  private async refreshSchedules(dueMs: number): Promise<void> {
    const { fleet } = this;
    await Promise.all(fleet.ids.map((id) => fleet.stopNode(id)));
    await fleet.addNodes();
    for (const id of fleet.ids) {
      const isCurrent = async () => Date.parse((await fleet.status(id)).results?.next_at ?? '') === dueMs;
      await eventually(`the schedule on ${id}`, isCurrent, WAIT_LIMIT_MS);
    }
  }

  private async listProblems(): Promise<unknown[]> {
    const { fleet } = this;
    const statuses = await Promise.all([fleet.client.overview(), ...fleet.ids.map((id) => fleet.status(id))]);
    return statuses.flatMap(({ due = [] }) => due).filter(({ severity }) => severity !== 'note');
  }

  /** A scrape lasts for a day, so it must not catch a node in the moment before it loads a renewed document. */
  private async waitForDocuments(): Promise<void> {
    const { fleet } = this;
    for (const document of ['policy', 'roster']) {
      const series = `secure_agg_expires_in_seconds{document="${document}"}`;
      const latestMs = 1000 * Number(await fleet.read('coordinator', series));
      for (const id of fleet.ids) {
        const isCurrent = async () => Math.abs(1000 * Number(await fleet.read(id, series)) - latestMs) < HOUR_MS;
        await eventually(`the ${document} on ${id}`, isCurrent, WAIT_LIMIT_MS);
      }
    }
  }

  /** Does the maintainer's work until every status is well, and records a scrape. */
  private async catchUp(): Promise<void> {
    const { fleet } = this;
    let problems: unknown[] = [];
    await pollUntil(async () => {
      for (const event of (await fleet.operate('fleet maintain --once')).events as string[]) this.events.add(event);
      await fleet.waitForPolls();
      return (problems = await this.listProblems()).length === 0;
    }, WAIT_LIMIT_MS);
    expect(problems).toEqual([]);
    await this.waitForDocuments();
    await fleet.record();
  }

  private async backUp(): Promise<void> {
    const { fleet, machine } = this;
    expect(await machine.runJob(fleet.clock.environment)).toBeUndefined();
    // The file system does not follow the test's clock.
    const now = new Date(fleet.clock.nowMs);
    utimesSync(join(machine.backups, machine.list().at(-1) as string), now, now);
  }
}
