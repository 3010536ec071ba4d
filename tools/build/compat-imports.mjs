/** The lint rule that keeps the names in each compat.ts out of the product. eslint.config.mjs includes it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import tseslint from 'typescript-eslint';
import { libraries, locateLibrary } from './published-libraries.cjs';
import { listNamedExports } from './site/public-api.cjs';

const paths = libraries.flatMap((name) => {
  const sources = `${locateLibrary(name)}/src`;
  const file = join(import.meta.dirname, '../..', sources, 'compat.ts');
  if (!existsSync(file)) return [];
  return {
    name: `@secagg/${name}`,
    importNames: listNamedExports(file),
    message: `the product must not import a name in compat.ts; if you need it, move it to ${sources}/low-level.ts`,
  };
});

/** @type {import('eslint').Linter.Config} */
export const compatImports = {
  files: ['{apps,libs}/**/*.{ts,tsx}'],
  // libs/support contains test helpers. One compat.ts may re-export a name of another.
  ignores: ['**/*.spec.ts', '**/test/**', 'libs/support/**', '**/src/compat.ts'],
  // The rule runs under a second name, because its options would otherwise replace those of the other import rules.
  plugins: { compat: tseslint.plugin },
  rules: { 'compat/no-restricted-imports': ['error', { paths }] },
};
