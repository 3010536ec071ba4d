/**
 * Runs a real fleet through a month of rounds and daily backups, in which the maintainer renews every document. The
 * clock skips the idle time, so each scrape is taken once the services have caught up, and lasts until the next one.
 */
import { utimesSync } from 'node:fs';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal';
import { needsLinux, needsProgram } from '@secagg/test-support/platform';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { BackupMachine } from './support/backup-machine';
import { MonitoredFleet } from './support/monitored-fleet';
import { MINUTE_MS, Recording } from './support/recording';

jest.setTimeout(1_800_000);

const DAYS = 30;
const ROUND_DAYS = 2;
/** Every recorded state lasts for at least two steps, and most last for a day. */
const STEP_MINUTES = 30;
/** Only guards against hangs. */
const WAIT_LIMIT_MS = 180_000;

needsProgram(needsLinux(describe, 'systemd'), 'promtool')('a healthy fleet whose certificates live six days', () => {
  const events = new Set<string>();
  let fleet: MonitoredFleet;
  let machine: BackupMachine;

  async function listProblems(): Promise<unknown[]> {
    const statuses = await Promise.all([fleet.client.overview(), ...fleet.ids.map((id) => fleet.status(id))]);
    return statuses.flatMap(({ due = [] }) => due).filter(({ severity }) => severity !== 'note');
  }

  /** A scrape lasts for a day, so it must not catch a node in the moment before it loads a renewed document. */
  async function waitForDocuments(): Promise<void> {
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
  async function catchUp(): Promise<void> {
    let problems: unknown[] = [];
    await pollUntil(async () => {
      for (const event of (await fleet.operate('fleet maintain --once')).events as string[]) events.add(event);
      await fleet.waitForPolls();
      return (problems = await listProblems()).length === 0;
    }, WAIT_LIMIT_MS);
    expect(problems).toEqual([]);
    await waitForDocuments();
    await fleet.record();
  }

  async function backUp(): Promise<void> {
    expect(await machine.runJob(fleet.clock.environment)).toBeUndefined();
    // The file system does not follow the test's clock.
    const now = new Date(fleet.clock.nowMs);
    utimesSync(join(machine.backups, machine.list().at(-1) as string), now, now);
  }

  beforeAll(async () => {
    fleet = new MonitoredFleet();
    fleet.recording = new Recording(fleet.at('replay.json'), STEP_MINUTES);
    machine = new BackupMachine(fleet.at('machine'));
    fleet.program = findShippedProgram;
    await fleet.create({ options: `--every-s ${ROUND_DAYS * 86_400}`, environment: machine.environment });
    fleet.program = undefined;
    await fleet.operate('fleet renew --days 6');
    // A node polls for documents on its monotonic clock, which the test cannot advance.
    const { getNodeSetup } = fleet;
    fleet.getNodeSetup = (id) => {
      const { file, environment } = getNodeSetup(id);
      return { file, environment: { ...environment, SECAGG_DOCUMENTS_DIR: fleet.directory.path } };
    };
    await fleet.addNodes();
    await catchUp();
    for (let round = 0; round < DAYS / ROUND_DAYS; round++) {
      const dueMs = Date.parse((await fleet.client.overview()).clusters[0].next as string);
      for (let daysLeft = ROUND_DAYS - 1; daysLeft >= 0; daysLeft--) {
        fleet.clock.advanceTo(dueMs - daysLeft * DAY_MS - HOUR_MS);
        await backUp();
        await catchUp();
      }
      for (const id of fleet.ids) await fleet.observe(id, 1000);
      fleet.clock.advanceTo(dueMs);
      await fleet.finishRound(await fleet.waitForRound(round));
      fleet.clock.advance(MINUTE_MS);
      await catchUp();
    }
  });
  afterAll(() => fleet.close());

  it('has renewed its documents and rotated its backups', () => {
    const renewed = ['policy', 'coordinator', ...fleet.ids].map((name) => `renewed ${name}`);
    expect([...events]).toEqual(expect.arrayContaining([...renewed, 'signed freshness']));
    expect(machine.list()).toHaveLength(7);
  });

  it('raises no alert', () => fleet.recording.expectAlerts([]));
});
