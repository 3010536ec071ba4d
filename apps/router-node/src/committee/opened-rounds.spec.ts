/** Tests that a member's caches serve only the announcement that it verified, and wipe the seeds that they drop. */
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { type openViews, type viewChecker } from '@secagg/protocol/internal/core/member/check-views';
import { type MemberEvent, type MemberState } from '@secagg/protocol/internal/core/member/state';
import { type Step } from '@secagg/protocol/internal/core/role';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { SecaggError, type Transcript } from '@secagg/schema';
import { memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { isWiped } from '@secagg/test-support/memory';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { AuditCache } from './audit-cache';
import { RetryWaits } from '../connection/retry-waits';
import { Committee } from './committee';
import { type Member } from './member';
import { OpenedRounds } from './opened-rounds';

/** The seeds that the member has decrypted. */
let mockSeeds: Uint8Array[];
jest.mock('@secagg/protocol/internal/core/member/check-views', () => {
  const actual = jest.requireActual<{ openViews: typeof openViews; viewChecker: typeof viewChecker }>(
    '@secagg/protocol/internal/core/member/check-views',
  );
  const recording: typeof actual = {
    openViews(...args) {
      const opened = actual.openViews(...args);
      mockSeeds.push(...opened.seeds.flatMap((seeds) => [...seeds!.values()]));
      return opened;
    },
    viewChecker:
      (...args) =>
      (entry) => {
        const checked = actual.viewChecker(...args)(entry);
        mockSeeds.push(...checked.seeds!.values());
        return checked;
      },
  };
  return { ...actual, ...recording };
});

const START_MS = Date.UTC(2026, 0, 1);
const { signal } = new AbortController();
const ignore = (): void => undefined;

/** Closes a round with two contributions, each of which has one seed. */
function closeRound() {
  mockSeeds = [];
  const fleet = new LocalFleet({ routers: 2, committee: { size: 1, threshold: 1 }, random, nowMs: START_MS });
  fleet.startEpoch(START_MS);
  const {
    coordinator,
    members: [local],
  } = fleet;
  const { key } = fleet.announce(
    {
      keys: ['m:a'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 2,
      maxParticipants: 2,
      privacy: { unit: 'request', rho: 0.01, assumedColluders: 0, deltaInverse: 1e6 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    START_MS,
  );
  const { verified: round } = roundOf(coordinator.state, key);
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(round.dimension), START_MS));
  coordinator.tick(START_MS + 1000);
  const list = memberViewsMessage.decode(coordinator.views(key, 0 as never));
  const commit = (decide: (state: MemberState) => Step<MemberEvent, unknown>) => local.commit(decide(local.state));
  const member = {
    now: () => START_MS + 1000,
    config: { lateRoundMs: 0 },
    context: { identity: local.identity, limits: fleet.routers[0].limits },
    store: { journal: { state: local.state, commit } },
    fleet: { catchUp: ignore, untilKnown: ignore },
    misbehaviour: { check: ignore },
    metrics: { contributionChecked: ignore },
    log: pino({ level: 'silent' }),
    contact: { ask: (_what: string, call: () => unknown) => call(), waits: new RetryWaits(Date.now) },
    client: { views: () => list, arrivals: () => list },
  };
  const shown = { announcement: round.announcement, certificates: [round.epoch.certificate] };
  return { member, list, round, shown, rounds: new OpenedRounds(member as unknown as Member) };
}
type Fixture = ReturnType<typeof closeRound>;

describe.each(['open', 'follow'] as const)('after %s has decrypted the seeds', (method) => {
  it.each<[string, (fixture: Fixture) => void]>([
    ['their epoch is erased', ({ rounds, round }) => rounds.sweep([round.config.epoch])],
    ['the member stops', ({ rounds }) => rounds.wipeAll()],
    [
      'the round is idle',
      ({ rounds, member }) => {
        member.now = () => START_MS + DAY_MS;
        rounds.sweep();
      },
    ],
  ])('wipes them when %s', async (_, drop) => {
    const fixture = closeRound();
    await fixture.rounds[method](fixture.shown, signal);
    await eventually('the seeds', () => mockSeeds.length === 2);
    expect(mockSeeds.map(isWiped)).toEqual([false, false]);
    drop(fixture);
    expect(mockSeeds.map(isWiped)).toEqual([true, true]);
  });
});

it.each<[string, (fixture: Fixture) => unknown]>([
  ['has no signed closing', ({ list }) => delete list.closing],
  ['is too old', ({ member }) => (member.now = () => START_MS + DAY_MS)],
])('wipes the seeds of a round that %s', async (_, corrupt) => {
  const fixture = closeRound();
  corrupt(fixture);
  await expect(fixture.rounds.open(fixture.shown, signal)).rejects.toThrow(SecaggError);
  expect(mockSeeds.map(isWiped)).toEqual([true, true]);
});

it.each<[string, (fixture: Fixture, excess: number) => void]>([
  [
    'round time',
    ({ member, round }, excess) => {
      member.now = () => START_MS - round.view.policy.clock_tolerance_ms - excess;
    },
  ],
  [
    'deadline',
    ({ member, round }, excess) => {
      member.config.lateRoundMs = 500;
      member.now = () => round.config.deadline_ms + round.view.policy.clock_tolerance_ms + 500 + excess;
    },
  ],
  [
    'honest quorum',
    ({ member: { context } }, excess) => {
      context.limits = { ...context.limits, minHonestPerGroup: 2 + excess };
    },
  ],
])("rejects a round whose %s is just beyond the member's limit", async (_, change) => {
  const fixture = closeRound();
  change(fixture, 1);
  await expect(fixture.rounds.open(fixture.shown, signal)).rejects.toMatchObject({ code: 'policy' });
  change(fixture, 0);
  await expect(fixture.rounds.open(fixture.shown, signal)).resolves.toBeDefined();
});

it("wipes the seeds when the member's loop fails", async () => {
  const { member, shown } = closeRound();
  const committee = new Committee(member as unknown as Member);
  await committee['rounds'].open(shown, signal);
  member.now = () => {
    throw new Error('no clock');
  };
  await expect(committee.run(signal)).rejects.toThrow('no clock');
  expect(mockSeeds.map(isWiped)).toEqual([true, true]);
});

it('serves an opened round for no altered announcement', async () => {
  const { rounds, shown } = closeRound();
  const opened = await rounds.open(shown, signal);
  const { body, signature } = shown.announcement;
  for (const [i, byte] of body.entries()) {
    const announcement = { body: body.with(i, byte ^ 1), signature };
    await expect(rounds.open({ ...shown, announcement }, signal)).rejects.toThrow(SecaggError);
  }
  expect(await rounds.open(shown, signal)).toBe(opened);
});

it("serves a cached audit for no other announcement's hash", async () => {
  const { round } = closeRound();
  const cache = new AuditCache<string>();
  const audit = (audited: typeof round, result: string) =>
    cache.get(
      audited,
      async () => ({}) as Transcript,
      async () => result,
    );
  await audit(round, 'cached');
  for (const [i, byte] of round.configHash.entries()) {
    const other = { ...round, configHash: round.configHash.with(i, byte ^ 1) };
    expect([cache.find(other), await audit(other, 'new')]).toEqual([undefined, 'new']);
  }
  expect(await audit(round, 'new')).toBe('cached');
});
