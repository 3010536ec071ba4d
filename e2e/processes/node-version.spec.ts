/** Checks the Node.js version guard in the built `secagg` executable. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const workspace = join(__dirname, '../..');
const { bin, engines } = JSON.parse(readFileSync(join(workspace, 'package.json'), 'utf8')) as {
  bin: { secagg: string };
  engines: { node: string };
};
const executable = join(workspace, bin.secagg);
const [major] = engines.node.replace('>=', '').split('.').map(Number);

function runAsVersion(version: string) {
  const preload = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  return spawnSync(process.execPath, ['--import', preload, executable, '--version'], { encoding: 'utf8' });
}

it.each(['18.20.5', `${major - 1}.9.0`])('reports the required version on Node.js %s', (version) => {
  const { status, stderr } = runAsVersion(version);
  expect(status).toBe(1);
  expect(stderr).toBe(`secagg: Node.js ${major} or later is required, but this is ${version}\n`);
});

it('runs on the oldest supported version', () => {
  expect(runAsVersion(`${major}.0.0`).status).toBe(0);
});

it('starts with a shebang and has no static imports', () => {
  const source = readFileSync(executable, 'utf8');
  expect(source).toMatch(/^#!\/usr\/bin\/env node\n/);
  expect(source).not.toMatch(/^import\b(?!\()|\bfrom ["']/m);
});
