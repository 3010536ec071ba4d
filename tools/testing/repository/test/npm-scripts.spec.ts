/**
 * Starts every script in package.json at its smallest size. The programs are built once and then started directly,
 * because each start of Nx takes seconds. build-scripts.spec.ts tests the bootstrap that normally connects the two.
 */
import { exec } from 'node:child_process';
import { stripVTControlCharacters } from 'node:util';
import { SCRIPT_RUNS } from '../src/script-runs';
import { readText, root } from '../src/tree';

jest.setTimeout(1_500_000);

const { scripts } = JSON.parse(readText('package.json')) as { scripts: Record<string, string> };
/** Matches the start of a script that runs an Nx target and then a program. */
const BOOTSTRAP = /^node tools\/run\.mjs ([\w-]+):([\w-]+) /;

/** Returns everything that the command printed. Throws if the command fails. */
const run = (command: string): Promise<string> =>
  new Promise((resolve, reject) => {
    exec(command, { cwd: root, maxBuffer: 1e8 }, (error, stdout, stderr) => {
      const output = stripVTControlCharacters(stdout + stderr);
      if (error) reject(new Error(`${command} failed:\n${output.slice(-8000)}`));
      else resolve(output);
    });
  });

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

it.each(Object.entries(SCRIPT_RUNS))('runs the %s script', async (name, { args = '', prints }) => {
  expect(await run(`${scripts[name].replace(BOOTSTRAP, 'node ')} ${args}`)).toMatch(prints);
});
