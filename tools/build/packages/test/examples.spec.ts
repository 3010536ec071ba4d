/** Runs every program in examples/ with the packed packages. */
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { workspace } from './examples';
import { runScript, usePackedProject } from './packed-project';

const MAX_LINES = 59;
const directory = join(workspace, 'examples');
const read = (file: string): string => readFileSync(join(directory, file), 'utf8');

const examples = readdirSync(directory, { withFileTypes: true })
  .filter((entry) => entry.isDirectory() || entry.name.endsWith('.mjs'))
  .map((entry) => ({ name: entry.name, main: entry.isDirectory() ? join(entry.name, 'main.mjs') : entry.name }));
const sources = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((file) =>
  /\.(mjs|py)$/.test(file),
);

it.each(sources)('%s has fewer than 60 lines', (file) => {
  expect(read(file).trimEnd().split('\n').length).toBeLessThanOrEqual(MAX_LINES);
});

it.each(examples)('the README links to $name', ({ name, main }) => {
  expect(existsSync(join(directory, main))).toBe(true);
  expect(read('README.md')).toContain(`](${name}`);
});

describe('with the packed packages', () => {
  const project = usePackedProject();
  beforeAll(() => cpSync(directory, join(project.directory, 'examples'), { recursive: true }));

  it.each(examples)('$name prints a result and exits with status 0', async ({ main }) => {
    expect(await runScript(project.directory, join('examples', main))).not.toBe('');
  });
});
