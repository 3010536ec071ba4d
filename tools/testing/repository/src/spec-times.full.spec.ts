/** Runs Jest's command line and store-times.mjs in a workspace of empty specs. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { root } from './tree';

const TIMES = { 'a.spec.ts': 20, 'b.spec.ts': 60, 'c.spec.ts': 10, 'd.spec.ts': 2, 'deleted.spec.ts': 99 };
const workspace = mkdtempSync(join(tmpdir(), 'secagg-times-'));
const tools = join(workspace, 'tools/testing');
const run = (...args: string[]): string => execFileSync(process.execPath, args, { encoding: 'utf8' });

beforeAll(() => {
  for (const directory of [tools, join(workspace, 'tmp')]) mkdirSync(directory, { recursive: true });
  for (const name of ['a', 'b', 'c', 'd', 'new', 'new.full']) writeFileSync(join(workspace, `${name}.spec.ts`), '');
  for (const name of ['spec-times.cjs', 'store-times.mjs'])
    cpSync(join(root, 'tools/testing', name), join(tools, name));
});
beforeEach(() => writeFileSync(join(tools, 'spec-times.json'), JSON.stringify(TIMES)));
afterAll(() => rmSync(workspace, { recursive: true }));

function listSpecs(...args: string[]): string[] {
  const config = { rootDir: workspace, testSequencer: join(root, 'tools/testing/sequencer.cjs') };
  const jest = join(root, 'node_modules/jest/bin/jest.js');
  const paths: string[] = JSON.parse(run(jest, `--config=${JSON.stringify(config)}`, '--listTests', '--json', ...args));
  return paths.map((path) => basename(path, '.spec.ts'));
}

it('starts the longest specs first, and estimates the unmeasured ones', () => {
  expect(listSpecs()).toEqual(['b', 'new.full', 'a', 'c', 'new', 'd']);
});

it('balances the shards by time', () => {
  expect([listSpecs('--shard=1/2'), listSpecs('--shard=2/2')]).toEqual([
    ['b', 'new'],
    ['new.full', 'a', 'c', 'd'],
  ]);
});

it('merges the latest run, and forgets deleted specs', () => {
  const log = '{"name":"new.spec.ts","seconds":0.01}\n{"name":"a.spec.ts","seconds":7.26}\n';
  writeFileSync(join(workspace, 'tmp/spec-times.jsonl'), log);
  run(join(tools, 'store-times.mjs'));
  expect(JSON.parse(readFileSync(join(tools, 'spec-times.json'), 'utf8'))).toEqual({
    'a.spec.ts': 7.3,
    'b.spec.ts': 60,
    'c.spec.ts': 10,
    'd.spec.ts': 2,
    'new.spec.ts': 0.1,
  });
});
