/** Tests that a running node follows its token file, which is laid out as in a Kubernetes Secret volume. */
import { mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { useTestNode } from '../support/use-test-node';

const [OLD, NEW] = ['the-token-before-the-rotation', 'the-token-after-the-rotation'];
const node = useTestNode();
const at = (name: string): string => node.fleet.at(name);

function swapSecret(token: string): void {
  const version = mkdtempSync(at('..version'));
  writeFileSync(join(version, 'token'), token, { mode: 0o600 });
  symlinkSync(version, at('..data_tmp'));
  renameSync(at('..data_tmp'), at('..data'));
}

const getStatusCode = async (token?: string): Promise<number> =>
  (await fetch(`${node.url}/v1/names`, { headers: token === undefined ? {} : { authorization: `Bearer ${token}` } }))
    .status;

beforeEach(async () => {
  swapSecret(OLD);
  symlinkSync('..data/token', at('token'));
  await node.start({ SECAGG_TOKEN_FILE: at('token') });
  expect(await getStatusCode(OLD)).toBe(200);
});

it.each([
  ['a symlink swap', () => swapSecret(NEW)],
  ['a write in place', () => writeFileSync(at('token'), NEW)],
])('accepts only the new token after %s', async (_name, rotate) => {
  rotate();
  expect(await Promise.all([OLD, NEW].map(getStatusCode))).toEqual([401, 200]);
});

it.each([
  ['empty', () => swapSecret('')],
  ['missing', () => rmSync(at('..data/token'))],
])('rejects every client while the file is %s', async (_name, damage) => {
  damage();
  expect(await Promise.all([OLD, '', undefined].map(getStatusCode))).toEqual([401, 401, 401]);
  expect((await node.call('GET', '/healthz')).status).toBe(200);
  expect(node.logged().match(/rejecting every token/g)).toHaveLength(1);
  swapSecret(NEW);
  expect(await getStatusCode(NEW)).toBe(200);
});
