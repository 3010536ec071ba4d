/** Checks the lint rule that keeps the optional features out of the core. */
import { execFileSync } from 'node:child_process';
import { posix } from 'node:path';
import { readText, root, trackedFiles } from './tree';

const CASES = [
  ['apps/coordinator/src/service.ts', '@secagg/priors', true],
  ['apps/coordinator/page/src/main.tsx', '@secagg/comparison/budget', true],
  ['apps/router-node/src/rounds/participant.ts', '@secagg/routing/internal/health', true],
  ['apps/router-node/src/rounds/participant.ts', '../features/main', true],
  ['apps/router-node/page/src/fleet-panels.tsx', './features/advice-panel', true],
  ['apps/cli/src/commands/fleet.ts', '../features/compare/job', true],
  ['libs/protocol/src/index.ts', '@secagg/tasks', true],
  ['libs/node-features/node-feature/src/worker.ts', '@secagg/node-routing/worker', true],
  ['apps/router-node/src/rounds/participant.ts', '@secagg/node-feature/main', false],
  ['apps/router-node/src/features/main.ts', '@secagg/routing', false],
  ['apps/router-node/src/rounds/trial-service.ts', '@secagg/priors', false],
  ['libs/features/routing/src/index.ts', '@secagg/priors', false],
] as const;

/** ESLint's configuration is an ES module, which Jest cannot load. */
const LINT_CASES = `
  import { ESLint } from 'eslint';
  import { exceptions, FEATURE_IMPORT } from './tools/build/feature-boundary.mjs';
  const eslint = new ESLint({ ruleFilter: ({ ruleId }) => ruleId.startsWith('features/') });
  const rejected = [];
  for (const [filePath, source] of JSON.parse(process.argv[1])) {
    const [{ messages }] = await eslint.lintText('import { type A } from "' + source + '";', { filePath });
    rejected.push(messages.some(({ message }) => message.includes('the core must not import a feature')));
  }
  console.log(JSON.stringify({ rejected, patterns: exceptions.flatMap(({ files }) => files), FEATURE_IMPORT }));
`;

let lint: { rejected: boolean[]; patterns: string[]; FEATURE_IMPORT: string };
beforeAll(() => {
  const args = ['--input-type=module', '--eval', LINT_CASES, JSON.stringify(CASES)];
  lint = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' }));
});

it('rejects exactly the imports of a feature by the core', () => {
  expect(CASES.map(([file, source], index) => [file, source, lint.rejected[index]])).toEqual(CASES);
});

it('has no exception that is no longer needed', () => {
  const sources = trackedFiles('apps', 'libs');
  const importsFeature = (file: string) =>
    [...readText(file).matchAll(/(?: from |import\()'([^']+)'/g)].some(([, source]) =>
      new RegExp(lint.FEATURE_IMPORT).test(source),
    );
  const unneeded = lint.patterns.flatMap((pattern) => {
    const files = sources.filter((file) => posix.matchesGlob(file, pattern));
    return files.length === 0 ? [pattern] : files.filter((file) => !importsFeature(file));
  });
  expect(unneeded).toEqual([]);
});
