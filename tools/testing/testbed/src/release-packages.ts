/**
 * Bundles the largest dependencies of the archived programs, which otherwise spend much of every start loading hundreds
 * of small files. The programs themselves stay unchanged.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { toFunction, writeLoader } from './bundles';

/** The names that the releases import from each package. If a name is missing, Node.js reports it at startup. */
const IMPORTS: Readonly<Record<string, string>> = {
  express: 'Router',
  kysely:
    'CompiledQuery, Kysely, PostgresDialect, SqliteAdapter, SqliteDialect, SqliteDriver, SqliteIntrospector, ' +
    'SqliteQueryCompiler, sql',
  'prom-client': 'Counter, Gauge, Histogram, Registry, collectDefaultMetrics',
  undici: 'EnvHttpProxyAgent, Pool, ProxyAgent',
  zod: 'compile, z',
};

function writePackage(workspace: string, name: string, directory: string): void {
  const code = execFileSync(
    join(workspace, 'node_modules/.bin/esbuild'),
    ['--bundle', '--platform=node', '--target=node20', '--external:@opentelemetry/api', '--log-level=error'],
    { cwd: workspace, input: `module.exports = require('${name}');`, encoding: 'utf8', maxBuffer: 1e8 },
  );
  const entryPoint = `import bundle from './bundle.js';
export default bundle;
export const { ${IMPORTS[name]} } = bundle;`;
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'bundle.cjs'), toFunction(code));
  writeLoader(join(directory, 'bundle.js'));
  writeFileSync(join(directory, 'index.mjs'), entryPoint);
  writeFileSync(join(directory, 'package.json'), '{ "type": "commonjs", "exports": "./index.mjs" }');
}

/** Returns a directory below which imports resolve to the bundles. They are built on first use. */
export function bundleReleasePackages(workspace: string): string {
  const loader = ['load-bundle.cjs', 'tune-v8.cjs'].map((name) => join(__dirname, name));
  const sources = [join(workspace, 'package-lock.json'), ...loader, __filename];
  const version = Math.max(...sources.map((path) => statSync(path).mtimeMs));
  const directory = join(workspace, 'node_modules/.cache/secagg-tests/releases', `packages-${version}`);
  if (existsSync(directory)) return directory;
  const temporary = `${directory}-${process.pid}`;
  for (const name of Object.keys(IMPORTS)) writePackage(workspace, name, join(temporary, 'node_modules', name));
  try {
    renameSync(temporary, directory);
  } catch {
    // Another process finished first.
    rmSync(temporary, { recursive: true, force: true });
  }
  return directory;
}
