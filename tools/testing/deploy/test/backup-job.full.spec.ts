/** Runs the command of the CronJob in deploy/kubernetes/backup.yaml as a process. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { IDENTITY_ROW } from '@secagg/host/backups/backup-files';
import { parseAllDocuments } from 'yaml';
import { type Pod } from '../src/chart';
import { CLI_FUNCTION, readDeployText } from '../src/files';

interface CronJob {
  readonly spec: { readonly jobTemplate: { readonly spec: { readonly template: { readonly spec: Pod } } } };
}

/** A file of release 0.16.0, whose database is unknown. */
const OTHER_FILE = 'coordinator-20270101T031700Z.backup';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of the backup job');

(server ? describe : describe.skip)('the backup job', () => {
  const postgres = server as TestPostgres;
  const job = parseAllDocuments(readDeployText('kubernetes/backup.yaml'))[1].toJSON() as CronJob;
  const [shell, options, script] = job.spec.jobTemplate.spec.template.spec.containers[0].command ?? [];
  let directory: string;

  const runScript = (text: string, DATABASE_URL: string): number | null =>
    spawnSync(shell, [options, `${CLI_FUNCTION}\n${text}`], {
      cwd: directory,
      env: { PATH: process.env.PATH, DATABASE_URL },
    }).status;

  /** Creates the coordinator's tables that the job needs. */
  function createDatabase(identity: string): string {
    const url = postgres.createDatabase();
    const tables =
      'CREATE TABLE journal (); CREATE TABLE schema_migrations (); CREATE TABLE snapshots (name text, body bytea)';
    execFileSync('psql', ['-Xc', `${tables}; INSERT INTO snapshots VALUES ('${IDENTITY_ROW}', '${identity}')`, url]);
    return url;
  }

  function setAge(name: string, days: number): void {
    const time = Date.now() / 1000 - days * 86_400;
    utimesSync(join(directory, name), time, time);
  }

  /** Runs the job, and makes its file look as if it were from an earlier day. */
  function backUp(url: string, daysAgo: number): string {
    const before = readdirSync(directory);
    expect(runScript(script, url)).toBe(0);
    const created = String(readdirSync(directory).find((name) => !before.includes(name)));
    const name = created.replace(/\d{8}T\d{6}Z/, `${daysAgo}-days-ago`);
    renameSync(join(directory, created), join(directory, name));
    setAge(name, daysAgo);
    return name;
  }

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-backup-job-'));
    writeFileSync(join(directory, OTHER_FILE), '');
    setAge(OTHER_FILE, 8);
  });
  afterEach(() => rmSync(directory, { recursive: true }));
  afterAll(() => postgres.stop());

  it('replaces its old files with a backup that restores', () => {
    const url = createDatabase('a');
    const recent = backUp(url, 6);
    backUp(url, 8);
    const created = backUp(url, 0);
    expect(readdirSync(directory).sort()).toEqual([created, recent, OTHER_FILE].sort());
    expect(runScript(`secagg restore --postgres ${created}`, postgres.createDatabase())).toBe(0);
  });

  it('retains the old files of another database', () => {
    const lost = backUp(createDatabase('a'), 8);
    backUp(createDatabase('b'), 0);
    expect(readdirSync(directory)).toContain(lost);
  });

  it('fails and deletes nothing if the database is empty', () => {
    const old = backUp(createDatabase('a'), 8);
    expect(runScript(script, postgres.createDatabase())).toBe(1);
    expect(readdirSync(directory).sort()).toEqual([old, OTHER_FILE].sort());
  });
});
