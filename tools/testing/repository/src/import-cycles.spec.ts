import { dirname, join } from 'node:path';
import { preProcessFile } from 'typescript';
import { readText, trackedFiles } from './tree';

const files = new Set(trackedFiles('*.ts', '*.tsx'));
const { paths } = (
  JSON.parse(readText('tsconfig.base.json')) as { compilerOptions: { paths: Record<string, string[]> } }
).compilerOptions;

/** Resolves an import in `from` to a file path. Returns undefined for third-party packages. */
function resolveImport(from: string, name: string): string | undefined {
  const testbed = /^@secagg\/testbed\/(.+)$/.exec(name)?.[1];
  const path =
    testbed === undefined
      ? name.startsWith('.')
        ? join(dirname(from), name)
        : (paths[name]?.[0] ?? '').slice(2)
      : `tools/testing/testbed/src/${testbed}`;
  return ['', '.ts', '.tsx', '/index.ts'].map((end) => path + end).find((candidate) => files.has(candidate));
}

/** Returns the files of an import cycle in order, or undefined if there is none. Type-only imports count. */
function findCycle(listImports: (file: string) => readonly string[], all: Iterable<string>): string[] | undefined {
  const done = new Set<string>();
  const stack: string[] = [];
  const visit = (file: string): string[] | undefined => {
    if (stack.includes(file)) return stack.slice(stack.indexOf(file));
    if (done.has(file)) return undefined;
    stack.push(file);
    for (const imported of listImports(file)) {
      const cycle = visit(imported);
      if (cycle) return cycle;
    }
    stack.pop();
    done.add(file);
    return undefined;
  };
  for (const file of all) {
    const cycle = visit(file);
    if (cycle) return cycle;
  }
  return undefined;
}

it('has no import cycles, including type-only imports', () => {
  const listImports = (file: string): string[] =>
    preProcessFile(readText(file), true, true).importedFiles.flatMap(
      ({ fileName }) => resolveImport(file, fileName) ?? [],
    );
  expect(listImports('libs/journal/src/index.ts')).toEqual(['libs/journal/src/journal.ts']);
  expect(findCycle(listImports, files)).toBeUndefined();
});

it('detects an import cycle', () => {
  const imports: Record<string, string[]> = { a: ['b'], b: ['c', 'd'], c: [], d: ['b'] };
  expect(findCycle((file) => imports[file], ['a'])).toEqual(['b', 'd']);
});
