/** Sends fleet.json and revocation-history.json from one copy of a fleet directory to another. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Applicant, AuthorityCopy } from '../../test/support/authority-copy';
import { handOver } from '../authority/publishing/hand-over';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
let original: AuthorityCopy;
let invited: Applicant;
let sender: AuthorityCopy;
let recipient: AuthorityCopy;

beforeAll(async () => {
  original = await AuthorityCopy.create(root);
  original.admit('lima');
  invited = original.invite('oslo');
  original.recordOptions();
});
beforeEach(() => void ([sender, recipient] = [original.copy(), original.copy()]));
afterAll(() => rmSync(root, { recursive: true }));

describe.each([[['fleet.json']], [['fleet.json', 'revocation-history.json']]])('after receiving %j', (names) => {
  it.each(['lima', 'oslo'])("accepts the sender's replacement of %s", (id) => {
    sender.revoke(id);
    const key = sender.admit(id);
    recipient.renew('lima');
    recipient.receive(sender, names);
    recipient.renew('operator');
    recipient.merge(sender.documents);
    sender.merge(recipient.documents);
    expect([recipient.findKey(id), sender.findKey(id)]).toEqual([key, key]);
  });

  it('does not publish a roster that hides the replacement', () => {
    sender.revoke('lima');
    const key = sender.admit('lima');
    recipient.receive(sender, names);
    for (let i = 0; i < 3; i++) recipient.renew('operator');
    recipient.publishOver(sender.documents);
    expect(recipient.findKey('lima')).toBe(key);
  });

  it('applies the revocation to its own renewal of the party', () => {
    sender.revoke('lima');
    recipient.rotate('lima');
    recipient.receive(sender, names);
    recipient.renew('operator');
    expect(recipient.findKey('lima')).toBeUndefined();
  });

  it.each(['lima', 'oslo'])('retains its own revocation of %s', (id) => {
    recipient.revoke(id);
    sender.renew('lima');
    sender.approve(invited);
    recipient.receive(sender, names);
    recipient.renew('operator');
    expect(recipient.findKey(id)).toBeUndefined();
    recipient.merge(sender.documents);
    expect(recipient.findKey(id)).toBeUndefined();
  });

  it('rejects the invitations that preceded its own revocation', () => {
    const earlier = sender.invite('oslo');
    recipient.revoke('oslo');
    recipient.receive(sender, names);
    expect([recipient.approve(invited), recipient.approve(earlier)]).toEqual([undefined, undefined]);
  });

  it('does not use a serial number twice', () => {
    const key = recipient.admit('rome');
    recipient.receive(sender, names);
    recipient.admit('riga');
    recipient.revoke('riga');
    expect(recipient.findKey('rome')).toBe(key);
  });
});

it("reissues a party that has the number of the sender's revoked party", () => {
  sender.renew('lima');
  sender.revoke('lima');
  const key = recipient.admit('rome');
  recipient.receive(sender);
  recipient.renew('operator');
  expect([recipient.findKey('lima'), recipient.findKey('rome')]).toEqual([undefined, key]);
});

it('revokes a party that it approved with a cancelled invitation', () => {
  sender.revoke('oslo');
  recipient.approve(invited);
  recipient.receive(sender);
  recipient.renew('operator');
  expect(recipient.findKey('oslo')).toBeUndefined();
});

it('retains a replacement that it had already merged', () => {
  sender.revoke('lima');
  const key = sender.admit('lima');
  recipient.merge(sender.documents);
  recipient.receive(sender);
  recipient.renew('operator');
  expect(recipient.findKey('lima')).toBe(key);
});

it('does not date its own interrupted revocation as a received one', () => {
  sender.revoke('lima');
  sender.admit('lima');
  const outcomes = new Set<boolean>();
  for (let writes = 0, isInterrupted = true; isInterrupted; writes++) {
    const restored = original.copy();
    isInterrupted = restored.interrupt(() => restored.revoke('lima'), writes);
    const hasBegun = restored.directory.record().revoked_serials.length > 0;
    restored.merge(sender.documents);
    expect(restored.findKey('lima') === undefined).toBe(hasBegun);
    outcomes.add(hasBegun);
  }
  expect([...outcomes]).toEqual([false, true]);
});

describe('when an earlier release has last written the recipient', () => {
  const removeOwnRecord = (): void => rmSync(recipient.directory.at('own-record.json'));

  it('retains its own revocation', () => {
    sender.renew('operator');
    recipient.revoke('lima');
    removeOwnRecord();
    recipient.receive(sender);
    recipient.renew('operator');
    expect(recipient.findKey('lima')).toBeUndefined();
  });

  it('does not use a serial number twice', () => {
    const key = recipient.admit('rome');
    removeOwnRecord();
    recipient.receive(sender);
    recipient.admit('riga');
    recipient.revoke('riga');
    expect(recipient.findKey('rome')).toBe(key);
  });

  it("applies the sender's revocation to its own renewal", () => {
    sender.revoke('lima');
    recipient.rotate('lima');
    removeOwnRecord();
    recipient.receive(sender);
    recipient.merge(sender.documents);
    sender.merge(recipient.documents);
    expect([recipient.findKey('lima'), sender.findKey('lima')]).toEqual([undefined, undefined]);
  });
});

it('applies a revocation whose witness it has revoked for another party', () => {
  sender.renew('lima');
  sender.revoke('lima');
  recipient.admit('rome');
  recipient.revoke('rome');
  recipient.rotate('lima');
  recipient.receive(sender);
  recipient.renew('operator');
  rmSync(recipient.directory.at('parties', 'rome'), { recursive: true });
  recipient.renew('operator');
  sender.merge(recipient.documents);
  expect([recipient.findKey('lima'), sender.findKey('lima')]).toEqual([undefined, undefined]);
});

it("retains a replacement that has the number of the sender's revoked renewal", () => {
  sender.renew('lima');
  sender.revoke('lima');
  recipient.revoke('lima');
  const key = recipient.admit('lima');
  recipient.receive(sender);
  recipient.renew('operator');
  expect(recipient.findKey('lima')).toBe(key);
});

it("accepts the sender's replacement after an interruption", () => {
  sender.revoke('lima');
  const key = sender.admit('lima');
  recipient.renew('operator');
  recipient.renew('lima');
  recipient.receive(sender);
  const lost: number[] = [];
  for (let writes = 0; writes < 6; writes++) {
    const copy = recipient.copy();
    copy.interrupt(() => copy.renew('operator'), writes);
    copy.merge(sender.documents);
    if (copy.findKey('lima') !== key) lost.push(writes);
  }
  expect(lost).toEqual([]);
});

it('retains a hand-over if an earlier fleet.json arrives', async () => {
  await handOver(recipient.directory, undefined, join(root, 'signed.json'));
  recipient.receive(sender);
  recipient.renew('operator');
  expect(() => verifyFleet(original.directory.publicKey(), recipient.documents)).not.toThrow();
});

it('rejects a damaged own-record.json', () => {
  writeFileSync(recipient.directory.at('own-record.json'), '{"issued":1}');
  expect(() => recipient.renew('operator')).toThrow('own-record.json is damaged');
});
