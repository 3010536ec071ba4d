/**
 * Checks that `nx affected` selects the tests that a change can break, and skips unrelated libraries.
 *
 * Nx counts a spec's imports as dependencies of its project, so a library whose specs imported the sandbox would depend
 * on almost every other library, and `nx affected` would select nearly everything.
 */
import { execFileSync } from 'node:child_process';
import { posix } from 'node:path';
import { root, readText, trackedFiles } from './tree';

function runNx(...args: string[]) {
  const env = { ...process.env, NX_ISOLATE_PLUGINS: 'false' };
  const command = ['node_modules/nx/dist/bin/nx.js', ...args];
  return JSON.parse(execFileSync(process.execPath, command, { cwd: root, env, encoding: 'utf8' }));
}

interface Target {
  readonly cache?: boolean;
  readonly inputs?: readonly unknown[];
  readonly options?: { readonly command?: string; readonly esbuildConfig?: string };
}

/** Sources also use these names for files outside the root directory. */
const GENERIC_NAMES = ['README.md', 'tsconfig.json', '.gitignore'];
const files = new Set(trackedFiles());
const namedInputs: Record<string, unknown[]> = JSON.parse(readText('nx.json')).namedInputs;
let dependencies: Record<string, { target: string }[]>;
let projects: { name: string; data: { root: string; targets: Record<string, Target> } }[];

beforeAll(() => {
  const { graph } = runNx('graph', '--print');
  dependencies = graph.dependencies;
  projects = Object.values(graph.nodes);
});

function listDependencies(name: string): string[] {
  const found = new Set(dependencies[name].map(({ target }) => target));
  for (const next of found) for (const { target } of dependencies[next]) found.add(target);
  return [...found];
}

/** Projects can be nested, so the one with the longest root owns a file. */
const findOwner = (path: string): string =>
  projects
    .filter(({ data }) => path.startsWith(`${data.root}/`))
    .sort((a, b) => b.data.root.length - a.data.root.length)[0]?.name ?? '';

/** Returns whether the inputs list a file by its path in the workspace. */
function isInput(path: string, inputs: readonly unknown[] = []): boolean {
  return inputs.some((input) => {
    if (typeof input !== 'string') return false;
    if (input in namedInputs) return isInput(path, namedInputs[input]);
    const [, pattern] = input.split('{workspaceRoot}/');
    return pattern !== undefined && posix.matchesGlob(path, pattern);
  });
}

/** Returns the tracked files that a source names in string literals. Computed paths are not found. */
function listNamedFiles(source: string): string[] {
  return [...readText(source).matchAll(/'([\w./-]+)'/g)]
    .map(([, path]) => (/^\.\.?\//.test(path) ? posix.join(source, '..', path) : path))
    .filter((path) => files.has(path) && !GENERIC_NAMES.includes(path));
}

/** Returns the given files and, recursively, the files that the build scripts among them name. */
function followScripts(paths: readonly string[]): string[] {
  const found = new Set(paths);
  for (const path of found)
    if (/^tools\/build\/.*\.[cm]js$/.test(path)) for (const next of listNamedFiles(path)) found.add(next);
  return [...found];
}

/** Returns the files that are outside a project, its dependencies and the inputs of one of its targets. */
function listUndeclared(name: string, { inputs }: Target, paths: readonly string[]): string[] {
  const owners = [name, ...listDependencies(name)];
  return followScripts(paths)
    .filter((path) => !owners.includes(findOwner(path)) && !isInput(path, inputs))
    .map((path) => `${name}: ${path}`);
}

it('has no cycle', () => {
  expect(Object.keys(dependencies).filter((name) => listDependencies(name).includes(name))).toEqual([]);
});

it.each(['schema', 'crypto', 'dp-noise', 'metrics'])('lets %s depend on no higher library', (name) => {
  expect(['schema', 'test-support', 'mock-services']).toEqual(expect.arrayContaining(listDependencies(name)));
});

describe('the two services', () => {
  /** Returns the node, the parser of reports and the features. */
  const listNodeProjects = () =>
    projects.filter(
      ({ name, data }) =>
        ['router-node', 'gateway-formats'].includes(name) || /^libs\/(node-)?features\//.test(data.root),
    );
  const listAffected = (paths: readonly string[]): string[] =>
    runNx('show', 'projects', '--affected', `--files=${paths.join(',')}`, '--json');

  it('do not depend on each other', () => {
    expect(listDependencies('coordinator')).not.toContain('router-node');
    expect(listDependencies('router-node')).not.toContain('coordinator');
  });

  it('share neither the parser of reports nor any feature', () => {
    const names = listNodeProjects().map(({ name }) => name);
    expect(listDependencies('router-node')).toEqual(expect.arrayContaining(['gateway-formats', 'routing']));
    expect(listDependencies('coordinator').filter((name) => names.includes(name))).toEqual([]);
  });

  it("leave the coordinator unaffected by changes to the node's projects", () => {
    const paths = listNodeProjects().map(({ data }) => trackedFiles(`${data.root}/src`)[0]);
    const affected = listAffected([...paths, 'apps/router-node/page/src/main.tsx']);
    expect(affected).toContain('router-node');
    expect(affected).not.toContain('coordinator');
  });

  it('leave the node unaffected by changes to the coordinator', () => {
    const affected = listAffected(['apps/coordinator/src/service.ts', 'apps/coordinator/page/src/main.tsx']);
    expect(affected).toContain('coordinator');
    expect(affected).not.toContain('router-node');
  });
});

it('declares every program that a spec starts', () => {
  const started = trackedFiles('*.spec.ts', '*/test/*.ts', 'e2e/*.ts').flatMap((path) =>
    [...readText(path).matchAll(/(?:findShippedProgram\('|dist\/(?:apps|tools)\/)([a-z-]+)/g)].map(([, program]) => ({
      path,
      program,
    })),
  );
  expect(started.length).toBeGreaterThan(20);
  const undeclared = started.filter(
    ({ path, program }) => findOwner(path) !== program && !listDependencies(findOwner(path)).includes(program),
  );
  expect(undeclared).toEqual([]);
});

it('declares every file that a spec names', () => {
  const specs = trackedFiles('*.spec.ts', '*/test/*.ts', 'e2e/*.ts').map((path) => ({ path, owner: findOwner(path) }));
  const undeclared = projects.flatMap(({ name, data }) => {
    const paths = specs.filter(({ owner }) => owner === name).flatMap(({ path }) => listNamedFiles(path));
    return listUndeclared(name, data.targets.test ?? {}, paths);
  });
  expect(undeclared).toEqual([]);
});

it('declares every file that a cached build script names', () => {
  const undeclared = projects.flatMap(({ name, data }) =>
    Object.values(data.targets).flatMap((target) => {
      const script = /tools\/build\/\S+js/.exec(target.options?.command ?? target.options?.esbuildConfig ?? '');
      return target.cache && script ? listUndeclared(name, target, [script[0]]) : [];
    }),
  );
  expect(undeclared).toEqual([]);
});

it('has a test target in exactly the projects with specs', () => {
  const tested = projects.filter(({ data }) => 'test' in data.targets).map(({ name }) => name);
  expect(new Set(tested)).toEqual(new Set(trackedFiles('*.spec.ts').map(findOwner)));
});

it('selects the tests that read a changed page, but no library', () => {
  const affected = runNx('show', 'projects', '--affected', '--files=docs/guide/run-a-fleet.md', '--json');
  expect(affected).toEqual(expect.arrayContaining(['e2e', 'packages', 'repository']));
  expect(projects.filter(({ name, data }) => data.root.startsWith('libs/') && affected.includes(name))).toEqual([]);
});
