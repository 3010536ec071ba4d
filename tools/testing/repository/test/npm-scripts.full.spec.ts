/** Starts the scripts in package.json at their smallest size. */
import { SCRIPT_RUNS } from '../src/script-runs';
import { readText } from '../src/tree';
import { BOOTSTRAP, run, runScript, scripts } from './run-script';

jest.setTimeout(1_500_000);

beforeAll(() => run('npm run build'));

it('names an existing Nx target in every script', async () => {
  await run('NX_ISOLATE_PLUGINS=false node node_modules/nx/dist/bin/nx.js graph --file=tmp/project-graph.json');
  const { nodes } = JSON.parse(readText('tmp/project-graph.json')).graph;
  const missing = Object.values(scripts).filter((script) => {
    const [, project, target] = BOOTSTRAP.exec(script) ?? [];
    return project !== undefined && !nodes[project]?.data.targets[target];
  });
  expect(missing).toEqual([]);
});

it.each(Object.entries(SCRIPT_RUNS))('runs the %s script', async (name, { args, prints }) => {
  expect(await runScript(name, args)).toMatch(prints);
});
