/** Runs the hook's pytest tests that depend on LiteLLM's version, with a proxy of each pinned version. */
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { selectVersions } from '@secagg/testbed/versions';
import { workspace } from '../src/files';
import { runPytest } from './support/litellm-rig';

const read = (path: string) => readFileSync(join(workspace, path), 'utf8');

const VERSIONS = ['latest', 'lts', 'oldest'];

describe.each(selectVersions(VERSIONS))('the %s version of LiteLLM', (name) => {
  const program = join(homedir(), `.cache/secagg-tools/litellm-${name}/bin/litellm`);

  (existsSync(program) ? it : it.skip)('passes the proxy and price tests', () => {
    expect(runPytest(['test_proxy.py', 'test_proxy_logging.py', 'test_prices.py'], program)).toBe('passed');
  });
});

it.each(VERSIONS)('lists the %s version of LiteLLM in the reference', (name) => {
  const version = /^litellm==(.+)$/m.exec(read(`.ci/litellm/${name}.txt`))?.[1];
  expect(read('docs/features/litellm.md')).toContain(`\n| ${version}`);
});
