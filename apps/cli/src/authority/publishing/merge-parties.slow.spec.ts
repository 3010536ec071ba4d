/** Shows genuine rosters from another copy, or from before a restore, to a directory that has revoked a party. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { askToRenew } from '@secagg/protocol/internal/core/fleet/enrolment';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { random } from '@secagg/test-support/random';
import { type Applicant, AuthorityCopy } from '../../../test/support/authority-copy';
import { withMergeWarnings } from './publish';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const secretKey = random(32);
let original: AuthorityCopy;
let invited: Applicant;
let ours: AuthorityCopy;
let theirs: AuthorityCopy;

beforeAll(async () => {
  original = await AuthorityCopy.create(root);
  original.admit('lima', secretKey);
  invited = original.invite('oslo');
});
beforeEach(() => void ([ours, theirs] = [original.copy(), original.copy()]));
afterAll(() => rmSync(root, { recursive: true }));

function replace(copy: AuthorityCopy, key?: Uint8Array): string {
  copy.revoke('lima');
  return copy.admit('lima', key);
}

function expectKeptOut(id: string): void {
  expect(ours.findKey(id)).toBeUndefined();
  expect(ours.warnings).toContainEqual(expect.stringContaining(`${id} stays revoked`));
}

describe.each<[string, string, () => unknown]>([
  ['renewed', 'lima', () => theirs.renew('lima')],
  ['given a new key', 'lima', () => theirs.rotate('lima')],
  ['revoked and replaced', 'lima', () => replace(theirs)],
  ['first admitted', 'oslo', () => theirs.approve(invited)],
])('when a revoked party was %s after the backup', (_, id, change) => {
  beforeEach(() => {
    change();
    ours.revoke(id);
  });

  it('never stores a roster that admits it', () => {
    ours.catchUp(theirs.documents);
    expectKeptOut(id);
  });

  it('lists its latest key as revoked, even from an older roster', async () => {
    for (let i = 0; i < 3; i++) ours.renew('operator');
    await ours.maintain(theirs.documents);
    expectKeptOut(id);
    expect(ours.directory.onRoster().map(({ public_key: key }) => hex(key))).toContain(theirs.findKey(id));
  });

  it('rejects a further rotation', () => {
    ours.merge(theirs.documents);
    theirs.rotate(id);
    ours.merge(theirs.documents);
    expectKeptOut(id);
  });

  it('accepts a later invitation from the other copy', () => {
    ours.merge(theirs.documents);
    theirs.merge(ours.documents);
    theirs.admit(id);
    const key = theirs.rotate(id);
    ours.merge(theirs.documents);
    expect(ours.findKey(id)).toBe(key);
  });

  it('keeps it out after a crash at any write', () => {
    for (let writes = 0, isInterrupted = true; isInterrupted; writes++) {
      const copy = ours.copy();
      isInterrupted = copy.interruptMerge(theirs.documents, writes);
      expect(copy.findKey(id)).toBeUndefined();
      copy.renew('operator');
      expect(copy.findKey(id)).toBeUndefined();
      copy.merge(theirs.documents);
      expect(copy.findKey(id)).toBeUndefined();
    }
  });
});

describe('when the other copy has missed the revocation', () => {
  beforeEach(() => ours.revoke('lima', 'oslo'));

  it('rejects its later rotation and its approval of a cancelled invitation', () => {
    theirs.rotate('lima');
    theirs.approve(invited);
    ours.merge(theirs.documents);
    for (const id of ['lima', 'oslo']) expectKeptOut(id);
  });

  it('passes the revocation on despite a rotation there', () => {
    theirs.rotate('lima');
    theirs.merge(ours.documents);
    expect(theirs.findKey('lima')).toBeUndefined();
  });

  it.each(['ours', 'theirs'])('retains the replacement in both copies if %s merges first', (name) => {
    const key = ours.admit('lima');
    for (let i = 0; i < 2; i++) theirs.rotate('lima');
    const [first, second] = name === 'ours' ? [ours, theirs] : [theirs, ours];
    first.merge(second.documents);
    second.merge(first.documents);
    expect([ours.findKey('lima'), theirs.findKey('lima')]).toEqual([key, key]);
  });
});

describe('when serial numbers collide', () => {
  it.each<[string, () => unknown]>([
    ['a revoked party', () => [ours.renew('lima'), ours.revoke('lima')]],
    ['a replaced party', () => [ours.renew('lima'), replace(ours)]],
    ['a revoked online key', () => [ours.lendOnlineKey(), ours.revokeOnlineKey()]],
    ['an earlier online key', () => [ours.lendOnlineKey(), ours.revokeOnlineKey(), ours.lendOnlineKey()]],
  ])('admits the party that has the number of %s', (_, change) => {
    change();
    const before = ours.findKey('lima');
    const key = theirs.admit('rome');
    theirs.renew('lima');
    ours.merge(theirs.documents);
    expect([ours.findKey('lima'), ours.findKey('rome')]).toEqual([before, key]);
    theirs.merge(ours.documents);
    expect([theirs.findKey('lima'), theirs.findKey('rome')]).toEqual([before, key]);
  });

  it("does not mistake another party's revocation for its own", () => {
    ours.renew('lima');
    ours.revoke('lima');
    theirs.admit('rome');
    theirs.revoke('rome');
    theirs.admit('rome');
    theirs.rotate('lima');
    ours.merge(theirs.documents);
    expectKeptOut('lima');
  });
});

it('keeps a party out if the clock is slow', () => {
  replace(theirs);
  ours.clockOffsetMs = -HOUR_MS;
  ours.revoke('lima');
  ours.merge(theirs.documents);
  expectKeptOut('lima');
});

it('keeps a party out after its directory was removed', () => {
  theirs.rotate('lima');
  rmSync(ours.directory.at('parties', 'lima'), { recursive: true });
  ours.revoke('lima');
  ours.merge(theirs.documents);
  expectKeptOut('lima');
});

it('rejects a revoked key that another copy has certified again', () => {
  ours.revoke('lima');
  replace(theirs, secretKey);
  ours.merge(theirs.documents);
  expectKeptOut('lima');
});

it.each(['lima', 'oslo'])('accepts the readmission of %s if the backup has its revocation', (id) => {
  ours.revoke(id);
  theirs = ours.copy();
  const key = theirs.admit(id);
  ours.merge(theirs.documents);
  expect([ours.findKey(id), ours.warnings]).toEqual([key, []]);
});

it.each(['lima', 'oslo'])("approves another copy's invitation of %s only if it is later", (id) => {
  const earlier = theirs.invite(id);
  ours.revoke(id);
  expect(ours.approve(earlier)).toBeUndefined();
  expect(ours.approve(theirs.invite(id))).toBeDefined();
});

it('rejects a renewal if the roster lacks the revocation', () => {
  const view = verifyFleet(ours.directory.publicKey(), ours.documents);
  const id = 'lima' as PartyId;
  const applicant = { id, key: 'next', request: askToRenew(view, { id, secretKey }, random(32), Date.now()) };
  ours.directory.revoke([view.certificates.get(id)?.serial as number]);
  expect([ours.approve(applicant), theirs.approve(applicant)]).toEqual([undefined, 'next']);
});

it('does not merge with a damaged history', () => {
  theirs.renew('lima');
  writeFileSync(ours.directory.at('revocation-history.json'), '{}');
  expect(() => ours.merge(theirs.documents)).toThrow('revocation-history.json is damaged');
});

it("reports a merge's warnings even if the command fails", async () => {
  const failed = withMergeWarnings(async (warn) => {
    warn('lima stays revoked');
    throw new Error('failed');
  });
  await expect(failed).rejects.toThrow('failed\nwarning: lima stays revoked');
});
