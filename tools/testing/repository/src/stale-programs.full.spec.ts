import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { build, stop } from 'esbuild';
import { readText, root, trackedFiles } from './tree';

const load = createRequire(__filename);
const { findStalePrograms } = load('../../stale-programs.cjs');

describe('a node that was built from a worker and a store', () => {
  const STORE = "export const unit = 'ε';";
  let workspace: string;
  const write = (name: string, text: string) => writeFileSync(join(workspace, 'src', name), text);
  const changed = { 'router-node': join('src', 'store.ts') };

  beforeEach(async () => {
    workspace = mkdtempSync(join(tmpdir(), 'secagg-stale-'));
    mkdirSync(join(workspace, 'src'));
    write('worker.ts', "import { unit } from './store'; console.log(unit);");
    write('store.ts', STORE);
    const paths = { entryPoints: [join(workspace, 'src/worker.ts')], outdir: join(workspace, 'dist/apps/router-node') };
    await build({ ...paths, bundle: true, sourcemap: true });
  });
  afterEach(() => rmSync(workspace, { recursive: true }));
  afterAll(() => stop());

  it('is current if the store was saved without a change', () => {
    write('store.ts', STORE);
    expect(findStalePrograms(workspace)).toEqual({});
  });

  it('is stale after an edit to the store', () => {
    write('store.ts', "export const unit = 'δ';");
    expect(findStalePrograms(workspace)).toEqual(changed);
  });

  it('is stale after the store is deleted', () => {
    rmSync(join(workspace, 'src/store.ts'));
    expect(findStalePrograms(workspace)).toEqual(changed);
  });
});

describe('when the node is stale', () => {
  beforeAll(() => {
    process.env.TEST_STALE_PROGRAMS = JSON.stringify({ 'router-node': 'store.ts' });
  });

  it.each(['router-node', 'cli', 'demo', 'library'] as const)('fails a spec that loads the %s', (program) => {
    expect(() => findShippedProgram(program)).toThrow('store.ts has changed; run `npm run build`');
  });

  it.each(['coordinator', 'parent'] as const)('still provides the %s', (program) => {
    expect(findShippedProgram(program)).toBe(join(root, 'dist/apps', program, 'main.js'));
  });
});

it.each(['router-node', 'router-node/dashboard', 'library'])('builds %s with source maps', (directory) => {
  expect(readdirSync(join(root, 'dist/apps', directory))).toContainEqual(expect.stringMatching(/js\.map$/));
});

it('has no spec that locates a program without the check', () => {
  const directPath = /\((__dirname|workspace|root), ['`][./]*dist\/(apps|tools)\/[^/]+\/main\.js/;
  const files = trackedFiles('*.spec.ts', '*/test/*.ts', 'e2e/*.ts', 'tools/testing/*.ts');
  expect(files.filter((path) => directPath.test(readText(path)))).toEqual([]);
});
