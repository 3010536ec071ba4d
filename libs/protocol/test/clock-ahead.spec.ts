/**
 * The clock ran 91 days ahead and has been corrected. Epochs and rounds created in that period must be ignored and must
 * not block new ones.
 */
import { announceRound } from '../src/core/coordinator/announce-round';
import { epochInForce } from '../src/core/coordinator/epochs';
import { catchCode, now, plan, quietFleet, Scenario } from './support/scenario';

const ahead = now + 91 * 86_400_000;

it('treats a future-dated epoch as inactive and replaces it', () => {
  const fleet = quietFleet(4, 2, 4);
  fleet.startEpoch(now);
  fleet.startEpoch(ahead);
  const { state } = fleet.coordinator;
  expect(state.epoch?.body.epoch).toBe(2);
  expect(epochInForce(state, now)).toBeUndefined();
  expect(epochInForce(state, ahead)?.body.epoch).toBe(2);
  expect(catchCode(() => fleet.announce(plan, now))).toBe('committee_unavailable');

  fleet.startEpoch(now);
  expect(epochInForce(state, now)?.body.epoch).toBe(3);
  const scenario = new Scenario(fleet).contribute().finish();
  expect(scenario.config.epoch).toBe(3);
  scenario.expectExactly(fleet.routers);
});

it('does not send members a future-dated epoch certificate', () => {
  const fleet = quietFleet(4, 2, 4);
  fleet.startEpoch(ahead);
  const shown = (atMs: number) => fleet.coordinator.work(fleet.members[0].identity.id, atMs).length;
  expect(shown(now)).toBeLessThan(shown(ahead));
});

describe('a future-dated round', () => {
  it('ends undecided if still collecting, and does not block new rounds', () => {
    const fleet = quietFleet(4, 2, 4);
    const early = new Scenario(fleet, {}, ahead).contribute();
    expect(early.round.phase).toBe('collecting');
    fleet.startEpoch(now);
    const announce = () =>
      announceRound(fleet.coordinator.state, fleet.coordinator.context, { ...plan, cluster: fleet.cluster }, now);
    expect(early.round.phase).toBe('undecided');
    expect(catchCode(announce)).toBeUndefined();
    new Scenario(fleet).contribute().finish().expectExactly(fleet.routers);
  });

  it('ends undecided immediately if it was already closed', () => {
    const fleet = quietFleet(4, 2, 4);
    const scenario = new Scenario(fleet, {}, ahead).contribute();
    const { coordinator } = fleet;
    coordinator.tick(scenario.closeMs);
    for (const member of fleet.members.slice(0, 3)) member.work(coordinator, scenario.closeMs);
    coordinator.tick(scenario.closeMs + 2000);
    expect(scenario.round.phase).toBe('voting');
    coordinator.tick(now);
    expect(scenario.round.phase).toBe('undecided');
  });

  it('continues to rotate through holders if it was already decided', () => {
    const fleet = quietFleet(4, 2, 4);
    const scenario = new Scenario(fleet, {}, ahead).contribute();
    const { coordinator } = fleet;
    const members = fleet.members.slice(0, 3);
    coordinator.tick(scenario.closeMs);
    for (const member of members) member.work(coordinator, scenario.closeMs);
    coordinator.tick(scenario.closeMs + 2000);
    for (const member of members) member.work(coordinator, scenario.closeMs + 2000);
    expect(scenario.round.phase).toBe('answering');
    // Only two members remain, and the pieces were assigned to the third.
    for (let turn = 0; turn < 8; turn++) {
      const atMs = now + turn * coordinator.context.timings.answerGraceMs;
      for (const member of members.slice(0, 2)) member.work(coordinator, atMs);
      coordinator.tick(atMs);
    }
    expect(scenario.round.answers.size).toBe(2);
  });
});
