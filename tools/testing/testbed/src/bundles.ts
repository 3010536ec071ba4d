/** Bundles the services and the CLI from the current sources, so that tests never run a stale build. */
import { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { build, type BuildOptions, type Plugin, stop } from 'esbuild';

const workspace = join(__dirname, '../../../..');
/** The cache is inside the workspace so that native packages resolve. */
const cache = join(workspace, 'node_modules/.cache/secagg-tests');
const directories = {
  coordinator: 'apps/coordinator',
  'router-node': 'apps/router-node',
  parent: 'apps/parent',
  cli: 'apps/cli',
} as const;
const shipped = createRequire(__filename)('../../../build/split-bundle.cjs') as Required<BuildOptions>;
/** The shipped programs omit the unused parts of these packages, which shortens every start. */
const TRIMMED_PACKAGES = ['undici', 'zod'];
const bundles = new Map<string, Promise<string>>();
/** Bundles of earlier sources are retained for this long, because another test run may still be using them. */
const RETENTION_MS = 3_600_000;

/**
 * Bundles an app on first use and caches the result.
 * @param kind names the variant; use a different name for each set of plugins
 * @returns the path of the main script, with the worker scripts in the same directory
 */
export function bundled(app: keyof typeof directories, kind = 'as-shipped', plugins: readonly Plugin[] = []) {
  const name = `${app}/${kind}`;
  const made = bundles.get(name) ?? last.then(() => bundle(app, kind, plugins));
  bundles.set(name, made);
  last = made.catch(() => undefined);
  return made;
}

/** Builds run one at a time, because each stops the esbuild process so that tests need no cleanup. */
let last: Promise<unknown> = Promise.resolve();

/** Returns the latest modification time in a directory tree, in milliseconds. */
function lastChange(path: string): number {
  const status = statSync(path);
  if (basename(path) === 'node_modules' || !status.isDirectory()) return status.mtimeMs;
  return Math.max(status.mtimeMs, ...readdirSync(path).map((name) => lastChange(join(path, name))));
}

async function bundle(app: keyof typeof directories, kind: string, plugins: readonly Plugin[]): Promise<string> {
  const sources = new Set(['libs', 'apps', 'tools/testing/testbed/src', 'package-lock.json', directories[app]]);
  const newest = Math.max(...[...sources].map((path) => lastChange(join(workspace, path))));
  const directory = join(cache, app, `${kind}-${newest}`);
  const main = join(directory, 'main.js');
  if (existsSync(directory)) return main;
  const source = join(workspace, directories[app], 'src');
  const making = `${directory}-${process.pid}`;
  const programs = readdirSync(source).filter((name) => name === 'main.ts' || name.endsWith('-worker.ts'));
  mkdirSync(making, { recursive: true });
  const { outputFiles } = await build({
    entryPoints: programs.map((name) => join(source, name)),
    outdir: making,
    outExtension: { '.js': '.cjs' },
    write: false,
    bundle: true,
    platform: 'node',
    format: 'cjs',
    target: 'node20',
    external: ['libsql', 'pg-native', '@opentelemetry/sdk-*', '@opentelemetry/exporter-*', '@opentelemetry/resources'],
    mainFields: shipped.mainFields,
    // Code loaded from the V8 cache cannot use dynamic `import()`.
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: "const moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
    tsconfig: join(workspace, 'tsconfig.base.json'),
    plugins: [...plugins, ...shipped.plugins.filter(({ name }) => TRIMMED_PACKAGES.includes(name))],
  }).finally(stop);
  for (const { path, text } of outputFiles) writeFileSync(path, toFunction(text));
  writeFileSync(join(making, 'package.json'), '{ "type": "commonjs" }');
  for (const name of programs) writeLoader(join(making, name.replace(/ts$/, 'js')));
  try {
    renameSync(making, directory);
  } catch {
    // Another process finished the same bundle first.
    rmSync(making, { recursive: true, force: true });
  }
  removeOutdatedBundles(directory, String(newest));
  return main;
}

/** Writes the script that loads the bundle of the same name, which has the extension `.cjs`. */
export function writeLoader(path: string): void {
  copyFileSync(join(__dirname, 'load-bundle.cjs'), path);
  copyFileSync(join(__dirname, 'tune-v8.cjs'), join(dirname(path), 'tune-v8.cjs'));
}

/** Wraps a bundle for load-bundle.cjs. The result is ASCII, which Node.js reads without decoding. */
export function toFunction(code: string): string {
  const escape = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const body = code.replace(/^#!/, '//').replace(/[\u0080-\uffff]/g, escape);
  return `(function (require, module, exports, __filename, __dirname) {${body}\n})`;
}

/**
 * Removes the bundles of earlier sources next to a new bundle. Another worker may be running any bundle of the current
 * sources, however old it is.
 * @param version the end of the name of every current bundle
 */
export function removeOutdatedBundles(newBundle: string, version: string): void {
  // The calling test may have shifted `Date.now`.
  const { mtimeMs: nowMs } = statSync(newBundle);
  const directory = dirname(newBundle);
  for (const path of readdirSync(directory).map((name) => join(directory, name))) {
    if (path.endsWith(`-${version}`)) continue;
    // Another worker may have renamed or removed the entry since the listing.
    const status = statSync(path, { throwIfNoEntry: false });
    if (status && nowMs - status.mtimeMs > RETENTION_MS) rmSync(path, { recursive: true, force: true });
  }
}
