/**
 * Compiles libs/crypto/assembly to WebAssembly, with and without SIMD, and embeds both in a TypeScript module. Does
 * nothing if the module is up to date.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const sources = ['rlwe', 'pad'].map((name) => join(root, `libs/crypto/assembly/${name}.ts`));
const target = join(root, 'libs/crypto/src/kernel.generated.ts');

export async function buildKernels() {
  if (existsSync(target) && sources.every((source) => statSync(target).mtimeMs > statSync(source).mtimeMs)) return;
  const { main } = await import('assemblyscript/asc');
  const directory = mkdtempSync(join(tmpdir(), 'secagg-kernels-'));
  try {
    const compiled = [];
    for (const [name, simd] of [
      ['simdModule', 'enable'],
      ['scalarModule', 'disable'],
    ]) {
      const out = join(directory, `${name}.wasm`);
      const options = ['-O3', '--runtime', 'stub', '--noAssert', `--${simd}`, 'simd', '--outFile', out];
      const { error, stderr } = await main([...sources, ...options]);
      if (error) throw new Error(`${error.message}\n${stderr.toString()}`);
      compiled.push(`export const ${name} =\n  '${readFileSync(out).toString('base64')}';\n`);
    }
    writeFileSync(
      target,
      `/** Generated from libs/crypto/assembly by tools/build/build-kernels.mjs. */\n${compiled.join('')}`,
    );
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await buildKernels();
