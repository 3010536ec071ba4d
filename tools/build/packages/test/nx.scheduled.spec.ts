/** Uses Nx's own commands in a fresh clone of the last commit, as CONTRIBUTING.md and "Add a project" describe them. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import { cloneWorkspace, environment, run } from './installed-package';

jest.setTimeout(1_500_000);

const START_LIMIT_MS = 600_000;
const NX = 'node_modules/nx/dist/bin/nx.js';
const directory = mkdtempSync(join(tmpdir(), 'secagg-nx-'));
const clone = join(directory, 'repository');
// The variables of the Nx process that started this spec would point to the original workspace.
const inherited = Object.entries(environment).filter(([name]) => !/^(NX|SECAGG)_/.test(name));
const env = { ...Object.fromEntries(inherited), NX_ISOLATE_PLUGINS: 'false', NX_TUI: 'false', FORCE_COLOR: '0' };

/** Returns both output streams, because Jest reports on stderr. */
async function npx(args: readonly string[], variables: Record<string, string> = {}): Promise<string> {
  const options = { cwd: clone, env: { ...env, ...variables }, maxBuffer: 1e8 };
  try {
    const { stdout, stderr } = await promisify(execFile)('npx', ['--no', '--', ...args], options);
    return stdout + stderr;
  } catch (error) {
    const { stdout, stderr } = error as { stdout: string; stderr: string };
    throw new Error(`npx ${args.join(' ')} failed:\n${stdout}${stderr}`, { cause: error });
  }
}

/** Runs `nx serve` until the URL responds, and returns the response's body. */
async function serve(args: readonly string[], url: string, variables: Record<string, string>): Promise<string> {
  const options = { cwd: clone, env: { ...env, ...variables } };
  const nx = spawn(process.execPath, [NX, 'serve', ...args], { ...options, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(nx, 'exit');
  const request = (): Promise<Response | undefined> => fetch(url).catch(() => undefined);
  try {
    await until(async () => nx.exitCode !== null || (await request())?.ok === true, START_LIMIT_MS);
    return await (await fetch(url)).text();
  } finally {
    nx.kill();
    await exited;
    await until(async () => (await request()) === undefined);
  }
}

function edit(file: string, change: (text: string) => string): void {
  writeFileSync(join(clone, file), change(readFileSync(join(clone, file), 'utf8')));
}

function useDefaults(directory: string, target: string): void {
  edit(`${directory}/project.json`, (text) => {
    const project = JSON.parse(text);
    return JSON.stringify({ ...project, targets: { ...project.targets, [target]: {} } });
  });
}

const listChanges = (): Promise<string> => run(clone, 'git', 'status', '--porcelain');

beforeAll(async () => {
  await cloneWorkspace(directory);
  await run(clone, 'npm', 'ci', '--include=dev', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error');
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

it('runs a spec with Jest before anything is built', async () => {
  expect(await npx(['jest', '--config', 'jest.config.cjs', 'local-vector-fleet.spec'])).toContain('1 passed, 1 total');
});

it.each(['router-node', 'coordinator'])('serves %s in a fleet that Git ignores', async (app) => {
  const port = String(await freePort());
  const coordinator = app === 'router-node' && { SECAGG_COORDINATOR_URL: `http://127.0.0.1:${await freePort()}` };
  await serve([app], `http://127.0.0.1:${port}/healthz`, { SECAGG_PORT: port, ...coordinator });
  expect(await listChanges()).toBe('');
});

it('fails if a served app fails', async () => {
  await expect(npx(['nx', 'serve', 'coordinator'], { SECAGG_CONFIG: 'missing.json' })).rejects.toThrow('missing.json');
});

describe('after generating a service and a library', () => {
  beforeAll(async () => {
    const commands =
      readFileSync(join(clone, 'docs/contributing/changes.md'), 'utf8').match(/(?<=^npx )nx g .*/gm) ?? [];
    expect(commands).toHaveLength(2);
    for (const command of commands) await npx(command.split(' '));
    await run(clone, 'git', 'restore', 'package.json', 'package-lock.json', 'nx.json');
    const imports = "import { greeting } from '@secagg/greeting';\nimport { signalKey } from '@secagg/schema';\n";
    const service = `import express from 'express';
${imports}
express()
  .get('/', (_, response) => response.json({ message: signalKey(greeting(), 'code') }))
  .listen(Number(process.env['PORT']), '127.0.0.1');
`;
    writeFileSync(join(clone, 'apps/hello/src/main.ts'), service);
    useDefaults('apps/hello', 'serve');
    useDefaults('libs/service/greeting', 'test');
    const test = "it('imports both libraries', () => expect(signalKey(greeting(), 'code')).toBe('greeting:code'));\n";
    writeFileSync(join(clone, 'apps/hello/src/main.spec.ts'), `${imports}\n${test}`);
    edit('libs/service/greeting/package.json', (text) => {
      const manifest = {
        ...JSON.parse(text),
        exports: { '.': './src/index.ts' },
        dependencies: { '@secagg/schema': '*' },
      };
      return `${JSON.stringify(manifest, null, 2)}\n`;
    });
    edit('libs/service/greeting/src/lib/greeting.ts', (text) => {
      const source = text.replace("'greeting'", "splitSignalKey('greeting:code').model");
      return `import { splitSignalKey } from '@secagg/schema';\n\n${source}`;
    });
    await run(clone, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error');
    await npx(['oxfmt', 'apps/hello/project.json', 'libs/service/greeting/project.json']);
  });

  it('has changed only the lock file outside their directories', async () => {
    expect((await listChanges()).match(/^ M .*/gm)).toEqual([' M package-lock.json']);
  });

  it('builds them and the coordinator', async () => {
    await npx(['nx', 'run-many', '-t', 'build', '-p', 'hello,greeting,coordinator', '--skipNxCache']);
    const script = "require('./dist/libs/service/greeting').greeting()";
    expect(await run(clone, process.execPath, '-p', script)).toBe('greeting\n');
    expect(await run(clone, process.execPath, 'dist/apps/coordinator/main.js', '--help')).toContain('Usage:');
  });

  it('serves the service', async () => {
    const variables = { PORT: String(await freePort()) };
    const body = await serve(['hello'], `http://127.0.0.1:${variables.PORT}`, variables);
    expect(body).toBe('{"message":"greeting:code"}');
  });

  it.each(['hello', 'greeting'])('runs only the spec of %s', async (project) => {
    expect(await npx(['nx', 'test', project])).toMatch(/Test Suites: +1 passed, 1 total/);
  });

  it.each(
    [
      ['nx', 'run', 'workspace:typecheck-all'],
      ['oxlint', 'apps/hello', 'libs/service/greeting'],
      ['eslint', '--max-warnings=0', 'apps/hello', 'libs/service/greeting'],
      ['oxfmt', '--check'],
      ['knip', '--no-progress'],
    ].map((args) => ({ args })),
  )('passes $args', async ({ args }) => {
    await npx(args);
  });
});
