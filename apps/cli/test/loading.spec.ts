/** Checks which code the shipped command loads, because loading dominates the CPU time of a short command. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { claimUnreachableUrl, getPort, listen } from '@secagg/test-support/ports';
import { loadSilentProgram, secagg } from './support/secagg';

const directory = mkdtempSync(join(tmpdir(), 'secagg-loading-'));
afterAll(() => rmSync(directory, { recursive: true }));

const RECORDER = `
  const urls = [];
  require('node:module').registerHooks({ load: (url, context, next) => (urls.push(url), next(url, context)) });
  process.on('exit', () => require('node:fs').writeFileSync('loaded.json', JSON.stringify(urls)));`;

/** Runs the shipped command. `sources` has the paths of the files that it has loaded, directly or as part of a chunk. */
async function runShipped(args: readonly string[], variables: NodeJS.ProcessEnv = {}) {
  writeFileSync(join(directory, 'recorder.cjs'), RECORDER);
  const line = ['--require', './recorder.cjs', findShippedProgram('cli'), ...args];
  const options = { cwd: directory, env: { SystemRoot: process.env.SystemRoot, ...variables } };
  const [status, out, err] = await new Promise<[unknown, string, string]>((resolve) =>
    execFile(process.execPath, line, options, (error, stdout, stderr) => resolve([error?.code ?? 0, stdout, stderr])),
  );
  const urls: string[] = JSON.parse(readFileSync(join(directory, 'loaded.json'), 'utf8'));
  const sources = urls.flatMap((url): string[] => {
    if (url.includes('/node_modules/')) return [url];
    return url.startsWith('file:') ? JSON.parse(readFileSync(`${fileURLToPath(url)}.map`, 'utf8')).sources : [];
  });
  return { status, out: out.trimEnd(), err, sources };
}

/** Returns the distinct texts that the pattern matches, in alphabetical order. */
const listMatches = (sources: readonly string[], pattern: RegExp): string[] =>
  [...new Set(sources.flatMap((path) => pattern.exec(path)?.[0] ?? []))].sort();
const COMMANDS = /(?<=apps\/cli\/src\/commands\/).*/;
const PACKAGES = /(?<=node_modules\/)[^/]+(?!.*node_modules)/;

describe.each(['--help', '--version'])('secagg %s', (option) => {
  it('loads no command, schema or package except Commander', async () => {
    const { status, sources } = await runShipped([option]);
    expect(status).toBe(0);
    expect(listMatches(sources, COMMANDS)).toEqual(['help.ts', 'table.ts']);
    expect(listMatches(sources, PACKAGES)).toEqual(['commander']);
    expect(listMatches(sources, /libs\/(service\/)?[^/]+/)).toEqual(['libs/service/host']);
  });
});

it('prints the same overview as the complete program', async () => {
  // The shipped command finds the manual relative to its bundle.
  const omitManual = (text: string): string => text.split('\nThe manual')[0].trimEnd();
  const { out } = await runShipped(['--help']);
  expect(omitManual(out)).toBe((await loadSilentProgram()).helpInformation().trimEnd());
});

it('loads every command for the completion script', async () => {
  expect((await runShipped(['completion', 'bash'])).out).toBe((await secagg('completion', 'bash')).out);
});

it('describes every command', async () => {
  const { commands } = await loadSilentProgram();
  expect(commands.filter((command) => command.description() === '').map((command) => command.name())).toEqual([]);
});

describe('secagg status', () => {
  it('loads no other command, and only a part of undici', async () => {
    const { err, sources } = await runShipped(['status', await claimUnreachableUrl()]);
    expect(err).toMatch(/^secagg: unavailable: /);
    expect(listMatches(sources, COMMANDS)).toEqual(['command.ts', 'help.ts', 'status.ts', 'table.ts']);
    expect(listMatches(sources, /undici\/(index|lib\/dispatcher\/pool)\.js/)).toEqual([
      'undici/lib/dispatcher/pool.js',
    ]);
    expect(listMatches(sources, /protobufjs|post-quantum|gateway-formats|src\/(installer|preview)/)).toEqual([]);
    // An import of a value from the protocol's index would load its classes too.
    expect(listMatches(sources, /protocol\/src\/local\/aggregator-.*/)).toEqual([]);
  });

  it('can open a tunnel with that part', async () => {
    const targets = new Set<string | undefined>();
    const proxy = createServer().on('connect', ({ url }, socket) => {
      targets.add(url);
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    });
    await listen(proxy);
    const { err } = await runShipped(['status', 'https://fleet.invalid'], {
      HTTPS_PROXY: `http://127.0.0.1:${getPort(proxy)}`,
    });
    proxy.close();
    expect([...targets]).toEqual(['fleet.invalid:443']);
    expect(err).toContain('403');
  });
});
