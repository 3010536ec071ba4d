/** Tests when the grace period of a replaced epoch starts. The member uses its real store, and the test sets its clock. */
import { createStoreKey } from '@secagg/host/identity-file';
import { type MemberEvent } from '@secagg/protocol/internal/core/member/state';
import { type LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type EpochCertificate } from '@secagg/schema';
import { pino } from 'pino';
import { nextDocuments } from '../../../../libs/protocol/test/support/rosters';
import { now as START_MS, quietFleet, random } from '../../../../libs/protocol/test/support/scenario';
import { useTestFolder } from '../support/test-directory';
import { type CommitteeStore, openCommitteeStore } from '../../src/store/committee/committee-store';
import { EpochManager } from '../../src/committee/epochs';
import { type Member } from '../../src/committee/member';

const GRACE_MS = 600_000;
const directory = useTestFolder();
const storeKey = createStoreKey(random(32));

let fleet: LocalFleet;
let store: CommitteeStore;
let manager: EpochManager;
let elapsedMs: number;
/** The certificate of epoch 2, which the member has not seen. */
let successor: EpochCertificate;

function start(): void {
  store = openCommitteeStore(
    { id: fleet.members[0].identity.id, dataDir: directory() },
    fleet.authority.publicKey,
    storeKey,
    () => undefined,
  );
  manager = new EpochManager({
    config: { epochGraceMs: GRACE_MS },
    now: () => START_MS + elapsedMs,
    store,
    metrics: { messageRefused: () => undefined },
    log: pino({ enabled: false }),
  } as unknown as Member);
}

function restart(): void {
  store.close();
  start();
}

function eraseAt(ms: number, deadlines?: ReadonlyMap<number, number>): number[] {
  elapsedMs = ms;
  return manager.eraseDue(deadlines);
}

/** Restarts the member before each check, so only its store can know the time. */
function expectErasureAfter(ms: number): void {
  restart();
  expect(eraseAt(ms)).toEqual([]);
  restart();
  expect(eraseAt(ms + 1)).toEqual([1]);
}

beforeEach(() => {
  fleet = quietFleet(4, 2, 4);
  elapsedMs = 0;
  start();
  const events: MemberEvent[] = [{ type: 'fleet-updated', documents: fleet.view.documents }];
  fleet.members[0].onEvent = (event) => events.push(event);
  fleet.startEpoch(START_MS);
  store.journal.append(events);
  manager.observeCertificate(fleet.coordinator.state.epoch!.certificate);
  fleet.startEpoch(START_MS);
  successor = fleet.coordinator.state.epoch!.certificate;
});
afterEach(() => store.close());

describe('when the member restarts after a replacement', () => {
  it('continues the grace period, even if it never ran its timer', () => {
    manager.observeCertificate(successor);
    expectErasureAfter(GRACE_MS);
  });

  it('continues the grace period from a snapshot', () => {
    manager.observeCertificate(successor);
    store.journal.compact();
    expectErasureAfter(GRACE_MS);
  });

  it('waits for a round that it knew before the replacement', () => {
    manager.observeCertificate(successor, new Map([[1, START_MS + 2 * GRACE_MS]]));
    expectErasureAfter(3 * GRACE_MS);
  });

  it('waits for a round that it verified after the replacement', () => {
    manager.observeCertificate(successor);
    eraseAt(1000, new Map([[1, START_MS + 2 * GRACE_MS - 0.5]]));
    expectErasureAfter(3 * GRACE_MS);
  });

  it('ignores the time of a clock that was ahead', () => {
    elapsedMs = 10 * GRACE_MS;
    manager.observeCertificate(successor);
    eraseAt(0);
    expectErasureAfter(GRACE_MS);
  });

  it('starts the period once if an earlier release saw the replacement', () => {
    store.journal.append([{ type: 'epoch-seen', epoch: 2, certificate: successor }]);
    restart();
    eraseAt(5000);
    expectErasureAfter(5000 + GRACE_MS);
  });
});

it('writes nothing while the grace period runs', () => {
  manager.observeCertificate(successor);
  const append = jest.spyOn(store.journal, 'append');
  eraseAt(1000);
  expect(append.mock.calls.flatMap(([events]) => events)).toEqual([]);
});

describe("when signers of the successor's certificate have been revoked", () => {
  const revoke = (...ids: string[]): void =>
    store.journal.append([{ type: 'fleet-updated', documents: nextDocuments(fleet, { revoke: ids }) }]);

  it('starts the grace period at the first poll', () => {
    revoke('router-3');
    manager.observeCertificate(successor);
    elapsedMs = 25_000;
    manager.observeCertificate(successor);
    expectErasureAfter(GRACE_MS);
  });

  it('does not treat the successor as active', () => {
    revoke('router-3');
    manager.observeCertificate(successor);
    expect(store.journal.state.highestEpoch).toBe(1);
  });

  it('retains the secrets if too few signers remain', () => {
    revoke('router-1', 'router-2', 'router-3');
    manager.observeCertificate(successor);
    expect([0, 2 * GRACE_MS].map((ms) => eraseAt(ms))).toEqual([[], []]);
  });
});
