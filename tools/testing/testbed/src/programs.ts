/** Finds the programs that specs start. They are the ones that we ship, unless a spec injects a fault. */
import { existsSync, mkdtempSync, readdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build, type BuildOptions, type Plugin, stop } from 'esbuild';

const workspace = join(__dirname, '../../../..');
const SHIPPED_SCRIPTS = {
  coordinator: 'dist/apps/coordinator/main.js',
  'router-node': 'dist/apps/router-node/main.js',
  parent: 'dist/apps/parent/main.js',
  cli: 'dist/tools/cli/main.js',
} as const;

/**
 * Returns the main script of a program in `dist`. Its worker scripts are in the same directory.
 * @throws Error if the program has not been built
 */
export function findShippedProgram(program: keyof typeof SHIPPED_SCRIPTS): string {
  const script = join(workspace, SHIPPED_SCRIPTS[program]);
  if (!existsSync(script)) throw new Error(`${script} does not exist; run the spec with \`npm test\`, which builds it`);
  return script;
}

/**
 * Builds a service with its shipped options and a plugin that injects faults. The result is shared by the specs of one
 * test run, because jest.config.cjs gives each run its own temporary directory.
 * @returns the main script
 */
export async function buildFaultyService(service: 'coordinator' | 'router-node', faults: Plugin): Promise<string> {
  const directory = join(tmpdir(), `${service}-${faults.name}`);
  const script = join(directory, 'main.js');
  if (existsSync(directory)) return script;

  const shipped = createRequire(__filename)('../../../build/service-bundle.cjs') as Required<BuildOptions>;
  const source = join(workspace, 'apps', service, 'src');
  const entryPoints = readdirSync(source).filter((name) => name === 'main.ts' || name.endsWith('-worker.ts'));
  const output = mkdtempSync(`${directory}-`);
  await build({
    ...shipped,
    entryPoints: entryPoints.map((name) => join(source, name)),
    outdir: output,
    bundle: true,
    sourcemap: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    tsconfig: join(workspace, 'tsconfig.base.json'),
    plugins: [faults, ...shipped.plugins],
  }).finally(stop);
  writeFileSync(join(output, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(workspace, 'node_modules'), join(output, 'node_modules'), 'junction');
  try {
    renameSync(output, directory);
  } catch (error) {
    // Another worker may have finished the same build first.
    if (!existsSync(directory)) throw error;
  }
  return script;
}
