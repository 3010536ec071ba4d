/**
 * Bundles programs using the options in their project.json. The output matches `nx build`, but this takes only seconds,
 * because starting Nx once is slower than running esbuild on every program.
 */
import { spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const root = fileURLToPath(new URL('../..', import.meta.url));
const require = createRequire(import.meta.url);

const readBuildTarget = (directory) =>
  JSON.parse(readFileSync(join(root, directory, 'project.json'), 'utf8')).targets.build;

/** Builds the dashboard, whose project defines a build command instead of esbuild options. */
async function buildPage() {
  const [program, ...args] = readBuildTarget('apps/dashboard').options.command.split(' ');
  const status = await new Promise((done) => {
    spawn(program, args, { cwd: root, stdio: 'inherit' }).on('error', done).on('close', done);
  });
  if (status !== 0) throw new Error(`building apps/dashboard failed: ${status}`);
}

async function bundle({ options }) {
  const { main, additionalEntryPoints = [], outputPath, esbuildConfig, esbuildOptions } = options;
  rmSync(join(root, outputPath), { recursive: true, force: true });
  // Bundle each entry point separately, because shared chunks would load main-thread code into the workers.
  for (const entryPoint of [main, ...additionalEntryPoints])
    await build({
      absWorkingDir: root,
      entryPoints: [entryPoint],
      entryNames: '[name]',
      outdir: outputPath,
      bundle: true,
      packages: 'external',
      platform: options.platform,
      target: options.target,
      format: 'esm',
      sourcemap: options.sourcemap,
      tsconfig: options.tsConfig,
      logLevel: 'warning',
      ...(esbuildConfig === undefined ? esbuildOptions : require(join(root, esbuildConfig))),
    });
  writeFileSync(join(root, outputPath, 'package.json'), '{ "type": "module" }\n');
}

/** @param directories project directories, such as `apps/coordinator` */
export async function bundlePrograms(directories) {
  const targets = directories.map(readBuildTarget);
  // The services embed the dashboard.
  if (targets.some(({ dependsOn = [] }) => dependsOn.some((dependency) => dependency.projects?.includes('dashboard'))))
    await buildPage();
  for (const target of targets) await bundle(target);
}
