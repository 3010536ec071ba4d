/** Checks the lint rule that reserves the types of all of a service's parts for the code that assembles it. */
import { execFileSync } from 'node:child_process';
import { root } from './tree';

type Case = readonly [file: string, text: string];

const REJECTED: readonly Case[] = [
  ['apps/router-node/src/features/a.ts', 'function f(router: RouterParts) {}'],
  ['apps/router-node/src/rounds/a.ts', 'type A = Pick<RouterParts, "store">;'],
  ['apps/router-node/src/rounds/a.ts', 'function f(node: Node) {}'],
  ['apps/router-node/src/rounds/a.ts', 'interface A extends Node {}'],
  ['apps/router-node/src/rounds/a.ts', 'type A = Omit<Node, "log">;'],
  ['apps/coordinator/src/routes/a.ts', 'import { type RouteParts as Parts } from ".";'],
];
const ACCEPTED: readonly Case[] = [
  ['apps/router-node/src/startup/a.ts', 'function f(node: Node, router: RouterParts) {}'],
  ['apps/router-node/src/rounds/a.ts', 'function f(node: Pick<Node, "log">, config: Node["config"]) {}'],
  ['apps/router-node/src/rounds/a.ts', 'interface A extends Pick<Node, "log"> {}'],
  ['apps/coordinator/src/routes/index.ts', 'function f(parts: RouteParts) {}'],
];

/** ESLint's configuration is an ES module, which Jest cannot load. */
const LINT_CASES = `
  import { ESLint } from 'eslint';
  const eslint = new ESLint({ ruleFilter: ({ ruleId }) => ruleId === 'roots/whole-parts' });
  const rules = [];
  for (const [filePath, text] of JSON.parse(process.argv[1])) {
    const [{ messages }] = await eslint.lintText(text, { filePath });
    rules.push(messages.map(({ ruleId }) => ruleId));
  }
  console.log(JSON.stringify(rules));
`;

it('accepts the whole types only in the composition roots', () => {
  const args = ['--input-type=module', '--eval', LINT_CASES, JSON.stringify([...REJECTED, ...ACCEPTED])];
  const rules: unknown = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' }));
  expect(rules).toEqual([...REJECTED.map(() => ['roots/whole-parts']), ...ACCEPTED.map(() => [])]);
});
