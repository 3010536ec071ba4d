// Stores a release's fleets for all later tests, and replaces the archived programs with that release's:
//
//   node tools/build/keep-release.mjs [COMMIT]
//
// It needs PostgreSQL. Like all test bundles, the archived programs use the currently installed dependencies.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { build } from 'esbuild';
import { root } from './declarations.mjs';
import { TOOL_BUNDLE } from './node-bundle.mjs';
import { getNpmCommand } from './npm.mjs';

const PROGRAMS = ['coordinator', 'router-node', 'parent', 'cli'];
const TESTBED = join(root, 'tools/testing/testbed');

const git = (...args) => execFileSync('git', args, { cwd: root, maxBuffer: 2 ** 30 });

/** Returns the files of a commit's programs, by path. */
async function bundlePrograms(commit, directory) {
  mkdirSync(directory);
  execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) });
  // The workspace's node_modules links to the current libraries, so the commit needs its own.
  execFileSync(...getNpmCommand(['ci', '--include=dev', '--prefer-offline', '--no-audit']), { cwd: directory });
  execFileSync(process.execPath, ['tools/build/build-kernels.mjs'], { cwd: directory });
  const files = {};
  const outdir = join(directory, 'out');
  for (const program of PROGRAMS) {
    const source = join(directory, 'apps', program, 'src');
    const entryPoints = readdirSync(source).filter((name) => name === 'main.ts' || name.endsWith('-worker.ts'));
    const { outputFiles } = await build({
      ...TOOL_BUNDLE,
      entryPoints: entryPoints.map((name) => join(source, name)),
      splitting: true,
      outdir,
      minifyWhitespace: true,
      minifySyntax: true,
      tsconfig: join(directory, 'tsconfig.base.json'),
      write: false,
    });
    for (const { path, text } of outputFiles) files[`${program}/${path.slice(outdir.length + 1)}`] = text;
  }
  return files;
}

function replaceArchive(name, files) {
  const content = Buffer.from(JSON.stringify({ files }));
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_SIZE_HINT]: content.length };
  const archive = brotliCompressSync(content, { params });
  rmSync(join(TESTBED, 'releases'), { recursive: true });
  mkdirSync(join(TESTBED, 'releases'));
  writeFileSync(join(TESTBED, 'releases', `${name}.json.br`), archive);
}

/** Bundles the testbed's recorder, next to the scripts that its clock preloads. */
async function loadRecorder(directory) {
  const outfile = join(directory, 'record-release.cjs');
  await build({
    entryPoints: [join(TESTBED, 'src/stored-fleets/record-release.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    external: [...TOOL_BUNDLE.external, '*.cjs'],
    tsconfig: join(root, 'tsconfig.base.json'),
  });
  for (const name of ['patch-clock.cjs', 'shift-clock-preload.cjs'])
    cpSync(join(TESTBED, 'src', name), join(directory, name));
  return createRequire(import.meta.url)(outfile);
}

const commit = String(git('rev-parse', `${process.argv[2] ?? 'HEAD'}^{commit}`)).trim();
const directory = mkdtempSync(join(tmpdir(), 'secagg-release-'));
try {
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction');
  const files = await bundlePrograms(commit, join(directory, 'source'));
  const { version } = JSON.parse(String(git('show', `${commit}:package.json`)));
  replaceArchive(`${version}-${commit.slice(0, 8)}`, files);
  const { recordRelease } = await loadRecorder(directory);
  for (const file of await recordRelease(root)) console.log(`wrote ${file}`);
} finally {
  rmSync(directory, { recursive: true });
}
