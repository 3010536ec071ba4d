/** Uses a fleet directory in which release 0.13.0 has recorded two revocations, only by their serial numbers. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { readManifest, unpackFleet } from '@secagg/testbed/stored-fleets/archive';
import { AuthorityCopy } from './support/authority-copy';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
/** The directory that has revoked lima and oslo. */
const revoked = new AuthorityCopy(join(root, 'fleet'));
/** A copy from before the revocations, which has since rotated the key of lima and admitted oslo. */
const unaware = new AuthorityCopy(join(root, 'unaware'));
let clock: ShiftedClock;

beforeAll(() => {
  unpackFleet('serial-revocations', root, 0);
  clock = ShiftedClock.install();
  clock.advance(readManifest('serial-revocations').timeMs - clock.nowMs);
});
afterAll(() => {
  clock.uninstall();
  rmSync(root, { recursive: true });
});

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
