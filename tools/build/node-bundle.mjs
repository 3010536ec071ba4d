/** Bundles the workspace's TypeScript for Node.js. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import manifest from '../../package.json' with { type: 'json' };
import { root } from './declarations.mjs';

export const NODE_BUNDLE = {
  absWorkingDir: root,
  tsconfig: 'tsconfig.base.json',
  bundle: true,
  platform: 'node',
  target: 'node26',
  format: 'esm',
};

/** The options for code that runs in the workspace. It needs `require`, with which the testbed locates its preloads. */
export const TOOL_BUNDLE = {
  ...NODE_BUNDLE,
  // `packages: 'external'` would also exclude the workspace's libraries.
  external: Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies, ...manifest.devDependencies }),
  banner: { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" },
};

/** Bundles and imports a TypeScript module. The bundle is written inside the workspace so that its imports resolve. */
export async function importSource(path) {
  const directory = mkdtempSync(join(root, 'node_modules/.secagg-source-'));
  const outfile = join(directory, 'bundle.mjs');
  try {
    await build({ ...TOOL_BUNDLE, entryPoints: [path], outfile });
    return await import(pathToFileURL(outfile).href);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
