/** Tests the scripts that connect npm to Nx. */
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { root } from './tree';

let directory: string;
beforeEach(() => {
  directory = realpathSync(mkdtempSync(join(tmpdir(), 'secagg build ')));
});
afterEach(() => rmSync(directory, { recursive: true }));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(directory, path)), { recursive: true });
  writeFileSync(join(directory, path), text);
}

describe('tools/run.mjs', () => {
  /** A stand-in for Nx that writes to stdout, and fails if two copies overlap or the target is `broken:build`. */
  const nx = `
    const fs = require('node:fs');
    console.log('output of Nx');
    fs.mkdirSync('building');
    setTimeout(() => fs.rmdirSync('building'), 100);
    if (process.argv[3] === 'broken:build') process.exitCode = 3;`;
  const getArguments = (...args: string[]) => [join(directory, 'tools/run.mjs'), ...args];
  const run = (...args: string[]) => spawnSync(process.execPath, getArguments(...args), { encoding: 'utf8' });

  beforeEach(() => {
    for (const path of ['tools/run.mjs', 'tools/build/lock.mjs', 'tools/build/npm.mjs'])
      cpSync(join(root, path), join(directory, path));
    write('node_modules/nx/dist/bin/nx.js', nx);
    write('echo.js', 'console.log(JSON.stringify([process.cwd(), ...process.argv.slice(2)]))');
  });

  it('passes arguments verbatim, in the directory where npm was called', () => {
    write('package.json', JSON.stringify({ scripts: { echo: 'node tools/run.mjs app:build echo.js' } }));
    const cwd = join(directory, 'tools');
    const args = ['two words', '$HOME', '"', '', '--', '--help'];
    const stdout = execFileSync('npm', ['run', '--silent', 'echo', '--', ...args], { cwd, stdio: 'pipe' });
    expect(JSON.parse(stdout.toString())).toEqual([cwd, ...args]);
  });

  it.each([
    ['notice', 'Building what has changed with `nx run app:build` ...\n'],
    ['silent', ''],
  ])('announces a rebuild according to the log level %s', (level, stderr) => {
    write('.nx/cache/earlier-build', '');
    const options = { env: { ...process.env, npm_config_loglevel: level }, encoding: 'utf8' } as const;
    expect(spawnSync(process.execPath, getArguments('app:build'), options)).toMatchObject({ stdout: '', stderr });
  });

  it('exits with the status of the script', () => {
    write('fail.js', 'process.exit(7)');
    expect(run('app:build', 'fail.js').status).toBe(7);
  });

  it('reports a failed build on stderr and skips the script', () => {
    expect(run('broken:build', 'echo.js')).toMatchObject({
      status: 3,
      stdout: '',
      stderr: expect.stringContaining('output of Nx') as unknown,
    });
    expect(existsSync(join(directory, 'tmp/build.lock'))).toBe(false);
  });

  it('forwards signals to the script', async () => {
    write('wait.js', "process.on('SIGTERM', () => process.exit(9)); setInterval(() => {}, 1000); console.log()");
    const child = spawn(process.execPath, getArguments('app:build', 'wait.js'));
    await once(child.stdout, 'data');
    child.kill('SIGTERM');
    expect(await once(child, 'close')).toEqual([9, null]);
  });

  it('runs concurrent builds one at a time', async () => {
    const runs = [1, 2, 3].map(() => promisify(execFile)(process.execPath, getArguments('app:build')));
    await expect(Promise.all(runs)).resolves.toHaveLength(3);
  });

  it('takes over the lock of a killed build', () => {
    write('tmp/build.lock', String(run('app:build').pid));
    expect(run('app:build').status).toBe(0);
  });
});

describe('tools/build/copy-changed.mjs', () => {
  it('replaces changed files, removes obsolete ones and leaves the rest', () => {
    for (const name of ['same', 'nested/changed', 'obsolete']) write(`to/${name}`, 'old');
    write('from/same', 'old');
    write('from/nested/changed', 'new');
    const before = statSync(join(directory, 'to/same'));
    execFileSync(process.execPath, [join(root, 'tools/build/copy-changed.mjs'), 'from', 'to'], { cwd: directory });
    expect(readdirSync(join(directory, 'to')).sort()).toEqual(['nested', 'same']);
    expect(readFileSync(join(directory, 'to/nested/changed'), 'utf8')).toBe('new');
    expect(statSync(join(directory, 'to/same'))).toMatchObject({ ino: before.ino, mtimeMs: before.mtimeMs });
  });
});
