/** Checks the lint rule that keeps new rounds from using the readers of removed modes. */
import { execFileSync } from 'node:child_process';
import { root } from './tree';

const CASES = [
  [
    'apps/coordinator/src/schedule/start-rounds.ts',
    'defaultFields',
    '@secagg/schema/internal/stored-rounds/unsigned-fields',
    true,
  ],
  [
    'apps/router-node/src/rounds/join-round.ts',
    'amplifiedUnits',
    '@secagg/dp-noise/internal/stored-rounds/sampling',
    true,
  ],
  ['libs/protocol/src/core/router/contribute.ts', 'amplify', '../../stored-rounds/sampled-charge', true],
  ['libs/protocol/src/local/recommended-setup.ts', 'fit', '../stored-rounds/groups/fit', true],
  [
    'apps/coordinator/src/schedule/start-rounds.ts',
    'buildSignedFields',
    '@secagg/schema/internal/layout/signed-layout',
    false,
  ],
  ['apps/coordinator/src/schedule/start-rounds.ts', 'UnstoredRounds', '../rounds/unstored-rounds', false],
  ['libs/protocol/src/core/round/privacy.ts', 'amplify', '../../stored-rounds/sampled-charge', false],
] as const;

/** ESLint's configuration is an ES module, which Jest cannot load. */
const LINT_CASES = `
  import { globSync } from 'node:fs';
  import { ESLint } from 'eslint';
  import { readers, storedRoundsBoundary } from './tools/build/stored-rounds-boundary.mjs';
  const ruleFilter = ({ ruleId }) => ruleId.startsWith('stored/');
  const isRejected = ({ messages }) => messages.some(({ message }) => message.includes('only readers of stored data'));
  const eslint = new ESLint({ ruleFilter });
  const rejected = [];
  for (const [filePath, name, source] of JSON.parse(process.argv[1]))
    rejected.push(isRejected((await eslint.lintText('import { ' + name + ' } from "' + source + '";', { filePath }))[0]));
  const strict = new ESLint({ ruleFilter, overrideConfig: { ...storedRoundsBoundary, ignores: [] } });
  const results = await strict.lintFiles(globSync(readers.flatMap(({ files }) => files)));
  const unneeded = results.filter((result) => !isRejected(result)).map(({ filePath }) => filePath);
  console.log(JSON.stringify({ rejected, unneeded }));
`;

let lint: { rejected: boolean[]; unneeded: string[] };
beforeAll(() => {
  const args = ['--input-type=module', '--eval', LINT_CASES, JSON.stringify(CASES)];
  lint = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' }));
});

it('rejects exactly the imports by code that is not a reader', () => {
  expect(CASES.map(([file, name, source], index) => [file, name, source, lint.rejected[index]])).toEqual(CASES);
});

it('lists no reader that has stopped importing such code', () => {
  expect(lint.unneeded).toEqual([]);
});
