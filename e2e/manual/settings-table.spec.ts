/**
 * Checks that the generated lists in docs/reference are current, and that the sources mention only the variables that
 * an executable lists.
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';

const workspace = join(__dirname, '../..');
const run = (script: string, args: string[], environment: Record<string, string> = {}) =>
  spawnSync(process.execPath, [join(workspace, script), ...args], {
    env: { PATH: process.env.PATH ?? '', ...environment },
    encoding: 'utf8',
  });
const listSettings = (script: string, ...args: string[]) =>
  JSON.parse(run(script, args).stdout) as { variable: string; field: string; description: string }[];

const apps = ['coordinator', 'router-node', 'parent'].map((app) => `dist/apps/${app}/main.js`);
const cli = 'dist/tools/cli/main.js';
checkPackagedPrograms();
const settingsByApp = Object.fromEntries(apps.map((app) => [app, listSettings(app, '--settings')]));
const appSettings = Object.values(settingsByApp).flat();
const rows = [...appSettings, ...listSettings(cli, 'settings')];

it('documents the settings exactly as the executables list them', () => {
  const { status, stderr } = run('tools/build/settings-table.mjs', ['--check']);
  expect(stderr).toBe('');
  expect(status).toBe(0);
});

it('documents commands, routes and privacy bounds as the source defines them', () => {
  expect(run('tools/build/reference-tables.mjs', ['--check'])).toMatchObject({ stderr: '', status: 0 });
});

it('describes every setting and derives its variable from its field', () => {
  for (const { variable, field, description } of rows) {
    expect({ variable, field, description }).toEqual({ variable, field, description: expect.stringMatching(/\w{3}/) });
    if (field !== '' && variable !== '' && variable !== 'DATABASE_URL')
      expect(variable).toBe(`SECAGG_${field.replace(/\./g, '_').replace(/[A-Z]/g, (c) => `_${c}`)}`.toUpperCase());
  }
});

function sources(folder: string): string[] {
  return readdirSync(join(workspace, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name === 'test' || entry.name === 'node_modules' ? [] : sources(path);
    return /(?<!\.spec)\.(ts|mjs)$/.test(entry.name) ? [path] : [];
  });
}

const listPages = (folder: string): string[] => readdirSync(join(workspace, folder)).map((name) => join(folder, name));

it('mentions no undocumented variable in sources or docs', () => {
  const known = new Set(rows.map(({ variable }) => variable));
  const found = ['apps', 'libs', 'tools']
    .flatMap(sources)
    .concat('README.md', 'docs/design/protocol.md', 'docs/design/annex.md')
    .concat(listPages('docs/reference'), listPages('docs/features'));
  const named = found.flatMap((path) =>
    [...readFileSync(join(workspace, path), 'utf8').matchAll(/\bSECAGG_[A-Z][A-Z_]*[A-Z]\b/g)].map(([name]) => ({
      path,
      name,
    })),
  );
  expect(named.length).toBeGreaterThan(20);
  const examples = /SECAGG_(COORDINATOR_)?(SERVICE_HOST|SERVICE_PORT|PORT)\b|_TCP_ADDR$|SECAGG_COORDINATOR_PORT/;
  expect(named.filter(({ name }) => !known.has(name) && !examples.test(name))).toEqual([]);
});

it.each(apps)('lists all settings in %s --help and rejects unknown arguments', (app) => {
  const { stdout, status } = run(app, ['--help']);
  expect(status).toBe(0);
  for (const { variable } of settingsByApp[app]) expect(stdout).toContain(variable);
  for (const args of [['--chek-config'], ['start']]) {
    const refused = run(app, args);
    expect([refused.status, refused.stderr.trim().split('\n').length]).toEqual([64, 1]);
  }
});

it("ignores service variables in the CLI's environment", () => {
  const environment = Object.fromEntries(appSettings.map(({ variable }) => [variable || 'SECAGG_ID', 'x']));
  environment.SECAGG_GROUP_ACCESS = 'true';
  const { stderr } = run(cli, ['backup', '--postgres', 'nowhere'], environment);
  expect(stderr).toBe('secagg: config: DATABASE_URL is not a postgres:// URL\n');
});

it('rejects a misspelt CLI variable', () => {
  const { stderr, status } = run(cli, ['backup', '--postgres', 'nowhere'], { SECAGG_STORE_KEYFILE: '/k' });
  expect(stderr).toBe('secagg: config: SECAGG_STORE_KEYFILE: unknown variable (do you mean SECAGG_STORE_KEY_FILE?)\n');
  expect(status).toBe(78);
});
