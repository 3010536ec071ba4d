/**
 * Members abort a round only on a request signed by the coordinator. The reason for an abort is ignored when votes are
 * counted.
 */
import { type AbortReason, type Decision, type Signed, type Vote } from '@secagg/schema';
import { type AbortRequest, abortRequestMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { auditTranscript } from '../src';
import { evolveCoordinator } from '../src/core/coordinator/role';
import { type CoordinatorEvent, emptyCoordinator, roundOf } from '../src/core/coordinator/state';
import { askedToAbort } from '../src/core/member/vote';
import { isSameDecision, verifyDecision } from '../src/core/round/decision';
import { roundBinding } from '../src/core/round/verified-round';
import { signDocument } from '../src/core/wire/documents';
import { type LocalMember } from '../src/local/local-member';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

type AbortItem = Extract<WorkItem, { kind: 'abort' }>;

/** Closes a round with too few contributions, so that members are asked to abort. */
function toAbort() {
  const fleet = quietFleet(4, 2, 4);
  const scenario = new Scenario(fleet).contribute(fleet.routers.slice(0, 1));
  fleet.coordinator.tick(scenario.closeMs);
  const { coordinator } = fleet;
  const shown = ({ identity }: LocalMember): AbortItem[] =>
    workMessage
      .decode(coordinator.work(identity.id, scenario.closeMs))
      .items.filter((item): item is AbortItem => item.kind === 'abort');
  return { fleet, scenario, coordinator, shown };
}

/** Signs an abort request with the given changes. */
function signRequest(
  { fleet, scenario }: ReturnType<typeof toAbort>,
  changes: Partial<AbortRequest> = {},
  secretKey = fleet.coordinator.context.identity.secretKey,
): Signed {
  const body: AbortRequest = {
    ...roundBinding(scenario.round.verified),
    reason: 'no_valid_proposal',
    at_ms: scenario.closeMs,
    ...changes,
  };
  return signDocument(abortRequestMessage, fleet.view.fleet, body, secretKey);
}

/** Runs a member after replacing the coordinator's abort item with `item`. */
function shownInstead({ fleet, scenario }: ReturnType<typeof toAbort>, item: Partial<AbortItem>) {
  const [member] = fleet.members;
  const { coordinator } = fleet;
  const before = member.state.rounds.get(scenario.key);
  const votes: unknown[] = [];
  const desk = {
    ...coordinator,
    work: (id: typeof member.identity.id, nowMs: number) => {
      const work = workMessage.decode(coordinator.work(id, nowMs));
      const items = work.items.map((entry) =>
        entry.kind === 'abort'
          ? { kind: entry.kind, cluster: entry.cluster, round: entry.round, announcement: entry.announcement, ...item }
          : entry,
      );
      return workMessage.encode({ ...work, items });
    },
    takeVote: (_key: string, vote: unknown) => void votes.push(vote),
  };
  const code = catchCode(() => member.work(desk as never, scenario.closeMs));
  return { code, votes: votes.length, changed: member.state.rounds.get(scenario.key) !== before };
}

it('sends every member the same signed abort request', () => {
  const { fleet, scenario, shown } = toAbort();
  const [item] = shown(fleet.members[0]);
  expect(abortRequestMessage.decode((item.request as Signed).body)).toEqual({
    ...roundBinding(scenario.round.verified),
    reason: 'insufficient_participants',
    at_ms: scenario.closeMs,
  });
  fleet.coordinator.tick(scenario.closeMs + 1);
  expect(shown(fleet.members[1])).toEqual([item]);
  expect(askedToAbort(scenario.round.verified, item, scenario.closeMs)).toBe('insufficient_participants');
});

it.each<[string, string, (round: ReturnType<typeof toAbort>) => Partial<AbortItem>]>([
  ['without a signature', 'bad_signature', () => ({})],
  ['signed by another key', 'bad_signature', (round) => ({ request: signRequest(round, {}, random(32)) })],
  [
    'that is a different coordinator statement',
    'bad_signature',
    ({ scenario }) => ({ request: scenario.round.verified.announcement }),
  ],
  [
    'replayed from another round',
    'wrong_config',
    (round) => {
      const earlier = new Scenario(round.fleet);
      round.coordinator.tick(earlier.closeMs);
      return { request: roundOf(round.coordinator.state, earlier.key).abortRequest };
    },
  ],
  ['for another fleet', 'wrong_config', (round) => ({ request: signRequest(round, { fleet: 'other' }) })],
  [
    'for another cluster',
    'wrong_config',
    (round) => ({ request: signRequest(round, { cluster: '0'.repeat(16) as never }) }),
  ],
  ['for another epoch', 'wrong_config', (round) => ({ request: signRequest(round, { epoch_hash: random(32) }) })],
  [
    'for another configuration',
    'wrong_config',
    (round) => ({ request: signRequest(round, { config_hash: random(32) }) }),
  ],
  [
    'dated in the future',
    'policy',
    (round) => ({
      request: signRequest(round, {
        at_ms: round.scenario.closeMs + round.fleet.view.policy.clock_tolerance_ms + 1,
      }),
    }),
  ],
])('rejects a request %s without changing state', (_name, code, forge) => {
  const round = toAbort();
  expect(shownInstead(round, forge(round))).toEqual({ code, votes: 0, changed: false });
  expect(round.fleet.members[0].state.rounds.get(round.scenario.key)?.vote).toBeUndefined();
  // The genuine request is still accepted afterwards.
  round.scenario.finish();
  expect(round.scenario.round.phase).toBe('aborted');
});

it('signs an abort started by an earlier release on the next tick', () => {
  const { coordinator, scenario } = toAbort();
  const reason = 'insufficient_participants';
  coordinator.commit({ events: [{ type: 'abort-proposed', key: scenario.key, reason }], reply: undefined });
  expect(scenario.round.abortRequest).toBeUndefined();
  scenario.finish();
  expect(scenario.round.decision?.body).toMatchObject({ kind: 'abort', reason });
});

describe('when members are given different abort reasons', () => {
  /**
   * Gives the first members one reason and the rest another, as happens if the coordinator is restored after some have
   * voted.
   */
  function divided(first: number) {
    const round = toAbort();
    const { fleet, scenario, coordinator } = round;
    for (const member of fleet.members.slice(0, first)) member.work(coordinator, scenario.closeMs);
    coordinator.commit({
      events: [{ type: 'abort-proposed', key: scenario.key, reason: 'coordinator_restored' }],
      reply: undefined,
    });
    coordinator.tick(scenario.closeMs);
    for (const member of fleet.members.slice(first)) member.work(coordinator, scenario.closeMs);
    return round;
  }
  const listReasons = ({ votes, body }: Decision): (AbortReason | undefined)[] =>
    votes.map(({ reason }) => {
      const vote = voteBodyMessage.decode(body);
      return reason ?? (vote.kind === 'abort' ? vote.reason : undefined);
    });

  it('aborts the round with a decision that routers and auditors accept', () => {
    const { fleet, scenario, coordinator } = divided(2);
    expect(scenario.round.phase).toBe('aborted');
    const { decision } = scenario.transcript;
    expect(listReasons(decision)).toEqual([
      'insufficient_participants',
      'insufficient_participants',
      'coordinator_restored',
    ]);
    expect(auditTranscript(fleet.authority.publicKey, scenario.transcript).kind).toBe('aborted');
    const [router] = fleet.routers;
    expect(router.settle(coordinator, scenario.key, now)).toBeUndefined();
    expect(router.state.participations.get(scenario.key)?.outcome).toBe('aborted');
  });

  it('omits per-vote reasons if the quorum agrees on one', () => {
    const { decision } = toAbort().scenario.finish().transcript;
    expect(decision.votes).toHaveLength(3);
    expect(decision.votes.every((vote) => !('reason' in vote))).toBe(true);
  });

  it("rejects a decision in which a vote's reason was altered", () => {
    const { scenario } = divided(2);
    const { verified: round } = scenario.round;
    const { decision } = scenario.transcript;
    const change = (vote: number, reason?: AbortReason): Decision => ({
      ...decision,
      votes: decision.votes.map(({ member, signature, ...rest }, i) => ({
        member,
        signature,
        ...(i !== vote ? rest : reason && { reason }),
      })),
    });
    expect(catchCode(() => verifyDecision(round, decision))).toBeUndefined();
    expect(catchCode(() => verifyDecision(round, change(2)))).toBe('bad_signature');
    expect(catchCode(() => verifyDecision(round, change(2, 'policy')))).toBe('bad_signature');
    expect(catchCode(() => verifyDecision(round, change(0, 'policy')))).toBe('bad_signature');
    const allOther = { ...decision, votes: decision.votes.map((vote) => ({ ...vote, reason: 'policy' as const })) };
    expect(catchCode(() => verifyDecision(round, allOther))).toBe('no_decision');
  });

  it('treats aborts with different reasons as the same decision', () => {
    const { scenario } = divided(2);
    const [own, , other] = [...scenario.round.votes.values()].map(({ vote }) => vote.body);
    expect(Buffer.compare(own, other)).not.toBe(0);
    expect(isSameDecision(own, other)).toBe(true);
    const elsewhere = voteBodyMessage.encode({ ...voteBodyMessage.decode(own), config_hash: random(32) });
    expect(isSameDecision(own, elsewhere)).toBe(false);
  });

  it('aborts a round that an earlier release journalled as undecided', () => {
    const { scenario, coordinator } = divided(2);
    coordinator.commit({ events: [{ type: 'round-undecided', key: scenario.key }], reply: undefined });
    expect(scenario.round.phase).toBe('aborted');
  });
});

it("replays an earlier release's journal that continues after a mixed-reason abort", () => {
  const fleet = quietFleet(4, 2, 4);
  const { coordinator, members, view } = fleet;
  const written: CoordinatorEvent[] = [];
  coordinator.onEvent = (event) => void written.push(event);
  const scenario = new Scenario(fleet).contribute();
  const { key, closeMs: atMs } = scenario;
  coordinator.tick(atMs);
  for (const member of members.slice(0, 3)) member.work(coordinator, atMs);
  coordinator.tick(atMs + coordinator.context.timings.reportGraceMs);
  const kinds = written.map(({ type }) => type);
  const [closed, proposed] = ['round-closed', 'round-proposed'].map((kind) => kinds.indexOf(kind as never));
  expect(closed).toBeGreaterThan(0);
  expect(proposed).toBeGreaterThan(closed);

  const reasons: AbortReason[] = ['insufficient_participants', 'insufficient_participants', 'coordinator_restored'];
  const votes = reasons.map((reason, member): CoordinatorEvent => {
    const body = voteBodyMessage.encode({ ...roundBinding(scenario.round.verified), kind: 'abort', reason });
    return { type: 'vote-received', key, vote: { member, body, signature: random(64) } as Vote, atMs };
  });
  for (let at = closed; at <= proposed; at++) {
    const state = emptyCoordinator(view);
    for (const event of [...written.slice(0, at), ...votes, ...written.slice(at)]) evolveCoordinator(state, event);
    expect(roundOf(state, key).phase).toBe('aborted');
  }
});

it('rejects a ready decision whose votes carry a reason', () => {
  const scenario = new Scenario(quietFleet(4, 2, 4)).contribute().finish();
  const { decision } = scenario.transcript;
  const withReason: Decision = {
    ...decision,
    votes: decision.votes.map((vote, i) => (i === 1 ? { ...vote, reason: 'policy' as const } : vote)),
  };
  expect(catchCode(() => verifyDecision(scenario.round.verified, withReason))).toBe('no_decision');
});
