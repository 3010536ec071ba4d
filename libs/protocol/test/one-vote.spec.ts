/**
 * A member votes only once per round, even after a restart, on a second proposal or configuration, or after its epoch
 * has been erased.
 */
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type OpenedViews } from '../src/core/member/check-views';
import { epochsToErase } from '../src/core/member/epochs';
import { evolveMember } from '../src/core/member/role';
import { emptyMember, type MemberEvent, type MemberState } from '../src/core/member/state';
import { report, voteAbort, voteReady } from '../src/core/member/vote';
import { type LocalFleet } from '../src/local/local-fleet';
import { type LocalMember } from '../src/local/local-member';
import { openedBy, getMemberIndex } from './support/open-round';
import { catchCode, now, quietFleet, Scenario } from './support/scenario';

/** Records the member's events and returns a function that rebuilds its state from them. */
function journalled(member: LocalMember): () => MemberState {
  const journal: Uint8Array[] = [];
  member.onEvent = (event) => journal.push(encodeCanonical(event));
  return () => {
    const state = emptyMember(member.state.view);
    for (const bytes of journal) evolveMember(state, decodeCanonical(bytes) as MemberEvent);
    return state;
  };
}

function voted() {
  const fleet = quietFleet(4, 2, 4);
  const restart = journalled(fleet.members[0]);
  const scenario = new Scenario(fleet).contribute().finish();
  const opened = openedBy(scenario, fleet.members[0]);
  const { proposal, votes } = scenario.round;
  if (!proposal) throw new Error('nothing was proposed');
  return {
    fleet,
    scenario,
    restart,
    member: fleet.members[0],
    opened,
    proposal: proposal.signed,
    held: votes.get(getMemberIndex(scenario, fleet.members[0]))?.vote,
  };
}

it('repeats its stored vote after a restart', () => {
  const { scenario, restart, member, opened, proposal, held } = voted();
  const state = restart();
  expect(voteReady(state, opened, proposal)).toEqual({ events: [], reply: held });
  expect(voteAbort(state, scenario.round.verified, opened.member, 'policy')).toEqual({ events: [], reply: held });
  const nonsense = { body: new Uint8Array(3), signature: new Uint8Array(64) };
  expect(catchCode(() => voteReady(state, opened, nonsense))).toBe('bad_signature');
  expect(voteBodyMessage.decode(held?.body as Uint8Array).kind).toBe('ready');
  expect(member.state.rounds.get(scenario.key)?.vote).toEqual(held);
});

it('never votes ready after voting abort', () => {
  const { fleet, opened, proposal, scenario } = voted();
  // Use another member and clear its history, as if it had not been asked yet.
  const state: MemberState = { ...fleet.members[1].state, rounds: new Map() };
  const own = { ...opened, member: getMemberIndex(scenario, fleet.members[1]) };
  const abort = voteAbort(state, scenario.round.verified, own.member, 'no_valid_proposal');
  for (const event of abort.events) evolveMember(state, event);
  expect(voteReady(state, own, proposal)).toEqual({ events: [], reply: abort.reply });
});

it('repeats its stored report and rejects a different list', () => {
  const { restart, opened, scenario } = voted();
  const state = restart();
  expect(report(state, opened)).toEqual({ events: [], reply: scenario.round.reports.get(opened.member)?.signed });
  expect(
    catchCode(() => report(state, { ...opened, headers: opened.headers.slice(1), root: new Uint8Array(32) })),
  ).toBe('bad_proposal');
});

it('does not vote on a second configuration in the same epoch', () => {
  const { fleet, scenario, member } = voted();
  fleet.coordinator.state.latestRound.set(fleet.cluster, scenario.config.round - 1);
  fleet.coordinator.forget(scenario.key);
  const again = new Scenario(fleet, { maxParticipants: 32 });
  expect(again.key).toBe(scenario.key);
  expect(catchCode(() => voteAbort(member.state, again.round.verified, getMemberIndex(again, member), 'policy'))).toBe(
    'already_voted',
  );
});

it('does not vote on a round reannounced in a later epoch', () => {
  const { fleet, scenario: first, restart, member } = voted();
  const second = new Scenario(fleet).contribute().finish();
  const old = first.config.epoch;
  fleet.startEpoch(now);
  for (const event of epochsToErase(member.state, new Map([[old, now]]), 0, now + 1))
    member.commit({ events: [event], reply: undefined });
  expect([...member.state.seats.keys()]).toEqual([old + 1]);

  fleet.coordinator.state.latestRound.set(fleet.cluster, 0);
  for (const { key } of [first, second]) fleet.coordinator.forget(key);
  const [firstAgain, secondAgain] = [new Scenario(fleet), new Scenario(fleet)];
  expect([firstAgain.key, secondAgain.key]).toEqual([first.key, second.key]);
  for (const state of [member.state, restart()]) {
    expect(
      catchCode(() => voteAbort(state, firstAgain.round.verified, getMemberIndex(firstAgain, member), 'policy')),
    ).toBe('stale_round');
    expect(catchCode(() => report(state, openedAgain(firstAgain, member)))).toBe('stale_round');
    expect(
      catchCode(() => voteAbort(state, secondAgain.round.verified, getMemberIndex(secondAgain, member), 'policy')),
    ).toBe('already_voted');
  }
  const third = new Scenario(fleet);
  expect(voteAbort(member.state, third.round.verified, getMemberIndex(third, member), 'policy').events).toHaveLength(1);
});

function openedAgain(scenario: Scenario, member: LocalMember): OpenedViews {
  scenario.fleet.coordinator.tick(scenario.closeMs);
  return openedBy(scenario, member);
}

it('loses its seat when restored without its epoch secrets', () => {
  const { fleet, scenario, member, opened, proposal } = voted();
  const seats = new Map([...member.state.seats].map(([epoch, { secrets: _secrets, ...seat }]) => [epoch, seat]));
  const restored: MemberState = { ...member.state, seats, rounds: new Map() };
  expect(catchCode(() => voteReady(restored, opened, proposal))).toBe('no_seat');
  expect(catchCode(() => voteAbort(restored, scenario.round.verified, opened.member, 'policy'))).toBe('no_seat');
  expect(catchCode(() => report(restored, opened))).toBe('no_seat');
  expect(fleet.members).toContain(member);
});

describe('when a round number is far above all others', () => {
  const skipTo = (fleet: LocalFleet, round: number) =>
    fleet.coordinator.state.latestRound.set(fleet.cluster, round - 1);
  const abort = (scenario: Scenario, member: LocalMember) =>
    voteAbort(member.state, scenario.round.verified, getMemberIndex(scenario, member), 'policy');

  it.each([
    ['the largest possible number', Number.MAX_SAFE_INTEGER],
    ['the first number beyond the allowed gap', 1 + 2 ** 20 + 1],
  ])('neither reports nor votes on %s', (_name, number) => {
    const { fleet, member } = voted();
    skipTo(fleet, number);
    const far = new Scenario(fleet);
    expect(catchCode(() => abort(far, member))).toBe('policy');
    expect(catchCode(() => report(member.state, openedAgain(far, member)))).toBe('policy');
    skipTo(fleet, number - 1);
    expect(catchCode(() => abort(new Scenario(fleet), member))).toBe(number < 2 ** 32 ? undefined : 'policy');
  });

  it('applies the initial limit to a member with no earlier rounds', () => {
    const fleet = quietFleet(4, 2, 4);
    skipTo(fleet, 2 ** 32 + 1);
    expect(catchCode(() => abort(new Scenario(fleet), fleet.members[0]))).toBe('policy');
    skipTo(fleet, 2 ** 32);
    expect(catchCode(() => abort(new Scenario(fleet), fleet.members[0]))).toBeUndefined();
  });

  it('still accepts lower rounds after aborting it and erasing its epoch', () => {
    const { fleet, scenario: first, restart, member } = voted();
    skipTo(fleet, 2 ** 20);
    const far = new Scenario(fleet);
    member.commit(abort(far, member));
    const old = far.config.epoch;
    fleet.startEpoch(now);
    for (const event of epochsToErase(member.state, new Map([[old, now]]), 0, now + 1))
      member.commit({ events: [event], reply: undefined });
    fleet.coordinator.forget(far.key);
    skipTo(fleet, 2);
    const next = new Scenario(fleet);
    for (const state of [member.state, restart()]) {
      expect(voteAbort(state, next.round.verified, getMemberIndex(next, member), 'policy').events).toHaveLength(1);
      // The member still remembers the rounds that it took part in.
      expect(state.rounds.get(first.key)).toEqual({ epoch: old });
      expect(state.rounds.get(far.key)?.vote).toBeDefined();
    }
  });
});
