/**
 * A contribution whose boxes are unusable for some members is left out if too few members can use it. Otherwise it is
 * included, and the missing seeds are transferred.
 */
import { sealingSuite } from '@secagg/crypto';
import { usableThreshold } from '@secagg/crypto/internal/replication/committee';
import { type MemberIndex, type PartyId, type SubsetMask } from '@secagg/schema';
import { type SealedBox, transferMessage } from '@secagg/schema/internal/messages/round';
import { takeTransfers, transferSeeds } from '../src/core/member/answer';
import { boxAad, sealingInfo } from '../src/core/wire/bindings';
import { MaliciousMember } from './support/malicious-member';
import { decidedBy, openedBy } from './support/open-round';
import { catchCode, committees, quietFleet, random, Scenario, type Work } from './support/scenario';
import { flip, forge, decodeParts } from './support/tamper';

type Corruption = (box: SealedBox, scenario: Scenario, member: number) => SealedBox;

const corruptions: Record<string, Corruption> = {
  'random bytes': (box) => ({ ...box, ciphertext: random(box.ciphertext.length) }),
  'no content': () => ({ encapsulation: new Uint8Array(0), ciphertext: new Uint8Array(0) }),
  'a small-order encapsulation': (box) => ({ ...box, encapsulation: new Uint8Array(32) }),
  'seeds that contradict the commitments': (box, scenario, member) => {
    const { epoch } = scenario.round.verified;
    const suite = sealingSuite(epoch.body.sealing_suite);
    const plaintext = random(box.ciphertext.length - suite.overhead);
    return suite.seal(
      suite.recipient(epoch.body.members[member].kem_key),
      sealingInfo('local'),
      boxAad(scenario.round.verified, scenario.fleet.routers[0].identity.id, member),
      plaintext,
      random,
    );
  },
};

/** Starts a round in which router 0 sends unusable boxes to the given members. The other routers are honest. */
function start(
  size: number,
  threshold: number,
  members: readonly number[],
  corrupt: Corruption = corruptions['random bytes'],
): Scenario {
  const scenario = new Scenario(quietFleet(size, threshold, Math.max(size, 4)));
  const [bad, ...others] = scenario.fleet.routers.slice(0, 4);
  const bytes = forge(scenario.build(bad), bad.identity.secretKey, ({ boxes }) => ({
    boxes: boxes.map((box, i) => (members.includes(i) ? corrupt(box, scenario, i) : box)),
  }));
  scenario.fleet.coordinator.contribute(scenario.key, bytes);
  return scenario.contribute(others);
}

function expectKept(scenario: Scenario, kept: boolean): void {
  scenario.expectExactly(scenario.fleet.routers.slice(kept ? 0 : 1, 4));
  const { excluded } = scenario.audit().set;
  expect(excluded).toEqual(kept ? [] : [{ router: 'router-0', reason: 'unusable' }]);
}

describe.each(committees)('a $threshold-of-$size committee', ({ size, threshold }) => {
  const usable = usableThreshold(size, threshold);
  const maxBad = size - usable;
  const first = (count: number) => Array.from({ length: count }, (_, i) => i);

  it.each([...new Set([1, maxBad, maxBad + 1, size])].filter((bad) => bad > 0 && bad <= size))(
    'applies the usable threshold to a contribution with %i bad boxes',
    (bad) => {
      const scenario = start(size, threshold, first(bad)).finish();
      expectKept(scenario, bad <= maxBad);
      expect(scenario.round.transfers.size > 0).toBe(bad <= maxBad);
      expect([...scenario.round.reports.values()].filter(({ report }) => (report.usable[0] & 1) === 0)).toHaveLength(
        bad,
      );
    },
  );
});

it.each(Object.keys(corruptions))('reports boxes with %s as unusable', (name) => {
  expectKept(start(4, 2, [2], corruptions[name]).finish(), true);
  expectKept(start(4, 2, [1, 2], corruptions[name]).finish(), false);
});

it('cannot open a box copied from another member or router', () => {
  const moved = new Scenario(quietFleet(4, 2, 4));
  const { fleet } = moved;
  const [a, b, ...others] = fleet.routers;
  const original = moved.build(a);
  fleet.coordinator.contribute(moved.key, original);
  // Router b resends a's ciphertext, commitments and boxes under its own name, to make a's data count twice.
  fleet.coordinator.contribute(
    moved.key,
    forge(moved.build(b), b.identity.secretKey, ({ header }) => ({ ...decodeParts(original), header })),
  );
  moved
    .contribute(others)
    .finish()
    .expectExactly([a, ...others]);

  const exchanged = new Scenario(fleet);
  fleet.coordinator.contribute(
    exchanged.key,
    forge(exchanged.build(a), a.identity.secretKey, ({ boxes: [x, y, ...rest] }) => ({ boxes: [y, x, ...rest] })),
  );
  exchanged.contribute(fleet.routers.slice(1)).finish().expectExactly(fleet.routers.slice(1));
});

it('includes a contribution while members are offline if enough can use it', () => {
  // In a 4-of-10 committee, seven members must be able to use a contribution. Here one box is bad and two members are
  // offline.
  const scenario = start(10, 4, [0]);
  expectKept(scenario.finish(scenario.fleet.members.slice(0, 8)), true);
});

describe('when a member with a bad box returns after the decision', () => {
  it('recovers the seeds from other holders', () => {
    const scenario = start(4, 2, [0]);
    const [back, ...others] = scenario.fleet.members;
    // Member 3 goes offline before answering, so member 0 is needed for a piece.
    const leaves: Work = {
      work: (coordinator, nowMs) => {
        if (scenario.round.phase !== 'answering') others[2].work(coordinator, nowMs);
      },
    };
    scenario.finish([others[0], others[1], leaves]);
    expect(scenario.round.phase).toBe('answering');
    expectKept(scenario.finish([back, others[0], others[1]]), true);
    expect([...scenario.round.transfers.keys()].every((path) => path.endsWith('>0'))).toBe(true);
  });

  it.each<[string, (seeds: Map<SubsetMask, Uint8Array>) => void]>([
    ['incorrect seeds', (seeds) => seeds.forEach((seed, piece) => seeds.set(piece, flip(seed)))],
    ['truncated seeds', (seeds) => seeds.forEach((seed, piece) => seeds.set(piece, seed.subarray(1)))],
  ])('recovers even if some holders transfer %s', (_name, corrupt) => {
    const scenario = start(7, 3, [0, 1]);
    const { members } = scenario.fleet;
    const liars = members.slice(2, 4).map(
      (member) =>
        new MaliciousMember(member, (coordinator) => ({
          takeTransfer: (key, signed) => {
            const { to, boxes } = transferMessage.decode(signed.body);
            const opened = openedBy(scenario, member);
            for (const seeds of opened.seeds) if (seeds) corrupt(seeds);
            const routers = boxes.map(({ router }) => router);
            coordinator.takeTransfer(
              key,
              transferSeeds(member.state, opened, decidedBy(scenario, opened), { to, routers }, random),
            );
          },
        })),
    );
    expectKept(scenario.finish([...liars, ...members.slice(0, 2), ...members.slice(4)]), true);
    const receiver = members[0];
    const opened = openedBy(scenario, receiver);
    const { wrong } = takeTransfers(
      receiver.state,
      opened,
      decidedBy(scenario, opened).decision,
      transfersTo(scenario, 0),
    );
    expect(wrong).toEqual(liars.map(({ member }) => member.identity.id));
  });
});

it('gives a falsely reporting member only the seeds it already holds', () => {
  const scenario = new Scenario(quietFleet(4, 2, 4)).contribute();
  const { fleet } = scenario;
  const liar = new MaliciousMember(fleet.members[0], (coordinator, self) => ({
    takeReport: (key, signed) =>
      coordinator.takeReport(
        key,
        self.report(signed, (report) => ({ usable: new Uint8Array(report.usable.length) })),
      ),
    // The member never answers, so the coordinator continues to request seeds for it.
    takeAnswer: () => undefined,
  }));
  scenario.finish([liar, ...fleet.members.slice(1)]).expectExactly(fleet.routers);
  expect([...scenario.round.transfers.keys()].every((path) => path.endsWith('>0'))).toBe(true);
  // Each member lacks one of the four pieces, so any two members share two.
  for (const signed of transfersTo(scenario, 0)) {
    for (const { box } of transferMessage.decode(signed.body).boxes) expect(box.ciphertext).toHaveLength(2 * 32 + 16);
  }
});

it('transfers only the seeds of decided routers, and only to other members', () => {
  const scenario = start(4, 2, [1, 2]).finish();
  const [member] = scenario.fleet.members;
  const opened = openedBy(scenario, member);
  const decided = decidedBy(scenario, opened);
  const pass = (to: number, router: string) =>
    catchCode(() =>
      transferSeeds(member.state, opened, decided, { to: to as MemberIndex, routers: [router as PartyId] }, random),
    );
  expect(pass(1, 'router-1')).toBeUndefined();
  expect(pass(1, 'router-0')).toBe('recovery_failed');
  expect(pass(0, 'router-1')).toBe('no_seat');
  expect(pass(4, 'router-1')).toBe('no_seat');
});

const transfersTo = (scenario: Scenario, member: number) =>
  [...scenario.round.transfers.values()].filter(({ transfer }) => transfer.to === member).map(({ signed }) => signed);
