/** The lint rule that orders the modules of each app in layers. eslint.config.mjs includes it. */
import { dirname, join, relative, sep } from 'node:path';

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
    'base',
    'system',
    'invitation-format',
    'node',
    'fleet-directory',
    'requests',
    'authority/signing',
    'authority/policy',
    'authority/publishing',
    'authority/membership',
    'authority/clusters',
    'authority/policy-change',
    'authority/init',
    'authority/maintainer',
    'target',
    'privacy',
    'rounds',
    'verification',
    'credentials',
    'backup',
    'features',
    'joining',
    'installer',
    'local-fleet',
    'source-check',
    'status',
    'doctor',
    'terminal',
    'commands',
    'program',
    'run',
    'change-of-user',
    'launch',
    'main',
  ],
};

const WORKSPACE = join(import.meta.dirname, '../..');

/** Returns the name in `LAYERS` that contains a path, and the index of its layer. */
function findLayer(root, path) {
  const module = `${relative(join(WORKSPACE, root), path).replaceAll(sep, '/').replace(/\.ts$/, '')}/`;
  return LAYERS[root]
    .flatMap((layer, index) => [layer].flat().map((name) => ({ name, index })))
    .filter(({ name }) => module.startsWith(`${name}/`))
    .sort((a, b) => b.name.length - a.name.length)[0];
}

const order = {
  meta: { type: 'problem', schema: [{ enum: Object.keys(LAYERS) }] },
  create({ filename, options: [root], report }) {
    const own = findLayer(root, filename);
    const readme = `${root.replace(/src.*/, '')}README.md`;
    const unlisted = `this file is in no layer; add it to tools/build/layers.mjs and ${readme}`;
    if (!own) return { Program: (node) => report({ node, message: unlisted }) };
    const check = ({ source }) => {
      const other = source?.value?.startsWith('.') && findLayer(root, join(dirname(filename), source.value));
      if (!other || other.index <= own.index) return;
      const message = `${other.name} is in a higher layer than ${own.name}; move the shared code down (${readme})`;
      report({ node: source, message });
    };
    return { 'ImportDeclaration, ImportExpression, TSImportType, ExportNamedDeclaration, ExportAllDeclaration': check };
  },
};

const plugin = { rules: { order } };

export const layers = Object.keys(LAYERS).map((root) => ({
  files: [`${root}/**/*.ts`],
  ignores: ['**/*.spec.ts'],
  plugins: { layers: plugin },
  rules: { 'layers/order': ['error', root] },
}));
