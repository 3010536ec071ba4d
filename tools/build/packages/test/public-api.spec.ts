/** Checks that each library's README, public exports and TSDoc examples agree. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listExports, locateLibrary, publishedLibraries, readExample, workspace } from './examples';

const MAX_EXPORTS = 15;
const locate = (name: string, ...path: string[]): string => join(workspace, locateLibrary(name), ...path);
const read = (name: string, ...path: string[]): string => readFileSync(locate(name, ...path), 'utf8');

const readSource = (name: string): string =>
  readdirSync(locate(name, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.spec|\.generated)\.ts$/.test(file))
    .map((file) => read(name, 'src', file))
    .join('\n');

function readLibrary(name: string) {
  // The client re-exports a part of its API from a private library.
  const source = readSource(name) + (name === 'client' ? readSource('coordinator-api') : '');
  const declaration = (value: string) => `export (async )?(function|class|const) ${value}\\b`;
  const documented = listExports(name);
  const values = documented.filter((value) => new RegExp(`^${declaration(value)}`, 'm').test(source));
  const undocumented = values.filter((value) => !new RegExp(`\\*/\n${declaration(value)}`).test(source));
  const examples = [...source.matchAll(/^ \* @example\n \* ```ts\n(.*?)^ \* ```$/gms)].map(([, code]) =>
    code.replace(/^ \* ?/gm, ''),
  );
  return { name, values, undocumented, examples };
}

const published = publishedLibraries.map(readLibrary);

describe.each(published)('@secagg/$name', ({ name, values, undocumented, examples }) => {
  it('lists exactly its public functions, classes and constants in the README', () => {
    const rows = /^\| Export \|.*\n((?:\|.*\n)+)/m.exec(read(name, 'README.md'))?.[1] ?? '';
    const listed = rows.split('\n').flatMap((row) => row.split('|')[1]?.match(/\w+/g) ?? []);
    expect(listed.sort()).toEqual([...values].sort());
    expect(listed.length).toBeGreaterThan(0);
    expect(listed.length).toBeLessThanOrEqual(MAX_EXPORTS);
  });

  it('has TSDoc and an example for each of them', () => {
    expect(undocumented).toEqual([]);
    const imported = examples.flatMap((code) => code.match(/^import .*?;$/gms) ?? []).join();
    expect(values.filter((value) => !new RegExp(`\\b${value}\\b`).test(imported))).toEqual([]);
  });
});

it('shows the aggregator classes in at most 30 lines', () => {
  expect(readExample('protocol').code.trimEnd().split('\n').length).toBeLessThanOrEqual(30);
});
