/** Runs the hook's pytest files, and tests the generator of secagg_router.py. */
import { appendFileSync, cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deployPath, run, workspace } from '../src/files';
import { describeWithLitellm, runPytest } from './support/litellm-rig';

describeWithLitellm('pytest', () => {
  // hook-proxy.full.spec.ts runs these two files, and repeats the tests of logging with other versions of LiteLLM.
  const files = readdirSync(deployPath('litellm', 'tests')).filter((name) =>
    /^test_(?!(proxy|prices)\.).*\.py$/.test(name),
  );

  it('passes the other files', () => {
    expect(runPytest(files)).toBe('passed');
  });
});

describe('the generator of secagg_router.py', () => {
  const bundle = (...args: string[]) =>
    run(process.execPath, [join(workspace, 'tools/build/bundle-hook.mjs'), ...args]);
  let copy: string;
  beforeEach(() => {
    copy = mkdtempSync(join(tmpdir(), 'secagg-hook-'));
    cpSync(deployPath('litellm'), copy, { recursive: true });
  });
  afterEach(() => rmSync(copy, { recursive: true, force: true }));

  it('has run since the package last changed', () => {
    expect(bundle('--check')).toEqual({ status: 0, output: '' });
  });

  it('detects a stale file', () => {
    appendFileSync(join(copy, 'secagg_hook/values.py'), 'ANSWER = 42\n');
    expect(bundle('--check', copy)).toEqual({ status: 1, output: expect.stringContaining('out of date') });
  });

  it.each([
    ['from .callback import SecaggRouter', 'import cycle'],
    ['if TYPE_CHECKING:\n    from .callback import SecaggRouter', 'top level'],
  ])('rejects a cycle through %j', (statement, message) => {
    appendFileSync(join(copy, 'secagg_hook/values.py'), `${statement}\n`);
    expect(bundle(copy)).toEqual({ status: 1, output: expect.stringContaining(message) });
  });

  it('rejects a name that two modules define', () => {
    appendFileSync(join(copy, 'secagg_hook/values.py'), 'class Settings: ...\n');
    expect(bundle(copy)).toEqual({ status: 1, output: expect.stringContaining('Settings is defined by both') });
  });
});
