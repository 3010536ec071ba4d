/** Builds the last commit twice, as an operator and a member would, and compares the tarballs of `secagg`. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { otherNodeVersions } from '@secagg/testbed/node-versions';
import { cloneWorkspace, run } from './installed-package';

jest.setTimeout(3_000_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-reproducible-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** Returns the digest that the guide compares. */
async function build(name: string, node: string, setUp: string): Promise<string> {
  mkdirSync(join(directory, name));
  await cloneWorkspace(join(directory, name));
  const script = `${setUp} && npm run pack >&2 && gzip -dc dist/tarballs/secagg-[0-9]*.tgz | sha256sum`;
  const path = `PATH=${dirname(node)}${delimiter}${process.env.PATH}`;
  return run(join(directory, name, 'repository'), 'env', path, 'bash', '-o', 'pipefail', '-c', script);
}

it('builds the same archive with another path, umask, locale and Node.js', async () => {
  const first = await build('operator', process.execPath, 'umask 022 && export TZ=UTC LC_ALL=C');
  const node = otherNodeVersions.at(0)?.program ?? process.execPath;
  expect(first).toMatch(/^[0-9a-f]{64} /);
  expect(await build('another member', node, 'umask 077 && export TZ=Asia/Tokyo LC_ALL=sv_SE.UTF-8')).toBe(first);
});
