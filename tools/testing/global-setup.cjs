/** Compiles the WebAssembly kernels if they are missing or outdated, so that Jest also runs without Nx. */
const { execFileSync } = require('node:child_process');
const { readdirSync, statSync } = require('node:fs');
const { join } = require('node:path');

const library = join(__dirname, '../../libs/crypto');
const getModifiedTime = (...path) => statSync(join(library, ...path), { throwIfNoEntry: false })?.mtimeMs ?? 0;

module.exports = function compileKernels() {
  const compiledMs = getModifiedTime('src/kernel.generated.ts');
  const sources = readdirSync(join(library, 'assembly'));
  if (sources.every((source) => getModifiedTime('assembly', source) <= compiledMs)) return;
  execFileSync(process.execPath, [join(__dirname, '../build/build-kernels.mjs')], { stdio: 'inherit' });
};
