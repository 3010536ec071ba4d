/**
 * Test doubles that let the adversary tests disable checks, both in bundles and in the test process. Each file in a
 * `without-checks` directory replaces the exports of the same name in the source module with the same relative path.
 * Calls within that module are not affected.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Plugin } from 'esbuild';

const workspace = join(__dirname, '../../../..');
const PROTOCOL = ['libs/protocol/src', 'libs/protocol/test/without-checks'] as const;

/** Returns pairs of a source module's path and its double's path. */
function doublesIn([source, folder]: readonly [string, string]): [string, string][] {
  const files = readdirSync(join(workspace, folder), { recursive: true, encoding: 'utf8' });
  return files
    .filter((file) => file.endsWith('.ts'))
    .map((file) => {
      const module = join(workspace, source, file);
      if (!existsSync(module)) throw new Error(`${folder}/${file} has no matching source module`);
      return [module, join(workspace, folder, file)];
    });
}

const listExports = (file: string): string[] =>
  [...readFileSync(file, 'utf8').matchAll(/^export (?:const|function|class) (\w+)/gm)].map(([, name]) => name);

/** Returns an esbuild plugin that substitutes the doubles. A double may import the module that it replaces. */
export function withoutChecks(...directories: (readonly [source: string, doubles: string])[]): Plugin {
  const doubles = new Map([PROTOCOL, ...directories].flatMap(doublesIn));
  return {
    name: 'without-checks',
    setup: ({ onResolve, onLoad }) => {
      onResolve({ filter: /^(\.{1,2}|@secagg\/protocol\/internal)\// }, ({ path, resolveDir, importer, namespace }) => {
        const module = path.startsWith('.') ? `${join(resolveDir, path)}.ts` : require.resolve(path);
        const double = doubles.get(module);
        const isOwn = double === undefined || double === importer || namespace === 'without-checks';
        return isOwn ? undefined : { path: module, namespace: 'without-checks' };
      });
      onLoad({ filter: /.*/, namespace: 'without-checks' }, ({ path }) => {
        const double = doubles.get(path) as string;
        const replaced = listExports(double);
        const others = listExports(path).some((name) => !replaced.includes(name));
        const contents = [
          ...(others ? [`export * from ${JSON.stringify(path)};`] : []),
          `export { ${replaced.join(', ')} } from ${JSON.stringify(double)};`,
        ].join('\n');
        return { contents, resolveDir: dirname(path) };
      });
    },
  };
}

/** Substitutes the doubles in the Jest process. Call it before loading the libraries. */
export function mockProtocol(...directories: (readonly [source: string, doubles: string])[]): void {
  for (const [module, double] of [PROTOCOL, ...directories].flatMap(doublesIn)) {
    let isLoading = false;
    jest.doMock(module, () => {
      const actual = jest.requireActual<object>(module);
      // The double itself must get the original module.
      if (isLoading) return actual;
      isLoading = true;
      return { ...actual, ...jest.requireActual<object>(double) };
    });
  }
}
