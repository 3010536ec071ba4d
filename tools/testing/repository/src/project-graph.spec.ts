/** Checks that `nx affected` selects the tests that a change can break, and skips unrelated libraries. */
import { execFileSync } from 'node:child_process';
import { root, readText, trackedFiles } from './tree';

function runNx(...args: string[]) {
  const env = { ...process.env, NX_ISOLATE_PLUGINS: 'false' };
  const command = ['node_modules/nx/dist/bin/nx.js', ...args];
  return JSON.parse(execFileSync(process.execPath, command, { cwd: root, env, encoding: 'utf8' }));
}

let dependencies: Record<string, { target: string }[]>;
let projects: { name: string; data: { root: string; targets: object } }[];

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
    .sort((a, b) => b.data.root.length - a.data.root.length)[0].name;

it('has no cycle', () => {
  expect(Object.keys(dependencies).filter((name) => listDependencies(name).includes(name))).toEqual([]);
});

it.each(['schema', 'crypto', 'dp-noise', 'metrics'])('lets %s depend on no higher library', (name) => {
  expect(['schema', 'test-support']).toEqual(expect.arrayContaining(listDependencies(name)));
});

it('keeps the two services independent', () => {
  expect(listDependencies('coordinator')).not.toContain('router-node');
  expect(listDependencies('router-node')).not.toContain('coordinator');
});

it('declares every program that a spec starts', () => {
  const started = trackedFiles('*.spec.ts', '*/test/*.ts', 'e2e/*.ts').flatMap((path) =>
    [...readText(path).matchAll(/(?:bundled\('|dist\/(?:apps|tools)\/)([a-z-]+)/g)].map(([, program]) => ({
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

it('has a test target in exactly the projects with specs', () => {
  const tested = projects.filter(({ data }) => 'test' in data.targets).map(({ name }) => name);
  expect(new Set(tested)).toEqual(new Set(trackedFiles('*.spec.ts').map(findOwner)));
});

it('selects the tests that read a changed page, but no library', () => {
  const affected = runNx('show', 'projects', '--affected', '--files=docs/guide/run-a-fleet.md', '--json');
  expect(affected).toEqual(expect.arrayContaining(['e2e', 'packages', 'repository']));
  expect(projects.filter(({ name, data }) => data.root.startsWith('libs/') && affected.includes(name))).toEqual([]);
});
