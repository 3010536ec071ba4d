// Rules that need type information are in .oxlintrc.json.
import { builtinModules } from 'node:module';
import js from '@eslint/js';
import nx from '@nx/eslint-plugin';
import * as jsonParser from 'jsonc-eslint-parser';
import tseslint from 'typescript-eslint';
import workspace from './package.json' with { type: 'json' };
import { compositionRoots } from './tools/build/composition-roots.mjs';
import { featureBoundary } from './tools/build/feature-boundary.mjs';
import { storedRoundsBoundary } from './tools/build/stored-rounds-boundary.mjs';
import { layers } from './tools/build/layers.mjs';
import { libraries as publishedLibraries, listLibraries, locateLibrary } from './tools/build/published-libraries.cjs';
import portableLibraries from './tools/build/portable-libraries.cjs';

/** Keeps test code out of the product. Each library's package.json lists the libraries that it imports. */
const boundaries = [
  { sourceTag: 'type:lib', onlyDependOnLibsWithTags: ['type:lib'] },
  { sourceTag: 'type:app', onlyDependOnLibsWithTags: ['type:lib'] },
  {
    sourceTag: 'type:tool',
    onlyDependOnLibsWithTags: ['type:lib', 'type:test-support', 'type:fixtures', 'type:sandbox', 'type:testbed'],
  },
  {
    sourceTag: 'type:testbed',
    onlyDependOnLibsWithTags: ['type:lib', 'type:test-support', 'type:fixtures', 'type:sandbox', 'type:testbed'],
  },
  {
    sourceTag: 'type:sandbox',
    onlyDependOnLibsWithTags: ['type:lib', 'type:test-support', 'type:fixtures', 'type:sandbox'],
  },
  { sourceTag: 'type:fixtures', onlyDependOnLibsWithTags: ['type:lib', 'type:test-support'] },
  { sourceTag: 'type:test-support', onlyDependOnLibsWithTags: ['type:lib'] },
  // Shipped programs must not include any code from tools/, and only the demo may include the sandbox and fixtures.
  {
    sourceTag: 'shipped-demo',
    onlyDependOnLibsWithTags: ['type:lib', 'type:test-support', 'type:fixtures', 'type:sandbox'],
  },
  { sourceTag: 'shipped', onlyDependOnLibsWithTags: ['type:lib'] },
];
/** The other harnesses depend on many libraries, so a library's tests may import only test-support and mocks. */
const testBoundaries = boundaries.map(({ sourceTag, onlyDependOnLibsWithTags }) => ({
  sourceTag,
  onlyDependOnLibsWithTags: [
    ...onlyDependOnLibsWithTags,
    'type:test-support',
    ...(sourceTag === 'type:lib' ? [] : ['type:fixtures', 'type:sandbox', 'type:testbed']),
  ],
}));
const moduleBoundaries = (depConstraints, allow = []) => [
  'error',
  {
    enforceBuildableLibDependency: false,
    allow,
    depConstraints,
    // A service's main.ts imports this library dynamically, after it has installed the signal handlers.
    checkDynamicDependenciesExceptions: ['@secagg/host/**'],
  },
];

/**
 * Import rules inside libs/protocol: a role may import shared directories but never another role, shared directories
 * may not import roles, and only the router may import the auditor.
 */
const roles = ['router', 'coordinator', 'member'];
const auditors = { router: ['auditor'] };
const protocolFolder = (folder) => `libs/protocol/src/**/${folder}/**/*.ts`;
const withoutFolders = (folders, message) => ({
  '@typescript-eslint/no-restricted-imports': [
    'error',
    { patterns: [{ regex: `^\\.(\\.|.*/\\.\\.|(.*/)?(${folders.join('|')}|index)(/.*)?)$`, message }] },
  ],
});
const protocolZones = [
  {
    files: ['libs/protocol/src/*/**/*.ts'],
    ignores: [...roles, 'auditor', 'local'].map(protocolFolder),
    rules: withoutFolders([...roles, 'auditor', 'local'], 'shared directories must not import a role or the auditor'),
  },
  {
    files: [protocolFolder('auditor')],
    rules: withoutFolders([...roles, 'local'], 'the auditor must not import a role'),
  },
  ...roles.map((role) => ({
    files: [protocolFolder(role)],
    rules: withoutFolders(
      [...roles.filter((other) => other !== role), 'local', 'auditor'].filter(
        (folder) => !auditors[role]?.includes(folder),
      ),
      'a role may import only shared directories (the router may also import the auditor)',
    ),
  })),
];

const pureLibraries = listLibraries().filter(({ tags }) => tags.includes('pure'));
/** The journal's index has no disk access. */
const IMPURE_LIBRARY = `^@secagg/(?!journal$|(${pureLibraries.map(({ name }) => name).join('|')})(/|$))`;
const IMPURITY = 'pure libraries must receive this dependency as an argument';
const impureModules = [
  'http',
  'https',
  'net',
  'tls',
  'fs',
  'fs/promises',
  'os',
  'child_process',
  'worker_threads',
  'timers',
  'timers/promises',
  'process',
  'sqlite',
]
  .flatMap((name) => [name, `node:${name}`])
  .concat(['express', 'undici', 'kysely', 'pg', 'pino', 'prom-client']);

/** Only tests and test vectors prove the statement of stored rounds with limits per router. */
const ROUTER_LIMIT_PROVER = 'crypto/test/support/router-limit-prover$';
/** The apps' tests replace protocol modules with these doubles, and run a committee member in these rounds. */
const protocolTestSupport = [
  'libs/protocol/test/support/(conviction|doubles|disabled-checks|minimum-round|rosters|scenario)$',
  'libs/protocol/test/stored-rounds/',
  ROUTER_LIMIT_PROVER,
];

export default tseslint.config(
  {
    ignores: [
      '**/dist/**',
      '**/node_modules/**',
      '.nx/**',
      'tmp/**',
      'coverage/**',
      'tools/build/site/pages/**',
      'tools/build/site/.vitepress/.temp/**',
      'tools/build/site/.vitepress/*.timestamp-*',
      'libs/crypto/assembly/**',
      '**/*.generated.ts',
    ],
  },
  js.configs.recommended,
  ...tseslint.configs.recommended,
  {
    files: ['**/*.{js,cjs,mjs}'],
    languageOptions: {
      globals: {
        process: 'readonly',
        console: 'readonly',
        module: 'writable',
        require: 'readonly',
        __dirname: 'readonly',
        __filename: 'readonly',
        Buffer: 'readonly',
        URL: 'readonly',
        setTimeout: 'readonly',
        fetch: 'readonly',
        AbortController: 'readonly',
        AbortSignal: 'readonly',
        performance: 'readonly',
      },
    },
    rules: { '@typescript-eslint/no-require-imports': 'off' },
  },
  {
    files: ['**/*.ts', '**/*.tsx'],
    plugins: { '@nx': nx },
    // No rule needs parsed JSDoc or the standard library's type names, which the parser would define for every file.
    languageOptions: { parserOptions: { jsDocParsingMode: 'none', lib: [] } },
    rules: {
      '@nx/enforce-module-boundaries': moduleBoundaries(boundaries),
      '@typescript-eslint/no-explicit-any': 'error',
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      '@typescript-eslint/consistent-type-imports': ['error', { fixStyle: 'inline-type-imports' }],
      eqeqeq: 'error',
      'max-lines': ['error', { max: 400, skipBlankLines: true, skipComments: true }],
    },
  },
  {
    // A library lists the libraries that it imports. Only the root lists other packages, so that each has one version.
    files: ['libs/**/package.json', 'tools/testing/testbed/package.json'],
    plugins: { '@nx': nx },
    languageOptions: { parser: jsonParser },
    rules: {
      '@typescript-eslint/no-unused-expressions': 'off',
      '@nx/dependency-checks': [
        'error',
        {
          buildTargets: ['typecheck'],
          ignoredFiles: ['{projectRoot}/**/*.spec.ts', '{projectRoot}/test/**'],
          ignoredDependencies: Object.keys({
            ...workspace.dependencies,
            ...workspace.optionalDependencies,
            ...workspace.devDependencies,
          }),
        },
      ],
    },
  },
  {
    files: ['**/*.spec.ts', '**/test/**/*.ts'],
    rules: { '@nx/enforce-module-boundaries': moduleBoundaries(testBoundaries, protocolTestSupport) },
  },
  {
    files: ['tools/testing/vectors/src/verified-inputs.ts'],
    rules: { '@nx/enforce-module-boundaries': moduleBoundaries(boundaries, [ROUTER_LIMIT_PROVER]) },
  },
  {
    // Whole-system specs run the CLI in their own process, and reuse the apps' fixtures.
    files: ['e2e/**/*.ts'],
    rules: {
      '@nx/enforce-module-boundaries': moduleBoundaries(testBoundaries, ['apps/(cli/src|[a-z-]+/test/support)/']),
    },
  },
  {
    // Math.random is predictable, and its outputs reveal how often a thread has called it. Each exception names its
    // use in a comment. On the node's main thread, the number of calls must not depend on the node's requests.
    files: ['{apps,libs}/**/*.{ts,tsx}'],
    ignores: ['**/*.spec.ts', '**/test/**'],
    rules: {
      'no-restricted-properties': [
        'error',
        { object: 'Math', property: 'random', message: 'Use systemRandom or drawUniform, unless this is only jitter.' },
      ],
    },
  },
  {
    // Pure libraries receive time, randomness and storage as arguments.
    files: [
      ...pureLibraries.map(({ directory }) => `${directory}/src/**/*.ts`),
      'libs/node-features/node-feature/src/pair-draw/*.ts',
    ],
    ignores: ['**/*.spec.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        {
          paths: impureModules.map((name) => ({ name, message: IMPURITY })),
          patterns: [{ regex: IMPURE_LIBRARY, allowTypeImports: true, message: IMPURITY }],
        },
      ],
      'no-restricted-globals': [
        'error',
        'process',
        'fetch',
        'setTimeout',
        'setInterval',
        'setImmediate',
        'performance',
      ],
      'no-restricted-properties': [
        'error',
        { object: 'Date', property: 'now' },
        { object: 'Math', property: 'random' },
      ],
    },
  },
  {
    // The command needs the types of the settings that it writes.
    files: ['apps/cli/src/base/configuration-types.ts'],
    rules: {
      '@nx/enforce-module-boundaries': moduleBoundaries(boundaries, ['(coordinator|router-node)/src/config$']),
    },
  },
  {
    // The package's entry point is the only code that imports the services' implementations.
    files: ['apps/library/src/**/*.ts'],
    rules: {
      '@nx/enforce-module-boundaries': moduleBoundaries(boundaries, [
        '(coordinator|router-node)/src/(config|handle|service)$',
      ]),
    },
  },
  {
    // These libraries also run in browsers and edge workers.
    files: portableLibraries.map((name) => `${locateLibrary(name)}/src/**/*.ts`),
    ignores: ['**/*.spec.ts'],
    rules: {
      '@typescript-eslint/no-restricted-imports': [
        'error',
        {
          patterns: [
            { regex: `^(node:.*|${builtinModules.join('|')})$`, message: 'Browsers have no Node.js modules.' },
          ],
        },
      ],
      'no-restricted-syntax': [
        'error',
        { selector: 'Identifier[name="Buffer"]', message: 'Browsers have no Buffer. Use Uint8Array and TextEncoder.' },
        { selector: 'ImportExpression[source.value=/^node:/]', message: 'Browsers have no Node.js modules.' },
      ],
    },
  },
  {
    // Entry points name each export, so that a module's new export is not published by accident.
    files: ['apps/library/src/index.ts', ...publishedLibraries.map((name) => `${locateLibrary(name)}/src/index.ts`)],
    rules: {
      'no-restricted-syntax': ['error', { selector: 'ExportAllDeclaration', message: 'List each export by name.' }],
    },
  },
  {
    // Only the entry gives the resolver its inputs. `executables.ts` configures the services that it starts.
    files: ['apps/cli/src/*/**/*.ts'],
    ignores: ['**/*.spec.ts', 'apps/cli/src/{base/executables,system/installed-services,system/path-control}.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        ...[
          'MemberExpression[object.name="process"][property.name="cwd"]',
          'MemberExpression[object.property.name="env"][property.name=/^SECAGG_(FLEET_DIR|CONFIG|ID)$/]',
        ].map((selector) => ({ selector, message: "use the command's target instead (apps/cli/README.md)" })),
      ],
    },
  },
  {
    // These functions read a file or a stream of any size. Only the demo and the tests may trust their files.
    files: [
      'apps/*/src/**/*.ts',
      'libs/{service/host,formats/call-logs,formats/row-files}/src/**/*.ts',
      'libs/node-features/{gateway-client,node-*}/src/**/*.ts',
    ],
    ignores: ['**/*.spec.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        {
          patterns: [
            { regex: '^(node:)?fs(/promises)?$', importNames: ['default', 'promises', 'readFile', 'readFileSync'] },
            { regex: '^(node:)?stream/consumers$' },
          ].map((pattern) => ({
            ...pattern,
            message: 'Use readLimitedFile or readLimitedInput from @secagg/host/limited-read.',
          })),
        },
      ],
    },
  },
  {
    // A service reads as a list of parts, so no closure may refer to a part that is created later.
    files: ['apps/*/src/{service,startup/*}.ts'],
    rules: { '@typescript-eslint/no-use-before-define': ['error', { functions: false, typedefs: false }] },
  },
  featureBoundary,
  storedRoundsBoundary,
  ...protocolZones,
  ...layers,
  ...compositionRoots,
);
