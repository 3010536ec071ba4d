/** Shares fleet directories with release 0.13.0, which records a revocation only by its serial number. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { extractRelease } from '@secagg/testbed/last-release';
import { AuthorityCopy } from './support/authority-copy';

const program = extractRelease('05eb19e3')('cli');
const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
let revoked: AuthorityCopy;
let unaware: AuthorityCopy;

const runEarlier = ({ directory }: AuthorityCopy, line: string): Buffer =>
  execFileSync(process.execPath, [program, ...line.split(' '), '--dir', directory.path]);

beforeAll(async () => {
  revoked = await AuthorityCopy.create(root, '--max-scores-per-pair', 'off');
  revoked.admit('lima');
  const invited = revoked.invite('oslo');
  unaware = revoked.copy();
  unaware.rotate('lima');
  unaware.approve(invited);
  runEarlier(revoked, 'fleet roster --revoke lima,oslo');
});
afterAll(() => rmSync(root, { recursive: true }));

it("upholds the earlier release's revocations", async () => {
  const copy = revoked.copy();
  expect(existsSync(copy.directory.at('revocation-history.json'))).toBe(false);
  await copy.maintain(unaware.documents);
  expect([copy.findKey('lima'), copy.findKey('oslo')]).toEqual([undefined, undefined]);
});

it.each(['lima', 'oslo'])('retains the replacement of %s despite a later renewal elsewhere', (id) => {
  const [copy, other] = [revoked.copy(), unaware.copy()];
  const key = copy.admit(id);
  other.rotate(id);
  copy.merge(other.documents);
  expect(copy.findKey(id)).toBe(key);
});

it('accepts a readmission by the earlier release in a copy', () => {
  const copy = revoked.copy();
  copy.merge(unaware.documents);
  const other = copy.copy();
  runEarlier(other, 'fleet issue lima --roles router');
  runEarlier(other, 'fleet roster');
  copy.merge(other.documents);
  expect(copy.findKey('lima')).toBeDefined();
});
