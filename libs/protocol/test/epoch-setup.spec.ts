/** An epoch certificate is valid only if every member signed a list that contains its own fresh keys. */
import { generateIdentityKey, sealingSuite, signMessage } from '@secagg/crypto';
import { type Epoch, type FleetPolicy, type PartyId } from '@secagg/schema';
import { epochCertificateMessage, epochMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { openRoundMessage, type WorkItem } from '@secagg/schema/internal/messages/work';
import { receiveSeat, startEpoch } from '../src/core/coordinator/epochs';
import { verifyEpoch } from '../src/core/epoch/verified-epoch';
import { verifyFleet } from '../src/core/fleet/fleet-view';
import { epochsToErase, signEpoch, takeSeat } from '../src/core/member/epochs';
import { signDocument } from '../src/core/wire/documents';
import { type LocalFleet } from '../src/local/local-fleet';
import { type LocalMember } from '../src/local/local-member';
import { MaliciousMember } from './support/malicious-member';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

type SeatItem = Extract<WorkItem, { kind: 'seat' }>;

/** Returns a fleet whose members have taken their seats, and the epoch that they are asked to sign. */
function proposed(size = 4, threshold = 2): { fleet: LocalFleet; epoch: Epoch } {
  const fleet = quietFleet(size, threshold, size);
  fleet.coordinator.commit(startEpoch(fleet.coordinator.state, 86_400_000, now));
  for (const member of fleet.members) member.work(fleet.coordinator, now);
  return { fleet, epoch: epochMessage.decode(fleet.coordinator.state.epochs.get(1)?.body as Uint8Array) };
}
const signs = (member: LocalMember, epoch: Epoch) =>
  catchCode(() => signEpoch(member.state, member, epochMessage.encode(epoch), now));
const withMember = (epoch: Epoch, index: number, change: Partial<Epoch['members'][number]>): Epoch => ({
  ...epoch,
  members: epoch.members.map((member, i) => (i === index ? { ...member, ...change } : member)),
});
const kemKey = (epoch: Epoch) => sealingSuite(epoch.sealing_suite).generateKeyPair(random).publicKey;

it('does not sign an epoch in which its own key was replaced', () => {
  const { fleet, epoch } = proposed();
  for (const change of [{ kem_key: kemKey(epoch) }, { vote_key: random(32) }]) {
    expect(signs(fleet.members[1], withMember(epoch, 1, change))).toBe('no_seat');
    // Other members cannot detect the replacement, which is why the certificate needs every member's signature.
    expect(signs(fleet.members[0], withMember(epoch, 1, change))).toBeUndefined();
  }
});

it.each<[string, (epoch: Epoch) => Epoch, string]>([
  ['too few members', (epoch) => ({ ...epoch, members: epoch.members.slice(0, 2) }), 'policy'],
  ['a lower threshold', (epoch) => ({ ...epoch, threshold: 1 }), 'policy'],
  ['a longer lifetime than the policy allows', (epoch) => ({ ...epoch, not_after_ms: now + 8 * 86_400_000 }), 'policy'],
  ['a longer lifetime than the seat', (epoch) => ({ ...epoch, not_after_ms: epoch.not_after_ms + 1 }), 'no_seat'],
  ['a member that is not a candidate', (epoch) => withMember(epoch, 3, { id: 'stranger' as PartyId }), 'policy'],
  [
    'two members with one sealing key',
    (epoch) => withMember(epoch, 3, { kem_key: epoch.members[2].kem_key }),
    'policy',
  ],
  ['two members with one vote key', (epoch) => withMember(epoch, 3, { vote_key: epoch.members[2].vote_key }), 'policy'],
  ['an unusable sealing key', (epoch) => withMember(epoch, 3, { kem_key: new Uint8Array(32) }), 'invalid'],
  ['a different number from the seat', (epoch) => ({ ...epoch, epoch: 2 as Epoch['epoch'] }), 'no_seat'],
  ['another fleet', (epoch) => ({ ...epoch, fleet: 'elsewhere' }), 'policy'],
])('does not sign an epoch with %s', (_name, change, code) => {
  const { fleet, epoch } = proposed();
  expect(signs(fleet.members[0], change(epoch))).toBe(code);
});

it.each([
  [4, 2, 3, undefined],
  [7, 3, 6, undefined],
  [7, 3, 5, 'policy'],
  [3, 2, 2, 'policy'],
  [5, 2, 4, 'policy'],
  [6, 3, 5, 'policy'],
  [2, 1, 1, 'policy'],
])('checks %i seats with threshold %i and %i members: %s', (size, threshold, members, code) => {
  const { fleet, epoch } = proposed(size, threshold);
  expect(signs(fleet.members[0], { ...epoch, members: epoch.members.slice(0, members) })).toBe(code);
});

it('signs one list per epoch and rejects seats in lower epochs', () => {
  const { fleet, epoch } = proposed();
  const [member] = fleet.members;
  member.commit(signEpoch(member.state, member, epochMessage.encode(epoch), now));
  expect(signs(member, withMember(epoch, 3, { kem_key: kemKey(epoch) }))).toBe('already_voted');
  expect(signs(member, epoch)).toBeUndefined();
  const terms: Extract<WorkItem, { kind: 'seat' }> = { kind: 'seat', ...getTerms(epoch), epoch: 5 as Epoch['epoch'] };
  member.commit(takeSeat(member.state, member, terms, random, now));
  expect(catchCode(() => takeSeat(member.state, member, { ...terms, epoch: 4 as Epoch['epoch'] }, random, now))).toBe(
    'wrong_epoch',
  );
  expect(
    catchCode(() =>
      takeSeat(member.state, member, { ...terms, epoch: 6 as Epoch['epoch'], threshold: 1 }, random, now),
    ),
  ).toBe('policy');
  expect(
    catchCode(() =>
      takeSeat(member.state, member, { ...terms, epoch: 6 as Epoch['epoch'], policy_version: 2 }, random, now),
    ),
  ).toBe('policy');
  expect(
    catchCode(() =>
      takeSeat(
        member.state,
        member,
        { ...terms, epoch: 6 as Epoch['epoch'], not_after_ms: now + 8 * 86_400_000 },
        random,
        now,
      ),
    ),
  ).toBe('policy');
});

describe('an unsigned seat request', () => {
  const MINUTE_MS = 60_000;
  const start = () => {
    const fleet = quietFleet(4, 2, 4);
    fleet.startEpoch(now);
    const [member] = fleet.members;
    const certified = fleet.coordinator.state.epoch?.body as Epoch;
    // Record the certificate, as a node does when it receives one.
    member.commit({ events: [{ type: 'epoch-seen', epoch: certified.epoch }], reply: undefined });
    const take = (epoch: number, atMs = now) =>
      catchCode(() => {
        const terms = { kind: 'seat' as const, ...getTerms(certified), epoch: epoch as Epoch['epoch'] };
        member.commit(takeSeat(member.state, member, terms, random, atMs));
      });
    const erase = (atMs: number) =>
      member.commit({ events: epochsToErase(member.state, new Map(), 0, atMs), reply: undefined });
    return { member, certified, take, erase };
  };

  it('blocks lower epoch numbers for only ten minutes', () => {
    const { take } = start();
    expect(take(2 ** 20)).toBeUndefined();
    expect(take(2)).toBe('wrong_epoch');
    expect(take(2, now + 10 * MINUTE_MS - 1)).toBe('wrong_epoch');
    expect(take(2, now + 10 * MINUTE_MS)).toBeUndefined();
    // A clock that temporarily ran ahead does not extend the block.
    const later = now + 91 * 24 * 60 * MINUTE_MS;
    expect([take(2 ** 19, later), take(3, later), take(3, now + 20 * MINUTE_MS)]).toEqual([
      undefined,
      'wrong_epoch',
      undefined,
    ]);
  });

  it('does not extend the accepted range of epoch numbers', () => {
    const { take } = start();
    expect(take(1 + 2 ** 20)).toBeUndefined();
    expect(take(1 + 2 ** 20 + 1)).toBe('policy');
  });

  it('consumes only its own number when the seat is erased', () => {
    const { member, certified, take, erase } = start();
    expect(take(2 ** 20)).toBeUndefined();
    expect(take(2 ** 20 - 1, now + 10 * MINUTE_MS)).toBeUndefined();
    erase(certified.not_after_ms + 1);
    expect(member.state.seats.size).toBe(0);
    expect(member.state.highestEpoch).toBe(1);
    expect([take(2 ** 20), take(2 ** 20 - 1), take(1)]).toEqual(['wrong_epoch', 'wrong_epoch', 'wrong_epoch']);
    expect(take(2)).toBeUndefined();
    member.commit({ events: [{ type: 'epoch-seen', epoch: 2 ** 20 }], reply: undefined });
    expect(member.state.usedEpochs.size).toBe(0);
  });

  it('evicts the oldest uncertified seat when the limit is reached', () => {
    const { member, take } = start();
    for (let epoch = 2; epoch <= 21; epoch++) expect(take(epoch)).toBeUndefined();
    expect([...member.state.seats.keys()]).toEqual([1, ...Array.from({ length: 16 }, (_, i) => 6 + i)]);
    expect(member.state.highestEpoch).toBe(1);
    expect(take(3)).toBe('wrong_epoch');
  });
});

const getTerms = ({ policy_version, roster_version, threshold, sealing_suite, not_after_ms }: Epoch) => ({
  policy_version,
  roster_version,
  threshold,
  sealing_suite,
  not_after_ms,
});

it('makes routers reject a certificate with even one replaced key', () => {
  const fleet = quietFleet(4, 2, 4);
  const scenario = new Scenario(fleet);
  const { certificate, body: epoch } = scenario.round.verified.epoch;
  const { announcement } = scenario.round.verified;
  const check = (body: Uint8Array, signatures: Uint8Array[]) =>
    catchCode(() =>
      fleet.routers[0].check(openRoundMessage.encode({ announcement, epoch_certificate: { body, signatures } }), now),
    );
  expect(check(certificate.body, certificate.signatures)).toBeUndefined();
  const body = epochMessage.encode(withMember(epoch, 3, { kem_key: kemKey(epoch) }));
  // Three members were deceived or are colluding. The fourth has not signed.
  const signatures = fleet.members.map((member, i) =>
    i === 3
      ? certificate.signatures[3]
      : signMessage(member.identity.secretKey, { type: epochMessage.type, fleet: 'local' }, body),
  );
  expect(check(body, signatures)).toBe('bad_signature');
  expect(epochCertificateMessage.encode({ body, signatures }).length).toBeGreaterThan(body.length);
});

it('accepts one seat per candidate, and only on the requested terms', () => {
  const { fleet, epoch } = proposed();
  const { coordinator } = fleet;
  coordinator.commit(startEpoch(coordinator.state, 86_400_000, now));
  const seat = (member: LocalMember, changes: object = {}) =>
    signDocument(
      seatMessage,
      'local',
      {
        v: 1,
        fleet: 'local',
        ...getTerms(epoch),
        epoch: 2 as Epoch['epoch'],
        member: member.identity.id,
        kem_key: kemKey(epoch),
        vote_key: random(32),
        ...changes,
      },
      member.identity.secretKey,
    );
  const take = (signed: ReturnType<typeof seat>) =>
    catchCode(() => coordinator.commit(receiveSeat(coordinator.state, signed, now)));
  const [a, b] = fleet.members;
  const first = seat(a);
  expect(take(first)).toBeUndefined();
  expect(take(first)).toBeUndefined();
  expect(take(seat(a))).toBe('duplicate');
  expect(take(seat(b, { member: a.identity.id }))).toBe('bad_signature');
  expect(take(seat(b, { threshold: 1 }))).toBe('wrong_epoch');
  expect(take(seat(b, { kem_key: new Uint8Array(32) }))).toBe('invalid');
  expect(take(seat(b, { vote_key: seatMessage.decode(first.body).vote_key }))).toBe('invalid');
  expect(take(seat(b, { epoch: 9 }))).toBe('wrong_epoch');
  expect(
    take(
      signDocument(
        seatMessage,
        'local',
        { ...seatMessage.decode(first.body), member: fleet.coordinator.context.identity.id },
        coordinator.context.identity.secretKey,
      ),
    ),
  ).toBe('wrong_role');
});

it('skips a candidate that failed to sign if enough others remain', () => {
  const fleet = quietFleet(4, 2, 4);
  distribute(
    fleet,
    nextDocuments(fleet, { policy: ({ committee }) => ({ committee: { ...committee, size: 3, threshold: 2 } }) }),
  );
  const silent = new MaliciousMember(fleet.members[0], () => ({ takeEpochSignature: () => undefined }));
  const attempt = () => {
    fleet.coordinator.commit(startEpoch(fleet.coordinator.state, 86_400_000, now));
    for (let turn = 0; turn < 3; turn++)
      for (const member of [silent, ...fleet.members.slice(1)]) member.work(fleet.coordinator, now);
    return fleet.coordinator.state.epoch?.body.members.map((member) => member.id);
  };
  expect(attempt()).toBeUndefined();
  expect(attempt()).toEqual(['router-1', 'router-2', 'router-3']);
  // The candidate is asked again once an epoch has been completed.
  expect(attempt()).toEqual(['router-1', 'router-2', 'router-3']);
  expect([...(fleet.coordinator.state.epochs.get(3)?.seats.keys() ?? [])]).toContain('router-0');
});

describe('when the policy lists the hybrid sealing suite first', () => {
  const xwing = 'hpke-xwing-sha256-aes256gcm';
  const x25519 = 'hpke-x25519-sha256-aes256gcm';
  const withSuites = (...sealing_suites: FleetPolicy['sealing_suites']) =>
    quietFleet(1, 1, 1, { policy: { sealing_suites } });
  /** Builds a certificate with this suite that every member has signed, bypassing the members' own checks. */
  function signedByAll(fleet: LocalFleet, suite: Epoch['sealing_suite'], policyVersion: number) {
    const { policy, roster } = fleet.view;
    const [member] = fleet.members;
    const body = epochMessage.encode({
      v: 1,
      fleet: 'local',
      epoch: 9 as Epoch['epoch'],
      policy_version: policyVersion,
      roster_version: roster.version,
      threshold: policy.committee.threshold,
      sealing_suite: suite,
      not_after_ms: now + 86_400_000,
      members: [
        {
          id: member.identity.id,
          kem_key: sealingSuite(suite).generateKeyPair(random).publicKey,
          vote_key: generateIdentityKey(random).publicKey,
        },
      ],
    });
    const type = { type: epochMessage.type, fleet: 'local' };
    return { body, signatures: [signMessage(member.identity.secretKey, type, body)] };
  }

  it('requests the hybrid suite and rejects seats with the plain one', () => {
    const fleet = withSuites(xwing, x25519);
    const [member] = fleet.members;
    const terms = startEpoch(fleet.coordinator.state, 86_400_000, now).reply;
    const { candidates: _candidates, ...asked } = terms;
    expect(asked.sealing_suite).toBe(xwing);
    const seat = (sealing_suite: Epoch['sealing_suite']) =>
      catchCode(() =>
        takeSeat(member.state, member, { kind: 'seat', ...asked, sealing_suite } as SeatItem, random, now),
      );
    expect(seat(x25519)).toBe('policy');
    expect(seat(xwing)).toBeUndefined();
  });

  it('rejects a plain-suite epoch even if every member signed it', () => {
    const fleet = withSuites(xwing, x25519);
    expect(catchCode(() => verifyEpoch(fleet.view, signedByAll(fleet, x25519, 1), now))).toBe('policy');
    expect(catchCode(() => verifyEpoch(fleet.view, signedByAll(fleet, xwing, 1), now))).toBeUndefined();
  });

  it("accepts an older policy's epoch while its suite is still listed", () => {
    const fleet = withSuites(x25519);
    const before = signedByAll(fleet, x25519, 1);
    const under = (...sealing_suites: FleetPolicy['sealing_suites']) =>
      verifyFleet(fleet.authority.publicKey, nextDocuments(fleet, { policy: () => ({ sealing_suites }) }));
    expect(catchCode(() => verifyEpoch(under(xwing, x25519), before, now))).toBeUndefined();
    expect(catchCode(() => verifyEpoch(under(xwing), before, now))).toBe('policy');
    expect(catchCode(() => verifyEpoch(under(xwing, x25519), signedByAll(fleet, x25519, 2), now))).toBe('policy');
  });
});
