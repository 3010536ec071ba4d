// Archives the programs and library exports of a commit, for backward-compatibility tests. Run it for each release,
// and add the commit to `RELEASES` in tools/testing/testbed/src/last-release.ts:
//
//   node tools/build/keep-release.mjs [COMMIT]
//
// Like all test bundles, the archived programs use the currently installed dependencies.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, constants } from 'node:zlib';
import { build } from 'esbuild';
import { exportedNames } from './exported-names.mjs';

const here = dirname(fileURLToPath(import.meta.url));
const workspace = join(here, '../..');
const git = (...args) => execFileSync('git', args, { cwd: workspace, maxBuffer: 2 ** 30 });

const commit = git('rev-parse', process.argv[2] ?? 'HEAD')
  .toString()
  .trim();
const directory = mkdtempSync(join(tmpdir(), 'secagg-release-'));
execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) });
symlinkSync(join(workspace, 'node_modules'), join(directory, 'node_modules'));
// Earlier releases have a different directory layout.
const findPath = (...paths) => paths.find((path) => existsSync(join(directory, path)));
const buildKernels = findPath('tools/build/build-kernels.mjs', 'tools/build-kernels.mjs');
execFileSync(process.execPath, [buildKernels], { cwd: directory });

const files = {};
for (const project of ['apps/coordinator', 'apps/router-node', 'apps/parent', findPath('apps/cli', 'tools/cli')]) {
  const app = basename(project);
  const source = join(directory, project, 'src');
  const { outputFiles } = await build({
    entryPoints: readdirSync(source)
      .filter((name) => name === 'main.ts' || name.endsWith('-worker.ts'))
      .map((name) => join(source, name)),
    outdir: join(directory, 'out'),
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    packages: 'external',
    minifyWhitespace: true,
    minifySyntax: true,
    tsconfig: join(directory, 'tsconfig.base.json'),
    write: false,
  });
  for (const { path, text } of outputFiles) files[`${app}/${path.slice(join(directory, 'out').length + 1)}`] = text;
}
const exported = exportedNames(directory);
rmSync(directory, { recursive: true });

const kept = join(here, `../testing/testbed/releases/${commit.slice(0, 8)}.json.br`);
const content = Buffer.from(JSON.stringify({ commit, files, exported }));
const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_SIZE_HINT]: content.length };
writeFileSync(kept, brotliCompressSync(content, { params }));
console.log(`${commit}: ${readFileSync(kept).length} bytes`);
