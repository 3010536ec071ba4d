/**
 * Split votes decide nothing, so an abort is requested only while it can still reach a quorum, and members vote `ready`
 * if they can.
 */
import { workMessage } from '@secagg/schema/internal/messages/work';
import { type LocalMember } from '../src/local/local-member';
import { quietFleet, Scenario } from './support/scenario';

const TIMEOUT_MS = 20_000;

/**
 * Builds a round proposed from three reports, with `ready` votes cast and the fourth member offline, and then lets the
 * voting timeout elapse.
 */
function slow(ready: number) {
  const fleet = quietFleet(4, 2, 4);
  const scenario = new Scenario(fleet).contribute();
  const { coordinator } = fleet;
  const members = fleet.members.slice(0, 3);
  let atMs = scenario.closeMs;
  coordinator.tick(atMs);
  for (const member of members) member.work(coordinator, atMs);
  coordinator.tick((atMs += coordinator.context.timings.reportGraceMs));
  expect(scenario.round.phase).toBe('voting');
  for (const member of members.slice(0, ready)) member.work(coordinator, atMs);
  coordinator.tick((atMs = scenario.closeMs + 2 * TIMEOUT_MS));
  expect(scenario.round.votes.size).toBe(ready);
  const asked = ({ identity }: LocalMember): string[] =>
    workMessage.decode(coordinator.work(identity.id, atMs)).items.map(({ kind }) => kind);
  const work = (member: LocalMember) => {
    member.work(coordinator, atMs);
    coordinator.tick(atMs);
  };
  return { scenario, members, asked, work };
}

it('requests only ready votes once an abort cannot reach a quorum', () => {
  const { scenario, members, asked, work } = slow(2);
  expect(scenario.round.phase).toBe('voting');
  expect(asked(members[2])).toEqual(['vote']);
  work(members[2]);
  expect(scenario.round.phase).toBe('answering');
});

it.each([0, 1])('prefers ready votes over an abort when %d are already cast', (ready) => {
  const { scenario, members, asked, work } = slow(ready);
  expect(scenario.round.phase).toBe('aborting');
  expect(asked(members[2])).toEqual(['vote', 'abort']);
  for (const member of members.slice(ready)) work(member);
  expect([...scenario.round.votes.values()].map(({ body }) => body.kind)).toEqual(['ready', 'ready', 'ready']);
  expect(scenario.round.phase).toBe('answering');
});

it('continues to request votes for an undecided round', () => {
  const { scenario, members, asked, work } = slow(1);
  const { coordinator } = scenario.fleet;
  coordinator.tick(scenario.closeMs + coordinator.context.timings.undecidedTimeoutMs);
  expect(scenario.round.phase).toBe('undecided');
  expect(asked(members[2])).toEqual(['vote', 'abort']);
  for (const member of members.slice(1)) work(member);
  expect(scenario.round.phase).toBe('answering');
  expect(asked(members[2])).not.toContain('vote');
});

it('stops requesting an abort once too many members have voted ready', () => {
  const { scenario, members, asked, work } = slow(0);
  for (const member of members.slice(0, 2)) work(member);
  expect(scenario.round.phase).toBe('aborting');
  expect(asked(members[2])).toEqual(['vote']);
});
