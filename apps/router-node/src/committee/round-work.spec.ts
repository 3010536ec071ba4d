/** Tests a member that is asked to vote `ready` and, if it cannot, to abort. */
import { randomBytes } from 'node:crypto';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { openViews } from '@secagg/protocol/internal/core/member/check-views';
import { type MemberEvent, type MemberState } from '@secagg/protocol/internal/core/member/state';
import { type Step } from '@secagg/protocol/internal/core/role';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type LocalMember } from '@secagg/protocol/internal/local/local-member';
import { type MemberIndex, type RoundNumber, SecaggError, type Vote } from '@secagg/schema';
import { memberViewsMessage, roundConfigMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type Member } from './member';
import { type OpenedRounds } from './opened-rounds';
import { RoundWork } from './round-work';

const nowMs = Date.UTC(2026, 0, 1);
const lateMs = nowMs + 40_000;

/** Builds a round whose voting period has expired, and returns the work for the last member, which was offline. */
function asked() {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random: (length) => new Uint8Array(randomBytes(length)),
    nowMs,
    cluster: { unsafe_no_noise: true },
    limits: { unsafeNoNoise: true },
  });
  fleet.startEpoch(nowMs);
  const { coordinator, members, routers } = fleet;
  const { key } = fleet.announce(
    {
      keys: ['m:a'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 2,
      maxParticipants: 4,
      privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1e6 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    nowMs,
  );
  const vector = () => new Float64Array(roundOf(coordinator.state, key).verified.dimension);
  for (const router of routers) router.send(coordinator, key, router.contribution(coordinator, key, vector(), nowMs));
  coordinator.tick(nowMs + 1000);
  for (const each of members.slice(0, 3)) each.work(coordinator, nowMs + 1000);
  coordinator.tick(nowMs + 5000);
  coordinator.tick(lateMs);
  const member = members[3];
  const { items } = workMessage.decode(coordinator.work(member.identity.id, lateMs));
  expect(items.map(({ kind }) => kind)).toEqual(['vote', 'abort']);
  return { fleet, key, member, items: items as Extract<WorkItem, { kind: 'vote' | 'abort' }>[] };
}

/** @param opening returns the error, if any, for each attempt to open the round */
function createWorker({ fleet, key, member }: ReturnType<typeof asked>, opening: () => SecaggError | undefined) {
  const { verified: round } = roundOf(fleet.coordinator.state, key);
  const index = round.epoch.body.members.findIndex(({ id }) => id === member.identity.id) as MemberIndex;
  const sent: Vote[] = [];
  const rounds = {
    open: () => {
      const problem = opening();
      if (problem) throw problem;
      const { views } = memberViewsMessage.decode(fleet.coordinator.views(key, index));
      return Promise.resolve(openViews(round, index, getKemSecret(member), views));
    },
    identify: () => ({ round, index }),
  };
  const commit = <Reply>(decide: (state: MemberState) => Step<MemberEvent, Reply>) =>
    member.commit(decide(member.state));
  const node = {
    now: () => lateMs,
    store: { journal: { state: member.state, commit } },
    client: { sendVote: (_cluster: string, _round: number, vote: Vote) => Promise.resolve(void sent.push(vote)) },
    contact: { ask: <T>(_what: string, call: () => Promise<T>) => call() },
  };
  const work = new RoundWork(node as unknown as Member, rounds as unknown as OpenedRounds);
  return { work, kinds: () => sent.map(({ body }) => voteBodyMessage.decode(body).kind) };
}

const getKemSecret = ({ state }: LocalMember): Uint8Array => {
  const secret = [...state.seats.values()][0].secrets?.kemSecret;
  if (!secret) throw new Error('no seat');
  return secret;
};

async function passes(work: RoundWork, items: ReturnType<typeof asked>['items'], count: number): Promise<void> {
  for (let pass = 0; pass < count; pass++)
    for (const item of items) await work.handle(item, [], new AbortController().signal).catch(() => undefined);
}

it('votes ready and does not also vote to abort', async () => {
  const round = asked();
  const { work, kinds } = createWorker(round, () => undefined);
  await passes(work, round.items, 1);
  expect(kinds()).toEqual(['ready', 'ready']);
});

it('defers the abort while a ready vote is still possible', async () => {
  const round = asked();
  let failures = 3;
  const { work, kinds } = createWorker(round, () =>
    failures-- > 0 ? new SecaggError('unavailable', 'not now') : undefined,
  );
  await passes(work, round.items, 3);
  expect(kinds()).toEqual([]);
  await passes(work, round.items, 1);
  expect(kinds()).toEqual(['ready', 'ready']);
});

it('aborts after a failed vote once no vote is requested', async () => {
  const round = asked();
  const { work, kinds } = createWorker(round, () => new SecaggError('stale_round', 'not closed', { status: 409 }));
  await passes(work, round.items, 1);
  const aborts = round.items.filter(({ kind }) => kind === 'abort');
  await passes(work, aborts, 1);
  expect(kinds()).toEqual(['abort']);
});

it('aborts a round that it rejects', async () => {
  const round = asked();
  const { work, kinds } = createWorker(round, () => new SecaggError('policy', 'never'));
  await passes(work, round.items, 1);
  expect(kinds()).toEqual(['abort']);
});

it.each([
  ['are unreachable', () => new SecaggError('unavailable', 'not now')],
  ["are replaced by a proxy's error", () => new SecaggError('malformed', 'status 404', { status: 404, foreign: true })],
  ['are reported as unknown', () => new SecaggError('not_found', 'no such round', { status: 404 })],
  ['are invalid', () => new SecaggError('bad_signature', 'damaged', { hint: true })],
])('never aborts a round whose views %s', async (_what, problem) => {
  const round = asked();
  let isUp = false;
  const { work, kinds } = createWorker(round, () => (isUp ? undefined : problem()));
  await passes(work, round.items, 50);
  expect(kinds()).toEqual([]);
  isUp = true;
  await passes(work, round.items, 1);
  expect(kinds()).toEqual(['ready', 'ready']);
});

it('ignores an unsigned abort request', async () => {
  const round = asked();
  const { work, kinds } = createWorker(round, () => new SecaggError('policy', 'never'));
  const forged = round.items.map((item): (typeof round.items)[number] =>
    item.kind === 'abort' ? { ...item, request: undefined } : item,
  );
  await passes(work, forged, 20);
  expect(kinds()).toEqual([]);
  await passes(work, round.items, 1);
  expect(kinds()).toEqual(['abort']);
  expect(await catchRejection(work, forged[1])).toMatchObject({
    code: 'bad_signature',
    details: { check: 'abort.signed' },
  });
});

it('rejects work that names the wrong round, and still defers aborts', async () => {
  const round = asked();
  const { work, kinds } = createWorker(round, () => new SecaggError('unavailable', 'not now'));
  await passes(work, round.items, 1);
  for (const item of round.items)
    expect(await catchRejection(work, { ...item, round: (item.round + 1) as RoundNumber })).toMatchObject({
      code: 'wrong_config',
    });
  expect(kinds()).toEqual([]);
});

it('still defers aborts after the set of unvoted rounds overflows', async () => {
  const round = asked();
  const { work, kinds } = createWorker(round, () => new SecaggError('unavailable', 'not now'));
  const [vote] = round.items;
  const config = roundConfigMessage.decode(vote.announcement.body);
  for (let number = 2; number < 1010; number++) {
    const body = roundConfigMessage.encode({ ...config, round: number as RoundNumber });
    const other = { ...vote, round: number as RoundNumber, announcement: { ...vote.announcement, body } };
    expect(await catchRejection(work, other)).toMatchObject({ code: 'unavailable' });
  }
  await passes(work, round.items, 1);
  expect(kinds()).toEqual([]);
});

const catchRejection = (work: RoundWork, item: ReturnType<typeof asked>['items'][number]): Promise<unknown> =>
  work.handle(item, [], new AbortController().signal).then(
    () => undefined,
    (error: unknown) => error,
  );
