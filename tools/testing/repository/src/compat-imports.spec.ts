/** Checks the lint rules for the two frozen lists of exports, low-level.ts and compat.ts. */
import { execFileSync } from 'node:child_process';
import { root } from './tree';

type Case = readonly [file: string, code: string];

const COMPAT_IMPORT = "import { isByAccident } from '@secagg/protocol';";

const REJECTED: readonly Case[] = [
  ['apps/coordinator/src/service.ts', COMPAT_IMPORT],
  ['apps/router-node/src/rounds/participant.ts', COMPAT_IMPORT],
  ['apps/router-node/page/src/main.tsx', COMPAT_IMPORT],
  ['apps/cli/demo/src/main.ts', COMPAT_IMPORT],
  ['libs/features/node-routing/src/main.ts', COMPAT_IMPORT],
  ['libs/protocol/src/core/role.ts', "import type { SealingOpener as Opener } from '@secagg/crypto';"],
  ['libs/client/src/low-level.ts', "export { sayWhatIsMissing } from '@secagg/schema';"],
  ['libs/protocol/src/low-level.ts', "export * from './core/role';"],
  ['libs/protocol/src/compat.ts', "export * from './core/role';"],
  ['libs/protocol/src/index.ts', "export * from './internal';"],
];

const ACCEPTED: readonly Case[] = [
  ['apps/router-node/src/rounds/participant.ts', "import { checkRound } from '@secagg/protocol';"],
  ['apps/coordinator/src/config.spec.ts', COMPAT_IMPORT],
  ['apps/coordinator/test/support/fleet.ts', COMPAT_IMPORT],
  ['libs/support/fixtures/src/recommended.ts', COMPAT_IMPORT],
  ['e2e/support/fleet.ts', COMPAT_IMPORT],
  ['tools/studies/simulate/src/main.ts', COMPAT_IMPORT],
  ['libs/client/src/compat.ts', "export { sayWhatIsMissing } from '@secagg/schema';"],
  ['libs/protocol/src/index.ts', "export * from './low-level'; export * from './compat';"],
];

/** ESLint's configuration is an ES module, which Jest cannot load. */
const LINT_CASES = `
  import { ESLint } from 'eslint';
  const rules = ['compat/no-restricted-imports', 'no-restricted-syntax'];
  const eslint = new ESLint({ ruleFilter: ({ ruleId }) => rules.includes(ruleId) });
  const reported = [];
  for (const [filePath, code] of JSON.parse(process.argv[1])) {
    const [{ messages }] = await eslint.lintText(code, { filePath });
    if (messages.some(({ ruleId }) => rules.includes(ruleId))) reported.push([filePath, code]);
  }
  console.log(JSON.stringify(reported));
`;

let reported: Case[];
beforeAll(() => {
  const args = ['--input-type=module', '--eval', LINT_CASES, JSON.stringify([...REJECTED, ...ACCEPTED])];
  reported = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' }));
});

it.each(REJECTED)('rejects in %s: %s', (file, code) => {
  expect(reported).toContainEqual([file, code]);
});

it.each(ACCEPTED)('accepts in %s: %s', (file, code) => {
  expect(reported).not.toContainEqual([file, code]);
});
