/**
 * The lint rule that reserves the types of all of a service's parts for the code that assembles the service. Any other
 * function that accepted such a type could reach every layer through it. eslint.config.mjs includes the rule.
 */

/** `reserved` types may appear only in the `roots`. Elsewhere, `pickOnly` types may appear only to select members. */
const SERVICES = [
  {
    app: 'apps/router-node',
    roots: ['node.ts', 'service.ts', 'startup/**'],
    reserved: ['RouterParts'],
    pickOnly: ['Node'],
  },
  {
    app: 'apps/coordinator',
    roots: ['routes/index.ts', 'service.ts', 'startup/**'],
    reserved: ['RouteParts'],
    pickOnly: [],
  },
];

/** Returns true for the type `T` in `Pick<T, 'name'>` and in `T['name']`. */
function isSelection({ parent }) {
  if (parent.type === 'TSIndexedAccessType') return true;
  const generic = parent.type === 'TSTypeParameterInstantiation' ? parent.parent : undefined;
  return (generic?.typeName ?? generic?.expression)?.name === 'Pick';
}

const wholeParts = {
  meta: { type: 'problem', schema: [{ enum: SERVICES.map(({ app }) => app) }] },
  create({ options: [app], report }) {
    const { reserved, pickOnly } = SERVICES.find((service) => service.app === app);
    const reject = (node, name) =>
      report({ node, message: `${name} has too many members; declare those that this code uses (${app}/README.md)` });
    return {
      Identifier(node) {
        if (reserved.includes(node.name)) reject(node, node.name);
      },
      'TSTypeReference, TSInterfaceHeritage'(node) {
        const { name } = node.typeName ?? node.expression;
        if (pickOnly.includes(name) && !isSelection(node)) reject(node, name);
      },
    };
  },
};

const plugin = { rules: { 'whole-parts': wholeParts } };

export const compositionRoots = SERVICES.map(({ app, roots }) => ({
  files: [`${app}/src/**/*.ts`],
  ignores: ['**/*.spec.ts', ...roots.map((root) => `${app}/src/${root}`)],
  plugins: { roots: plugin },
  rules: { 'roots/whole-parts': ['error', app] },
}));
