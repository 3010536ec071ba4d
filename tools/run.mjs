/**
 * The entry point for all npm scripts: node tools/run.mjs <task> [arguments].
 * It requires only Node.js and npm. It installs missing dependencies from the lock file, builds what the task needs,
 * and then runs the task.
 */
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildKernels } from './build/build-kernels.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const apps = ['coordinator', 'router-node'];
/** The programs in the `secagg` package. */
const programs = [...apps, 'parent', 'cli', 'demo'];

/** Defines a task that bundles a tool, along with the apps that it starts, and then runs it. */
const tool = (project, needs = []) => ({
  build: [...needs, project],
  command: (args) => [join('dist/tools', project, 'main.js'), ...args],
  whereCalled: true,
});

/** These specs take minutes each. Run them with `npm run adversary` or `npm test -- slow`. */
const slowSpecs = '\\.slow\\.spec\\.ts$';
/** These specs start services as separate processes. */
const serviceSpecs =
  '/(apps/[^/]+|cli/demo|tools/[^/]+/(crash-test|deploy|fuzz|packages|second-auditor|simulate))/test/';
const serviceBuilds = [...programs, 'simulator'];

/** Returns whether the Jest arguments select specific specs. */
const namesFiles = (args) => args.some((arg) => !arg.startsWith('-'));

const jest = (workers, args, ignored) => [
  'node_modules/jest/bin/jest.js',
  '--config',
  'jest.config.cjs',
  `--maxWorkers=${workers}`,
  ...args,
  // This option must come last, because Jest treats any following arguments as more patterns.
  ...(args.some((arg) => arg.includes('slow')) ? [] : [`--testPathIgnorePatterns=${ignored}`]),
];

const tasks = {
  demo: tool('demo', apps),
  secagg: tool('cli'),
  simulate: tool('simulate'),
  bench: tool('bench', [...apps, 'simulate']),
  load: { ...tool('bench', apps), command: (args) => ['dist/tools/bench/main.js', 'load', ...args] },
  fuzz: tool('fuzz', apps),
  settings: { build: [...apps, 'parent', 'cli'], command: (args) => ['tools/build/settings-table.mjs', ...args] },
  metrics: { command: (args) => ['tools/build/metrics-table.mjs', ...args] },
  'task-weights': tool('task-weights'),
  'replica-test': { command: (args) => ['tools/testing/replica-test.mjs', ...args], whereCalled: true },
  'crash-test': tool('crash-test', [...apps, 'cli']),
  simulator: tool('simulator'),
  soak: { ...tool('simulator'), command: (args) => ['dist/tools/simulator/main.js', '--soak', ...args] },
  test: {
    // Use a large young generation, because most allocations in specs are short-lived.
    nodeOptions: ['--min-semi-space-size=32', '--max-semi-space-size=64'],
    build: (args) => (namesFiles(args) ? serviceBuilds : ['simulator']),
    command: (args) => (namesFiles(args) ? jest(4, args, slowSpecs) : jest(2, args, `${slowSpecs}|${serviceSpecs}`)),
  },
  'test:services': {
    build: serviceBuilds,
    // These specs mostly wait, but with more than three workers they miss their deadlines on two cores.
    command: (args) => jest(3, [`--testPathPatterns=${serviceSpecs}`, ...args], slowSpecs),
  },
  adversary: {
    command: (args) => jest(2, ['--testPathPatterns=adversary', ...args], '/node_modules/'),
  },
  // The dashboard runs in a browser and has its own type configuration.
  typecheck: {
    before: () => node(['node_modules/typescript/bin/tsc', '--noEmit', '-p', 'apps/dashboard']),
    command: (args) => ['node_modules/typescript/bin/tsc', '--noEmit', '-p', 'tsconfig.json', ...args],
  },
  // The module boundary rule needs a cached project graph, and passes silently without one. knip finds unused files,
  // exports and dependencies.
  lint: {
    before: async () => {
      await projectGraph();
      const checks = [
        ['node_modules/prettier/bin/prettier.cjs', '--check', '--log-level=warn', '.'],
        ['node_modules/knip/bin/knip.js', '--no-progress'],
        ['tools/build/api-report.mjs'],
        ['tools/build/check-python.mjs'],
      ];
      // Run every check, so that one failure does not hide the others.
      let status = 0;
      for (const check of checks) status = (await node(check)) || status;
      return status;
    },
    command: (args) => [
      'node_modules/eslint/bin/eslint.js',
      '--max-warnings',
      '0',
      ...(args.length > 0 ? args : ['.']),
    ],
  },
  api: { command: (args) => ['tools/build/api-report.mjs', '--update', ...args] },
  release: { command: (args) => ['tools/build/release.mjs', ...args] },
  docs: { command: (args) => ['tools/build/build-docs.mjs', ...args] },
  pack: { build: programs, command: (args) => ['tools/build/packages/src/main.mjs', ...args], whereCalled: true },
  programs: { build: programs },
  build: { build: [...serviceBuilds, 'simulate', 'bench', 'fuzz', 'crash-test', 'task-weights', 'vectors'] },
};

/** Run Nx plugins in-process, because their ten-second startup limit is too short on a busy machine. */
const environment = {
  ...process.env,
  NX_DAEMON: 'false',
  NX_ISOLATE_PLUGINS: 'false',
  NX_NO_CLOUD: 'true',
  NX_TUI: 'false',
};

/** Runs a command and returns its exit status. With `quiet`, the output is shown only on failure. */
function run(command, args, { quiet = false, cwd = root } = {}) {
  return new Promise((resolve) => {
    const child = spawn(command, args, {
      cwd,
      env: environment,
      stdio: quiet ? ['ignore', 'pipe', 'pipe'] : 'inherit',
    });
    const output = [];
    child.stdout?.on('data', (chunk) => output.push(chunk));
    child.stderr?.on('data', (chunk) => output.push(chunk));
    const forward = (signal) => child.kill(signal);
    for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, forward);
    child.on('error', (error) => {
      console.error(`${command}: ${error.message}`);
      resolve(127);
    });
    child.on('close', (code) => {
      for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.off(signal, forward);
      if (quiet && code !== 0) process.stderr.write(Buffer.concat(output));
      resolve(code ?? 1);
    });
  });
}

const node = (args, options) => run(process.execPath, args, options);

async function orExit(status) {
  const code = await status;
  if (code !== 0) process.exit(code);
}

const getModifiedTime = (path) => (existsSync(path) ? statSync(path).mtimeMs : 0);

async function install() {
  const installed = getModifiedTime(join(root, 'node_modules/.package-lock.json'));
  if (installed >= getModifiedTime(join(root, 'package-lock.json'))) return;
  console.error('Installing packages from the lock file ...');
  await orExit(run('npm', ['ci', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'], { quiet: true }));
}

/** Returns the latest modification time in a directory tree, ignoring test files, which are never bundled. */
function newestSource(directory) {
  return readdirSync(directory, { withFileTypes: true }).reduce((newest, entry) => {
    const path = join(directory, entry.name);
    if (entry.name === 'test') return newest;
    if (entry.isDirectory()) return Math.max(newest, newestSource(path));
    return entry.name.endsWith('.spec.ts') ? newest : Math.max(newest, statSync(path).mtimeMs);
  }, getModifiedTime(directory));
}

const getProjectDirectory = (project) =>
  ['apps', 'apps/cli', 'tools/testing', 'tools/studies']
    .map((parent) => `${parent}/${project}`)
    .find((directory) => existsSync(join(root, directory)));

/** Builds the projects whose output is older than any of their sources. */
async function build(projects) {
  const shared = Math.max(
    newestSource(join(root, 'libs')),
    newestSource(join(root, 'tools/testing/testbed')),
    ...['package-lock.json', 'tsconfig.base.json'].map((file) => getModifiedTime(join(root, file))),
    ...['bundle.mjs', 'service-bundle.cjs', 'split-bundle.cjs'].map((file) =>
      getModifiedTime(join(root, 'tools/build', file)),
    ),
  );
  // Both apps embed the dashboard.
  const page = newestSource(join(root, 'apps/dashboard'));
  const stale = projects.filter((project) => {
    const own = newestSource(join(root, getProjectDirectory(project)));
    const sources = Math.max(shared, own, apps.includes(project) ? page : 0);
    return (
      getModifiedTime(
        join(root, 'dist', [...apps, 'parent'].includes(project) ? 'apps' : 'tools', project, 'main.js'),
      ) <= sources
    );
  });
  if (stale.length === 0) return;
  console.error(`Building ${stale.join(', ')} ...`);
  // Import lazily, because esbuild may have only just been installed.
  const { bundlePrograms } = await import('./build/bundle.mjs');
  await bundlePrograms(stale.map(getProjectDirectory));
}

async function projectGraph() {
  await orExit(node(['node_modules/nx/dist/bin/nx.js', 'show', 'projects'], { quiet: true }));
  if (existsSync(join(root, '.nx/workspace-data/project-graph.json'))) return;
  console.error('Cannot check module boundaries, because Nx did not produce a project graph.');
  process.exit(1);
}

async function main([name, ...args]) {
  const task = Object.hasOwn(tasks, name ?? '') ? tasks[name] : undefined;
  if (!task) {
    console.error(`usage: node tools/run.mjs <${Object.keys(tasks).join('|')}> [arguments]`);
    return 2;
  }
  await install();
  await buildKernels();
  if (task.build) await build(typeof task.build === 'function' ? task.build(args) : task.build);
  const before = (await task.before?.()) ?? 0;
  if (!task.command) return before;
  const [script, ...rest] = task.command(args);
  // npm runs scripts in the package directory, but path arguments are relative to where npm was invoked.
  const calledFrom = process.env.npm_package_json === join(root, 'package.json') ? process.env.INIT_CWD : undefined;
  const status = await node([...(task.nodeOptions ?? []), join(root, script), ...rest], {
    cwd: task.whereCalled ? (calledFrom ?? process.cwd()) : root,
  });
  return status || before;
}

process.exit(await main(process.argv.slice(2)));
