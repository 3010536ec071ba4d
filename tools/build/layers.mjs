/** The lint rules that order the modules of each app in layers. eslint.config.mjs includes them. */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { LRUCache } from 'lru-cache';
import ts from 'typescript';

/**
 * The layers of each directory, from the lowest to the highest. A module may import only from its own layer or a lower
 * one. A name is a file without its extension, or a directory, and the longest name that matches applies.
 */
export const LAYERS = {
  'apps/router-node/src': [
    ['config', 'failpoint', 'features/settings', 'handle', 'secrets', 'tasks'],
    ['conditions', 'connection', 'store'],
    ['worker'],
    ['node'],
    ['ingest'],
    ['fleet'],
    ['committee', 'rounds'],
    ['features/feature-host', 'monitoring', 'recovery'],
    ['routes'],
    ['startup'],
    ['features', 'service'],
    ['main', 'observations-worker', 'source-check-worker'],
  ],
  'apps/coordinator/src': [
    ['cluster-config', 'config', 'failpoint', 'handle', 'retention-limits', 'tasks'],
    'conditions',
    'store',
    'journal',
    'state',
    'fleet',
    'planning',
    'results',
    'rounds',
    'schedule',
    'access',
    'monitoring',
    'overview',
    'routes',
    'storage-backend',
    'replicas',
    'startup',
    ['import-backup', 'main', 'service'],
  ],
  'apps/cli/src': [
    ['base', 'system'],
    ['fleet-directory', 'invitation-format', 'node', 'requests'],
    ['authority/policy', 'authority/signing'],
    ['authority/clusters', 'authority/membership', 'authority/publishing'],
    ['authority/init', 'authority/maintainer', 'authority/policy-change'],
    ['target'],
    [
      'backup',
      'credentials',
      'doctor',
      'features',
      'installer',
      'joining',
      'local-fleet',
      'preview',
      'privacy',
      'rounds',
      'send',
      'source-check',
      'status',
      'verification',
    ],
    ['commands', 'terminal'],
    ['change-of-user', 'launch', 'main', 'program', 'run'],
  ],
};

/** The directories in which the modules of one layer must not import each other in a cycle. */
const WITHOUT_CYCLES = ['apps/cli/src'];

const WORKSPACE = join(import.meta.dirname, '../..');

/** Returns the name in `LAYERS` that contains a path, and the index of its layer. */
function findLayer(root, path) {
  const module = `${relative(join(WORKSPACE, root), path).replaceAll(sep, '/').replace(/\.ts$/, '')}/`;
  return LAYERS[root]
    .flatMap((layer, index) => [layer].flat().map((name) => ({ name, index })))
    .filter(({ name }) => module.startsWith(`${name}/`))
    .sort((a, b) => b.name.length - a.name.length)[0];
}

/** Returns the module that a relative import refers to. */
const findImported = (root, file, specifier) =>
  specifier?.startsWith('.') ? findLayer(root, join(dirname(file), specifier)) : undefined;

const locateReadme = (root) => `${root.replace(/src.*/, '')}README.md`;

/** Returns a visitor that calls `check` with the specifier's node and the module of each relative import. */
const visitImports = (root, file, check) => ({
  'ImportDeclaration, ImportExpression, TSImportType, ExportNamedDeclaration, ExportAllDeclaration': ({ source }) => {
    const other = findImported(root, file, source?.value);
    if (other) check(source, other);
  },
});

const order = {
  meta: { type: 'problem', schema: [{ enum: Object.keys(LAYERS) }] },
  create({ filename, options: [root], report }) {
    const own = findLayer(root, filename);
    const readme = locateReadme(root);
    const unlisted = `this file is in no layer; add it to tools/build/layers.mjs and ${readme}`;
    if (!own) return { Program: (node) => report({ node, message: unlisted }) };
    return visitImports(root, filename, (node, other) => {
      if (other.index <= own.index) return;
      const message = `${other.name} is in a higher layer than ${own.name}; move the shared code down (${readme})`;
      report({ node, message });
    });
  },
};

/** Maps each other module of the same layer that a module imports to one of the files that import it. */
function readSiblingImports(root, { name, index }) {
  const directory = join(WORKSPACE, root);
  const importers = new Map();
  const paths = globSync([`${name}.ts`, `${name}/**/*.ts`], { cwd: directory }).sort();
  for (const path of paths.filter((path) => !path.endsWith('.spec.ts'))) {
    const file = join(directory, path);
    if (findLayer(root, file).name !== name) continue;
    for (const { fileName } of ts.preProcessFile(readFileSync(file, 'utf8')).importedFiles) {
      const other = findImported(root, file, fileName);
      if (other?.index === index && other.name !== name) importers.set(other.name, path.replaceAll(sep, '/'));
    }
  }
  return importers;
}

/** The entries expire, because an editor runs ESLint in one process while the files change. */
const siblingImports = new LRUCache({
  max: 100,
  ttl: 30_000,
  memoMethod: (_key, _stale, { context: { root, module } }) => readSiblingImports(root, module),
});

/** Returns the shortest chain of imports from one module to another in its layer, or undefined if there is none. */
function findImportChain(root, { name: start, index }, end) {
  const chains = new Map([[start, []]]);
  // The iteration also visits the entries that it adds, so this is a breadth-first search.
  for (const [name, chain] of chains) {
    if (name === end) return chain;
    for (const [next, file] of siblingImports.memo(`${root}/${name}`, { context: { root, module: { name, index } } }))
      if (!chains.has(next)) chains.set(next, [...chain, { file, imported: next }]);
  }
  return undefined;
}

/** Oxlint rejects cycles between files, but two directories can import each other without such a cycle. */
const noCycle = {
  meta: order.meta,
  create({ filename, options: [root], report }) {
    const own = findLayer(root, filename);
    return visitImports(root, filename, (node, other) => {
      const chain = other.index === own?.index && other.name !== own.name && findImportChain(root, other, own.name);
      if (!chain) return;
      const cycle = [own.name, other.name, ...chain.map(({ imported }) => imported)].join(' -> ');
      const causes = chain.map(({ file, imported }) => `${file} imports ${imported}`).join(', and ');
      const message = `this import is part of the cycle ${cycle}, because ${causes}; move the shared code down (${locateReadme(root)})`;
      report({ node, message });
    });
  },
};

const plugin = { rules: { order, 'no-cycle': noCycle } };

export const layers = Object.keys(LAYERS).map((root) => ({
  files: [`${root}/**/*.ts`],
  ignores: ['**/*.spec.ts'],
  plugins: { layers: plugin },
  rules: {
    'layers/order': ['error', root],
    'layers/no-cycle': [WITHOUT_CYCLES.includes(root) ? 'error' : 'off', root],
  },
}));
