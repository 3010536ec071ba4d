/** A coordinator without its key and database continues above the numbers that the committee has signed. */
import { generateIdentityKey, signMessage } from '@secagg/crypto';
import { type Bytes, type Decision, type EpochCertificate } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { epochHash, MAX_NUMBER_GAP } from '../src/core/epoch/verified-epoch';
import {
  highestRoundNumber,
  learnOfAnnouncement,
  nextEpochNumber,
  resumeFromBackup,
} from '../src/core/coordinator/numbering';
import { startEpoch } from '../src/core/coordinator/epochs';
import { receiveProgressProof } from '../src/core/coordinator/progress-proofs';
import { type FleetView } from '../src/core/fleet/fleet-view';
import { LocalCoordinator } from '../src/local/local-coordinator';
import { runCommittee } from '../src/local/local-member';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

const fleet = quietFleet(4, 2, 4);
for (let i = 0; i < 10; i++) fleet.startEpoch(now);
const [first, second] = [1, 2].map(() => new Scenario(fleet).contribute().finish().transcript);
const aborted = new Scenario(fleet).finish().transcript;
const certificate = second.epoch_certificate;

function createEmpty(view: FleetView = fleet.view): LocalCoordinator {
  const { identity, timings } = fleet.coordinator.context;
  return new LocalCoordinator(view, identity, timings);
}

function prove(coordinator: LocalCoordinator, shown: EpochCertificate, decision?: Decision, nowMs = now): number {
  const step = receiveProgressProof(coordinator.state, { v: 1, epoch_certificate: shown, decision }, nowMs);
  coordinator.commit(step);
  return step.events.length;
}

const readNumbers = ({ state }: LocalCoordinator) => ({
  round: highestRoundNumber(state, fleet.cluster) + 1,
  epoch: nextEpochNumber(state),
});

/** Returns the fleet's view after these members' certificates were revoked. */
const revoke = (count: number): FleetView => ({
  ...fleet.view,
  revoked: new Set(
    fleet.members.slice(0, count).map(({ identity }) => fleet.view.certificates.get(identity.id)!.serial),
  ),
});

const sign = (type: string, key: Bytes, body: Bytes): Bytes =>
  signMessage(key, { type, fleet: fleet.view.fleet }, body);

describe('a valid proof', () => {
  it.each([0, 300])('skips to numbers that the parties accept after %i days', (days) => {
    const coordinator = createEmpty();
    prove(coordinator, certificate, second.decision, now + days * DAY_MS);
    const { round, epoch } = readNumbers(coordinator);
    expect(round).toBeGreaterThan(2 + 4096);
    expect(round).toBeLessThanOrEqual(1 + MAX_NUMBER_GAP);
    expect(epoch).toBeGreaterThan(10 + 4096);
    expect(epoch).toBeLessThanOrEqual(10 + MAX_NUMBER_GAP);
  });

  it('has no further effect if it is repeated later, or followed by an earlier round', () => {
    const coordinator = createEmpty();
    prove(coordinator, certificate, second.decision);
    for (const decision of [second.decision, first.decision, undefined])
      expect(prove(coordinator, certificate, decision, now + DAY_MS)).toBe(0);
  });

  it('gives the same numbers if the certificate arrives before the decision', () => {
    const [together, apart] = [createEmpty(), createEmpty()];
    prove(together, certificate, second.decision);
    prove(apart, certificate);
    prove(apart, certificate, second.decision);
    expect(readNumbers(apart)).toEqual(readNumbers(together));
  });

  it('counts although failed setups have passed its epoch number', () => {
    const coordinator = createEmpty();
    for (let i = 0; i < 12; i++) coordinator.commit(startEpoch(coordinator.state, DAY_MS, now));
    prove(coordinator, certificate);
    expect(readNumbers(coordinator).epoch).toBeGreaterThan(10 + 4096);
  });

  it('counts after a member has been revoked', () =>
    expect(prove(createEmpty(revoke(1)), certificate, second.decision)).toBe(1));

  it('does not affect the coordinator that ran the round', () =>
    expect(prove(fleet.coordinator, certificate, second.decision)).toBe(0));
});

describe('when a rollback has lost a round but not its epoch', () => {
  const other = 'ab'.repeat(32);
  const rollBack = (): LocalCoordinator => {
    const coordinator = createEmpty();
    coordinator.state.epoch = fleet.coordinator.state.epoch;
    coordinator.state.latestRound.set(other, 900_000);
    prove(coordinator, certificate, second.decision);
    return coordinator;
  };

  it('also skips the rounds of other clusters', () =>
    expect(highestRoundNumber(rollBack().state, other)).toBeGreaterThan(900_000 + 4096));

  it('also skips the epochs that may have followed', () =>
    expect(readNumbers(rollBack()).epoch).toBeGreaterThan(10 + 4096));
});

describe('when the backup predates another recovery', () => {
  function restoreEarlierBackup() {
    const own = quietFleet(4, 2, 4);
    const { identity, timings } = own.coordinator.context;
    const restored = new LocalCoordinator(own.view, identity, timings);
    own.coordinator.onEvent = (event) => restored.commit({ events: [event], reply: undefined });
    own.startEpoch(now);
    own.coordinator.onEvent = () => undefined;
    own.coordinator.commit(resumeFromBackup(own.coordinator.state, { assumedNumbers: 100_000 }, now));
    own.startEpoch(now);
    restored.commit(resumeFromBackup(restored.state, { madeAtMs: now }, now));
    return { own, restored, later: own.coordinator.state.epoch!.certificate };
  }

  it("continues above the members' certificate", () => {
    const { restored, later } = restoreEarlierBackup();
    prove(restored, later);
    expect(nextEpochNumber(restored.state)).toBeGreaterThan(100_002 + 4096);
  });

  it('ignores a distant certificate again once a new epoch has completed', () => {
    const { own, restored, later } = restoreEarlierBackup();
    prove(restored, later);
    restored.commit(startEpoch(restored.state, DAY_MS, now));
    runCommittee(restored, own.members, now);
    own.coordinator.commit(resumeFromBackup(own.coordinator.state, { assumedNumbers: 900_000 }, now));
    own.startEpoch(now);
    expect(own.coordinator.state.epoch?.body.epoch).toBeGreaterThan(1_000_000);
    expect(prove(restored, own.coordinator.state.epoch!.certificate)).toBe(0);
  });
});

describe('an invalid proof', () => {
  const expectRejected = (code: string, shown: EpochCertificate, decision?: Decision, view?: FleetView): void => {
    const coordinator = createEmpty(view);
    expect(catchCode(() => prove(coordinator, shown, decision))).toBe(code);
    expect(readNumbers(coordinator)).toEqual({ round: 1, epoch: 1 });
  };
  const epoch = epochMessage.decode(certificate.body);
  const vote = voteBodyMessage.decode(second.decision.body);

  it("is rejected if the replaced coordinator's key and one member signed it", () => {
    const body = epochMessage.encode({ ...epoch, epoch: (2 ** 31) as typeof epoch.epoch });
    const keys = epoch.members.map(
      (_, i) => (i === 0 ? fleet.members[0] : fleet.coordinator.context).identity.secretKey,
    );
    expectRejected('bad_signature', { body, signatures: keys.map((key) => sign(epochMessage.type, key, body)) });
  });

  it('does not move a working coordinator to an epoch without a decision', () => {
    const body = epochMessage.encode({ ...epoch, epoch: 1_000_000 as typeof epoch.epoch });
    const findKey = (id: string) => fleet.members.find(({ identity }) => identity.id === id)!.identity.secretKey;
    const withheld = { body, signatures: epoch.members.map(({ id }) => sign(epochMessage.type, findKey(id), body)) };
    expect(prove(createEmpty(), withheld)).toBe(1);
    expect(prove(fleet.coordinator, withheld)).toBe(0);
  });

  it('is rejected if only revoked members and one other signed it', () =>
    expectRejected('bad_signature', certificate, undefined, revoke(3)));

  it("is rejected if its round's number was changed", () => {
    const body = voteBodyMessage.encode({ ...vote, round: (2 ** 31) as typeof vote.round });
    expectRejected('bad_signature', certificate, { ...second.decision, body });
  });

  it('is rejected if its votes use keys that their members never signed', () => {
    const keys = epoch.members.map(() => generateIdentityKey(random));
    const members = epoch.members.map((member, i) => (i < 2 ? member : { ...member, vote_key: keys[i].publicKey }));
    const body = epochMessage.encode({ ...epoch, members });
    const signatures = fleet.members
      .slice(0, 2)
      .map(({ identity }) => sign(epochMessage.type, identity.secretKey, body));
    const voted = voteBodyMessage.encode({ ...vote, epoch_hash: epochHash(body) });
    const votes = [2, 3].map((member) => ({
      member: member as Decision['votes'][number]['member'],
      signature: sign(voteBodyMessage.type, keys[member].secretKey, voted),
    }));
    expectRejected('bad_signature', { body, signatures }, { body: voted, votes });
  });

  it('is rejected if it shows an abort', () => expectRejected('no_decision', certificate, aborted.decision));
});

it('stays within reach if an announcement follows the proof of an epoch', () => {
  const old = quietFleet(4, 2, 4);
  const restored = { type: 'restored', atMs: 0, rounds: [], otherRounds: 1_030_000, epochs: 0 } as const;
  old.coordinator.commit({ events: [restored], reply: undefined });
  const laterMs = now + 30 * DAY_MS;
  const { transcript } = new Scenario(old, {}, laterMs).contribute().finish();
  const { identity, timings } = old.coordinator.context;
  const coordinator = new LocalCoordinator(old.view, identity, timings);
  const nowMs = laterMs + DAY_MS;
  prove(coordinator, transcript.epoch_certificate, undefined, nowMs);
  coordinator.commit(learnOfAnnouncement(coordinator.state, coordinator.context, transcript.announcement, nowMs));
  expect(nextEpochNumber(coordinator.state)).toBeLessThan(MAX_NUMBER_GAP);
  coordinator.commit(startEpoch(coordinator.state, DAY_MS, nowMs));
  runCommittee(coordinator, old.members, nowMs);
  expect(coordinator.state.epoch).toBeDefined();
});
