/**
 * Fails if code that runs in browsers uses a part of JavaScript's library that Safari 16.4 lacks. That code is the
 * portable libraries and every module in the pages' bundles. The pages also import types from code for Node.js, which
 * the compiler then checks too, so errors in other files are ignored.
 */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { compiler, root } from './declarations.mjs';
import { TOOL_BUNDLE } from './node-bundle.mjs';
import portableLibraries from './portable-libraries.cjs';
import { locateLibrary } from './published-libraries.cjs';

const LIB = ['es2023', 'dom'];
const PAGES = ['apps/*/page/src/main.tsx', 'libs/pages/dashboard/src/api-page/main.tsx'];
const directory = join(root, 'node_modules/.cache/typecheck/browser');

const listFiles = (patterns) =>
  globSync(patterns, { cwd: root, exclude: ['**/*.spec.ts'] }).map((path) => path.replaceAll('\\', '/'));

async function listBundledModules() {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: listFiles(PAGES),
    outdir: directory,
    bundle: true,
    external: TOOL_BUNDLE.external,
    write: false,
    metafile: true,
  });
  const inputs = Object.values(metafile.outputs).flatMap((output) => Object.keys(output.inputs));
  return inputs.filter((path) => /\.tsx?$/.test(path));
}

const portableModules = listFiles(portableLibraries.map((name) => `${locateLibrary(name)}/src/**/*.ts`));
const files = new Set([...portableModules, ...(await listBundledModules())]);
const tsconfig = {
  extends: join(root, 'libs/pages/dashboard/tsconfig.json'),
  compilerOptions: { lib: LIB, types: ['node'], outDir: '.', tsBuildInfoFile: 'tsconfig.tsbuildinfo' },
  files: [...files, 'libs/pages/dashboard/src/style/css.d.ts'].map((path) => join(root, path)),
  include: [],
};
mkdirSync(directory, { recursive: true });
writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(tsconfig));

const { status, stdout } = spawnSync(
  process.execPath,
  [compiler, '-p', directory, '--checkers', '1', '--pretty', 'false'],
  { cwd: root, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] },
);
const errors = stdout.split('\n').filter((line) => /\berror TS\d+/.test(line));
if (status !== 0 && errors.length === 0) throw new Error(`the compiler exited with status ${status}: ${stdout}`);

/** An error without a TypeScript file is about the configuration. */
function isRelevant(error) {
  const file = /^(.+?\.tsx?)\(/.exec(error)?.[1];
  return file === undefined || files.has(file);
}

const relevant = errors.filter(isRelevant);
if (relevant.length > 0) {
  console.error(`${relevant.join('\n')}\nThese files also run in browsers, so they can use only ${LIB.join(' and ')}.`);
  process.exitCode = 1;
}
