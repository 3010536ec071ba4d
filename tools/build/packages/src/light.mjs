/**
 * Lets `@secagg/crypto` and `@secagg/metrics` load without zod (docs/design/adr/0158). `@secagg/schema` has its light
 * modules in a separate file, and these two libraries load the rest of it only when they first use one of its exports.
 */
import { join, relative } from 'node:path';
import { root } from '../../declarations.mjs';
import { getLightPath, resolveImport } from './internals.mjs';

export const LIGHT_LIBRARIES = ['crypto', 'metrics'];

/**
 * Makes the schema's implementation import the light file, so that a process has only one `SecaggError`.
 * @param inputs The sources of the light file, from esbuild's metafile.
 */
export const shareLightModules = (inputs) => ({
  name: 'share-light-modules',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\./ }, ({ path, resolveDir }) => {
      const source = relative(root, join(resolveDir, `${path}.ts`)).replaceAll('\\', '/');
      return source in inputs ? { path: './light.js', external: true } : undefined;
    }),
});

/**
 * Replaces each entry point of `@secagg/schema` with a module that has the same names, and defers all but the light ones.
 * @param listExports Resolves to the names that one of the schema's modules exports.
 */
export const deferSchema = (listExports) => ({
  name: 'defer-schema',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^@secagg\/schema/ }, ({ path, namespace }) => {
      if (namespace === 'deferred' || path.endsWith(getLightPath())) return { path, external: true };
      return { path, namespace: namespace === 'facade' ? 'deferred' : 'facade' };
    });
    // An explicit export takes precedence over `export *`.
    onLoad({ filter: /./, namespace: 'facade' }, async ({ path }) => ({
      contents: `export { ${(await listExports('light')).join(', ')} } from '@secagg/schema/${getLightPath()}';
        export * from '${path}';`,
    }));
    onLoad({ filter: /./, namespace: 'deferred' }, async ({ path }) => ({
      contents: `let schema;
        const load = () => (schema ??= require('${resolveImport(path)}'));
        for (const name of ${JSON.stringify(await listExports(path.endsWith('/internal') ? 'internal' : 'index'))})
          Object.defineProperty(exports, name, { enumerable: true, get: () => load()[name] });`,
    }));
  },
});
