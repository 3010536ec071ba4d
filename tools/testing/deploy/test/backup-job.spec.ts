/** Runs the command of the CronJob in deploy/kubernetes/backup.yaml as a process. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { parseAllDocuments } from 'yaml';
import { type Pod } from '../src/chart';
import { CLI_FUNCTION, readDeployText } from '../src/files';

interface CronJob {
  readonly spec: { readonly jobTemplate: { readonly spec: { readonly template: { readonly spec: Pod } } } };
}

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of the backup job');

(server ? describe : describe.skip)('the backup job', () => {
  const postgres = server as TestPostgres;
  const job = parseAllDocuments(readDeployText('kubernetes/backup.yaml'))[1].toJSON() as CronJob;
  const [shell, options, script] = job.spec.jobTemplate.spec.template.spec.containers[0].command ?? [];
  const AGES_IN_DAYS = { 'coordinator-old.backup': 8, 'coordinator-recent.backup': 6, 'other.backup': 8 };
  let directory: string;

  const runScript = (text: string, DATABASE_URL: string): number | null =>
    spawnSync(shell, [options, `${CLI_FUNCTION}\n${text}`], {
      cwd: directory,
      env: { PATH: process.env.PATH, DATABASE_URL },
    }).status;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-backup-job-'));
    for (const [name, days] of Object.entries(AGES_IN_DAYS)) {
      const time = Date.now() / 1000 - days * 86_400;
      writeFileSync(join(directory, name), '');
      utimesSync(join(directory, name), time, time);
    }
  });
  afterEach(() => rmSync(directory, { recursive: true }));
  afterAll(() => postgres.stop());

  it('replaces its old files with a backup that restores', () => {
    const url = postgres.createDatabase();
    execFileSync('psql', ['-Xc', 'CREATE TABLE journal (); CREATE TABLE schema_migrations ()', url]);
    expect(runScript(script, url)).toBe(0);
    const [created, ...retained] = readdirSync(directory).sort();
    expect(retained).toEqual(['coordinator-recent.backup', 'other.backup']);
    expect(runScript(`secagg restore --postgres ${created}`, postgres.createDatabase())).toBe(0);
  });

  it('fails and deletes nothing if the database is empty', () => {
    expect(runScript(script, postgres.createDatabase())).toBe(1);
    expect(readdirSync(directory).sort()).toEqual(Object.keys(AGES_IN_DAYS));
  });
});
