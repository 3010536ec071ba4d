/** A party's owner can extend its reach after the coordinator's numbers have moved too far. */
import { MAX_NUMBER_GAP } from '../src/core/epoch/verified-epoch';
import { startEpoch } from '../src/core/coordinator/epochs';
import { resumeFromBackup } from '../src/core/coordinator/numbering';
import { memberRole } from '../src/core/member/role';
import { routerRole } from '../src/core/router/role';
import { runCommittee } from '../src/local/local-member';
import { checkUnanswered } from '../src/core/router/check-round';
import { catchCode, now, quietFleet, Scenario } from './support/scenario';

const DISTANT = 3 * MAX_NUMBER_GAP;

/** Returns a fleet that has published one round, and whose coordinator has then skipped too many numbers. */
function createLockedOutFleet() {
  const fleet = quietFleet(4, 2, 4);
  const { config } = new Scenario(fleet).contribute().finish().round.verified;
  const { coordinator } = fleet;
  for (const member of fleet.members)
    member.commit({ events: [{ type: 'epoch-seen', epoch: config.epoch }], reply: undefined });
  coordinator.commit(resumeFromBackup(coordinator.state, { assumedNumbers: DISTANT }, now - 1000));
  const extend = (from: number): void => {
    for (const party of [...fleet.routers, ...fleet.members])
      party.commit({ events: [{ type: 'reach-extended', from }], reply: undefined });
  };
  return { fleet, first: config, extend };
}

it('publishes a distant round only after the owners have extended the reach', () => {
  const { fleet, extend } = createLockedOutFleet();
  const { coordinator, members } = fleet;
  coordinator.commit(startEpoch(coordinator.state, 3_600_000, now));
  expect(catchCode(() => members[0].work(coordinator, now))).toBe('policy');
  extend(DISTANT);
  runCommittee(coordinator, members, now);
  const { round, config } = new Scenario(fleet).contribute().finish();
  expect(round.phase).toBe('published');
  expect(config.round).toBeGreaterThan(DISTANT);
});

describe('with an extended reach', () => {
  const { fleet, first, extend } = createLockedOutFleet();
  const [{ state }] = fleet.routers;
  const check = (round: number) => catchCode(() => checkUnanswered(state, { ...first, round: round as never }));
  beforeEach(() => extend(DISTANT));

  it('still rejects a round that the router has answered', () => expect(check(first.round)).toBe('stale_round'));

  it('still limits the numbers', () => {
    expect(check(DISTANT + MAX_NUMBER_GAP)).toBeUndefined();
    expect(check(DISTANT + MAX_NUMBER_GAP + 1)).toBe('policy');
  });

  it('lets the owner withdraw it', () => {
    extend(0);
    expect(check(DISTANT)).toBe('policy');
  });

  it('retains it in the snapshots of both roles', () => {
    const [router, member] = [routerRole(fleet.authority.publicKey), memberRole(fleet.authority.publicKey)];
    expect(router.restore(router.snapshot(state), undefined).reachFrom).toBe(DISTANT);
    expect(member.restore(member.snapshot(fleet.members[0].state), undefined).reachFrom).toBe(DISTANT);
  });
});
