// Archives the programs and the client of a commit, for compatibility tests. Run it for each
// release, and add the commit to `RELEASES` in tools/testing/testbed/src/last-release.ts:
//
//   node tools/build/keep-release.mjs [COMMIT]
//
// Like all test bundles, the archived programs use the currently installed dependencies.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { build } from 'esbuild';
import { root } from './declarations.mjs';
import { NODE_BUNDLE, TOOL_BUNDLE } from './node-bundle.mjs';

const git = (...args) => execFileSync('git', args, { cwd: root, maxBuffer: 2 ** 30 });

const commit = git('rev-parse', process.argv[2] ?? 'HEAD')
  .toString()
  .trim();
const directory = mkdtempSync(join(tmpdir(), 'secagg-release-'));
execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) });
symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction');
// Earlier releases have a different directory layout.
const findPath = (...paths) => paths.find((path) => existsSync(join(directory, path)));
const buildKernels = findPath('tools/build/build-kernels.mjs', 'tools/build-kernels.mjs');
execFileSync(process.execPath, [buildKernels], { cwd: directory });

const files = {};
const outdir = join(directory, 'out');
async function addBundle(name, options) {
  const { outputFiles } = await build({
    ...NODE_BUNDLE,
    outdir,
    packages: 'external',
    minifyWhitespace: true,
    minifySyntax: true,
    tsconfig: join(directory, 'tsconfig.base.json'),
    write: false,
    ...options,
  });
  for (const { path, text } of outputFiles) files[`${name}/${path.slice(outdir.length + 1)}`] = text;
}

for (const project of ['apps/coordinator', 'apps/router-node', 'apps/parent', findPath('apps/cli', 'tools/cli')]) {
  const source = join(directory, project, 'src');
  const entryPoints = readdirSync(source)
    .filter((name) => name === 'main.ts' || name.endsWith('-worker.ts'))
    .map((name) => join(source, name));
  await addBundle(basename(project), { entryPoints, splitting: true, banner: TOOL_BUNDLE.banner });
}
await addBundle('client', {
  entryPoints: [join(directory, 'libs/client/src/index.ts')],
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
});
rmSync(directory, { recursive: true });

const kept = join(root, `tools/testing/testbed/releases/${commit.slice(0, 8)}.json.br`);
const content = Buffer.from(JSON.stringify({ commit, files }));
const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_SIZE_HINT]: content.length };
writeFileSync(kept, brotliCompressSync(content, { params }));
console.log(`${commit}: ${readFileSync(kept).length} bytes`);
