/** Runs the prover in processes whose V8 lacks features of the processor, as it does on some virtual machines. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { listRegistryPackages } from '@secagg/test-support/packages';

interface Selection {
  readonly kind: string;
  readonly isFused: boolean;
  readonly digest: string;
}

const [{ text: program }] = buildSync({
  entryPoints: [join(__dirname, 'kernel-program.ts')],
  tsconfig: join(__dirname, '../../../../tsconfig.base.json'),
  bundle: true,
  platform: 'node',
  external: listRegistryPackages(join(__dirname, '../../../..')),
  define: { 'import.meta.url': JSON.stringify(__filename) },
  write: false,
}).outputFiles;

const run = (prelude: string, ...flags: string[]): Selection =>
  JSON.parse(
    execFileSync(process.execPath, [...flags, '-'], { cwd: __dirname, input: prelude + program, encoding: 'utf8' }),
  ) as Selection;

const native = run('');
const hasFusion =
  process.arch === 'arm64' || (process.platform === 'linux' && /\bfma\b/.test(readFileSync('/proc/cpuinfo', 'utf8')));

(hasFusion ? it : it.skip)('uses the fused multiply-add of a processor that has one', () => {
  expect(native).toMatchObject({ kind: 'simd', isFused: true });
});

it('gives the same bytes if the runtime rejects relaxed SIMD', () => {
  expect(run('WebAssembly.validate = () => false;')).toEqual({ ...native, kind: 'scalar', isFused: false });
});

// V8 has such flags only for x86.
(process.arch === 'x64' ? it : it.skip).each([
  { feature: 'fma3', kind: 'simd' },
  { feature: 'sse4-1', kind: 'scalar' },
])('gives the same bytes with the $kind build without $feature', ({ feature, kind }) => {
  expect(run('', `--no-enable-${feature}`)).toEqual({ ...native, kind, isFused: false });
});
