/** Checks the lint rules that order the modules of each app in layers. */
import { execFileSync } from 'node:child_process';
import { root, trackedFiles } from './tree';

const UPWARDS = 'is in a higher layer';
const CASES = [
  ['apps/coordinator/src/fleet/a.ts', 'import { type A } from "../schedule/next-round";', UPWARDS],
  ['apps/coordinator/src/fleet/a/b.ts', 'export { a } from "../../planning/budget";', UPWARDS],
  ['apps/coordinator/src/config.ts', 'void import("./replicas");', UPWARDS],
  ['apps/coordinator/src/config.ts', 'type A = import("./service").A;', UPWARDS],
  ['apps/coordinator/src/schedule/a.ts', 'import "../fleet/routers";', ''],
  ['apps/coordinator/src/fleet/a.spec.ts', 'import "../schedule/next-round";', ''],
  ['apps/coordinator/src/unlisted/a.ts', '', 'is in no layer'],
  ['apps/router-node/src/worker/a.ts', 'import "./rounds/prepare-round";', ''],
  ['apps/router-node/src/worker/a.ts', 'import "../rounds/settle";', UPWARDS],
  ['apps/router-node/src/config.ts', 'import "./features/settings";', ''],
  ['apps/router-node/src/config.ts', 'import "./features/main";', UPWARDS],
  ['apps/cli/src/authority/init/a.ts', 'import "../../target/target";', UPWARDS],
  ['apps/cli/src/loose.ts', '', 'is in no layer'],
  ['apps/cli/src/authority/signing/a.ts', 'import "../membership/membership";', UPWARDS],
  ['apps/cli/src/privacy/a.ts', 'import "../commands/command";', UPWARDS],
] as const;

const SIBLING_CASES = [
  ['allows an import that forms no cycle', 'privacy/a.ts', 'import "../backup/daily-backup";', /^$/],
  ['allows imports within a module', 'commands/a.ts', 'import "./command";', /^$/],
  ['allows a cycle through a spec', 'terminal/a.spec.ts', 'import "../commands/command";', /^$/],
  [
    'rejects a cycle between directories, even for a type',
    'terminal/a.ts',
    'import { type A } from "../commands/a";',
    /the cycle terminal -> commands -> terminal, because commands\/\S+\.ts imports terminal;/,
  ],
  [
    'names every step of a longer cycle, including dynamic imports',
    'run.ts',
    'import "./main";',
    /the cycle run -> main -> launch -> run, because main\.ts imports launch, and launch\.ts imports run;/,
  ],
] as const;

/** ESLint's configuration is an ES module, which Jest cannot load. */
const LINT_CASES = `
  import { ESLint } from 'eslint';
  import { LAYERS } from './tools/build/layers.mjs';
  const eslint = new ESLint({ ruleFilter: ({ ruleId }) => ruleId.startsWith('layers/') });
  const errors = [];
  for (const [filePath, text] of JSON.parse(process.argv[1])) {
    const [{ messages }] = await eslint.lintText(text, { filePath });
    errors.push(messages.map(({ message }) => /is in (a higher|no) layer/.exec(message)?.[0] ?? message).join());
  }
  console.log(JSON.stringify({ errors, LAYERS }));
`;

let lint: { errors: string[]; LAYERS: Record<string, (string | string[])[]> };
beforeAll(() => {
  const siblings = SIBLING_CASES.map(([, file, text]) => [`apps/cli/src/${file}`, text]);
  const args = ['--input-type=module', '--eval', LINT_CASES, JSON.stringify([...CASES, ...siblings])];
  lint = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' }));
});

const listModules = () =>
  Object.entries(lint.LAYERS).flatMap(([directory, layers]) => layers.flat().map((name) => ({ directory, name })));

it('rejects upward imports, and files outside every layer', () => {
  expect(CASES.map(([file, text], index) => [file, text, lint.errors[index]])).toEqual(CASES);
});

describe('within a layer of the command', () => {
  it.each(SIBLING_CASES.map(([name, , , error], index) => ({ name, error, index })))('$name', ({ error, index }) => {
    expect(lint.errors[CASES.length + index]).toMatch(error);
  });
});

it('lists only modules that exist', () => {
  const paths = listModules().map(({ directory, name }) => `${directory}/${name}`);
  expect(paths.filter((path) => trackedFiles(path, `${path}.ts`).length === 0)).toEqual([]);
});
