/** Follows the daily backups of a real coordinator through failures, losses, restores and a move. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { parseBackupName } from '@secagg/host/backups/backup-files';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { needsLinux, needsProgram } from '@secagg/test-support/platform';
import { freePort } from '@secagg/test-support/ports';
import { writeMonitorToken } from '@secagg/test-support/monitor-token';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { type Environment } from '../support/services';
import { BackupMachine } from './support/backup-machine';
import { panels, recordAnHour, scrape } from './support/recording';

jest.setTimeout(600_000);

const ALERTS: Readonly<Record<string, string>> = {
  backup_failed: 'SecaggBackupFailing',
  backup_overdue: 'SecaggBackupFailing',
  database_replaced: 'SecaggDatabaseReplaced',
};

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping its daily backups');
afterAll(() => server?.stop());

const withTools = needsProgram(needsLinux(describe, 'systemd'), 'promtool');

for (const store of ['SQLite', 'PostgreSQL'])
  (store === 'SQLite' || server ? withTools : describe.skip)(`the daily backups of ${store}`, () => {
    let fleet: Fleet;
    let machine: BackupMachine;
    let monitorPort: number;
    let database: Environment;
    let databases = 0;
    let lastGood: { name: string; content: Buffer };

    const createDatabase = (kind = store): Environment =>
      kind === 'SQLite'
        ? { SECAGG_DATA_DIR: fleet.at(`data-${++databases}`) }
        : { DATABASE_URL: String(server?.createDatabase()) };
    const locate = (name: string): string => join(machine.backups, name);
    const getLatest = (): string => machine.list().at(-1) as string;
    const getId = (name: string): string | undefined => parseBackupName(name)?.databaseId;
    /** A coordinator on PostgreSQL does not follow the test's clock. */
    const getClock = (): Environment => (store === 'SQLite' ? fleet.clock.environment : {});

    async function restart(next: Environment): Promise<void> {
      await fleet.coordinator?.stop();
      machine.clearRuntimeDirectory();
      database = next;
      const monitor = {
        SECAGG_MONITOR_HOST: '127.0.0.1',
        SECAGG_MONITOR_PORT: String(monitorPort),
        SECAGG_MONITOR_TOKEN_FILE: writeMonitorToken(fleet.root),
      };
      await fleet.startCoordinator({ ...database, ...machine.environment, ...monitor }, findShippedProgram);
    }

    async function restore(file: string, next = createDatabase()): Promise<void> {
      await fleet.coordinator?.stop();
      const args = [findShippedProgram('cli'), 'restore', file, next.SECAGG_DATA_DIR ?? '--postgres'];
      const env = { PATH: process.env.PATH, ...next };
      await promisify(execFile)(process.execPath, [...args, '--assume-rounds', '10'], { env });
      await restart(next);
    }

    async function backUp(count = 1): Promise<void> {
      for (let i = 0; i < count; i++) expect(await machine.runJob(getClock())).toBeUndefined();
    }

    function runStatus(): ReturnType<typeof secagg> {
      process.chdir(fleet.root);
      return secagg('status', '--json');
    }

    const record = async () =>
      recordAnHour(fleet.at('replay.json'), 0, 'coordinator', await scrape(`http://127.0.0.1:${monitorPort}`));

    /** Checks `secagg status` and the alerts, and returns the problems' details. */
    async function expectProblems(...reasons: string[]): Promise<string> {
      const { due } = JSON.parse((await runStatus()).out) as { due: Record<string, string>[] };
      const problems = due.filter(({ reason }) => reason in ALERTS);
      expect(problems).toMatchObject(reasons.map((reason) => ({ reason, severity: 'due' })));
      const alerts = reasons.map((reason) => ALERTS[reason]);
      await (await record()).expectAlerts(alerts, `alertname=~"${Object.values(ALERTS).join('|')}"`);
      return problems.map(({ detail }) => detail).join();
    }

    beforeAll(async () => {
      fleet = new Fleet();
      machine = new BackupMachine(fleet.at('machine'));
      monitorPort = await freePort();
      await fleet.initialise({ options: '--models m', hasPeriods: false });
      await restart(createDatabase());
      await fleet.enrol();
      await fleet.startNodes();
      await fleet.runRound();
      for (const id of fleet.ids) await fleet.stopNode(id);
    });
    afterAll(() => fleet.close());

    it('retains seven files without an alarm', async () => {
      await backUp(8);
      await expectProblems();
      expect(machine.list().map(getId)).toEqual(Array(7).fill(expect.stringMatching(/^[0-9a-f]{8}$/)));
    });

    it('reports a killed job, and deletes nothing', async () => {
      const before = machine.list();
      // This wrapper kills the job after the data has been written, and before the file gets its name.
      mkdirSync(fleet.at('bin'));
      const wrapper = `#!/bin/sh\nPATH='${process.env.PATH}' prlimit "$@" && kill -9 $PPID\n`;
      writeFileSync(fleet.at('bin/prlimit'), wrapper, { mode: 0o755 });
      const failure = await machine.runJob({ ...getClock(), PATH: `${fleet.at('bin')}:${process.env.PATH}` });
      expect(failure).toMatchObject({ signal: 'SIGKILL' });
      expect(machine.list()).toEqual([...before, expect.stringMatching(/\.new$/)]);
      await expectProblems('backup_failed');
    });

    it('ends that alarm with the next backup', async () => {
      await backUp();
      expect(machine.list()).toEqual(Array(7).fill(expect.stringMatching(/\.backup$/)));
      await expectProblems();
    });

    it('reports a timer that has made no backup for 28 hours', async () => {
      const time = new Date(Date.now() - 28 * HOUR_MS);
      utimesSync(locate(getLatest()), time, time);
      await expectProblems('backup_overdue');
      const panel = panels.find(({ title }) => title === 'Age of latest backup');
      await (await record()).expectValue(`round(${panel?.targets?.[0].expr} / 3600)`, 28);
    });

    it('reports nothing while the timer is disabled', async () => {
      renameSync(machine.timerLink, fleet.at('link'));
      await expectProblems();
      await (await record()).expectValue('count({__name__=~"federation_backup_problem"}) or vector(0)', 0);
      renameSync(fleet.at('link'), machine.timerLink);
      await backUp();
    });

    it('names the last good file as soon as the coordinator starts empty', async () => {
      lastGood = { name: getLatest(), content: readFileSync(locate(getLatest())) };
      await restart(createDatabase());
      expect(await expectProblems('database_replaced')).toContain(lastGood.name);
    });

    it('retains that file after eight more backups', async () => {
      await backUp(8);
      expect(machine.list()).toHaveLength(8);
      expect(readFileSync(locate(lastGood.name)).equals(lastGood.content)).toBe(true);
      expect(await expectProblems('database_replaced')).toContain(lastGood.name);
    });

    it('still reports the loss after a restore of the wrong file', async () => {
      await restore(locate(getLatest()));
      await expectProblems('database_replaced');
    });

    it('has its results and no alarm after a restore of that file', async () => {
      await restore(locate(lastGood.name));
      expect((await fleet.client.overview()).clusters[0].published).toMatchObject({ round: 1 });
      await expectProblems();
      await backUp();
      expect(getId(getLatest())).toBe(getId(lastGood.name));
      await expectProblems();
    });

    if (store === 'SQLite')
      (server ? it : it.skip)('continues its series after a move to PostgreSQL', async () => {
        await restore(locate(getLatest()), createDatabase('PostgreSQL'));
        await backUp();
        expect(readFileSync(locate(getLatest()), 'latin1').slice(0, 5)).toBe('PGDMP');
        expect(getId(getLatest())).toBe(getId(lastGood.name));
        await expectProblems();
      });

    it('ends the alarm of another loss once its files are removed', async () => {
      await restart(createDatabase());
      await backUp();
      const current = getId(getLatest());
      await expectProblems('database_replaced');
      for (const name of machine.list()) if (getId(name) !== current) rmSync(locate(name));
      await expectProblems();
    });
  });
