/** Publishes rounds in a local fleet, and checks what the status reports about the routers that they lack. */
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { random } from '@secagg/test-support/random';
import { type AttendanceHistory, NO_ATTENDANCE } from '../store/attendance-store';
import { addRound, checkRoundAttendance, explainAbsences } from './round-attendance';
import { RouterActivity } from './router-activity';

const LAST = 'router-3';
const plan = {
  keys: ['a:b'],
  fields: defaultFields(),
  maxRequestsPerRouter: 5,
  minParticipantsPerGroup: 2,
  privacy: { unit: 'request' as const, rho: 0.01, deltaInverse: 100_000 },
  sendDelayMs: 0,
  durationMs: 1000,
};
let fleet: LocalFleet;
let history: AttendanceHistory;
let routerActivity: RouterActivity;
let isConnected: boolean;
let nowMs: number;

beforeEach(() => {
  nowMs = Date.UTC(2026, 0, 1);
  fleet = new LocalFleet({ routers: 4, committee: { size: 1, threshold: 1 }, random, nowMs });
  fleet.startEpoch(nowMs);
  history = NO_ATTENDANCE;
  routerActivity = new RouterActivity();
  isConnected = true;
});

function runRound(senders: number, maxParticipants = 4): RoundState {
  nowMs += 5000;
  const { coordinator } = fleet;
  const { key } = fleet.announce({ ...plan, maxParticipants }, nowMs);
  for (const router of fleet.routers.slice(0, senders))
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(3), nowMs));
  for (let turn = 0; turn < 5; turn++) {
    coordinator.tick(nowMs + 1500);
    for (const member of fleet.members) member.work(coordinator, nowMs + 1500);
  }
  return coordinator.state.rounds.get(key) as RoundState;
}

function record(round: RoundState): void {
  history = addRound(history, round, { routerActivity, contacts: { get: () => ({ lastMs: 0, isConnected }) } }, nowMs);
}

const publish = (...senders: number[]): void => senders.forEach((count) => record(runRound(count)));
const getLatest = () => history.routers.find(({ router }) => router === LAST)?.attendance.at(-1);

function check(audience: Partial<Parameters<typeof checkRoundAttendance>[1]> = {}): string[] {
  const eligible = history.routers.map(({ router }) => router);
  const defaults = { eligible, explained: [], isConnected: () => isConnected, withNames: true };
  return checkRoundAttendance(history, { ...defaults, ...audience }).map(
    (found) => `${found.severity}: ${found.detail}`,
  );
}

it('notes one missed round, reports two, and clears with the next', () => {
  publish(4, 3);
  expect(check()).toEqual([`note: round 2 lacks 1 router: ${LAST}`]);
  publish(3);
  expect(check()).toEqual([
    `due: 1 router is connected, but missed round 3 and the published round before it: ${LAST}`,
  ]);
  expect(check({ withNames: false })).toEqual([expect.stringMatching(/^due: .* before it$/)]);
  expect(check({ eligible: ['router-0'] })).toEqual([]);
  publish(4);
  expect(check()).toEqual([]);
});

it('remembers a contribution that is older than the listed rounds', () => {
  publish(4, ...Array<number>(13).fill(3));
  expect([history.rounds.length, check()]).toEqual([12, [expect.stringMatching(/^due/)]]);
});

it('counts a round once', () => {
  publish(4);
  const round = runRound(3);
  record(round);
  record(round);
  expect([history.rounds, check()]).toEqual([[1, 2], [expect.stringMatching(/^note/)]]);
});

it('only notes a router that has never contributed', () => {
  publish(3, 3);
  expect(check()).toEqual([expect.stringMatching(/^note/)]);
});

it.each([
  ['round_full', 3, () => undefined],
  ['offline', 4, () => (isConnected = false)],
  ['declined', 4, () => routerActivity.recordPoll(LAST, fleet.cluster, undefined, nowMs, 'limits.round_cost')],
])('only notes two absences as %s', (attendance, maxParticipants, cause) => {
  publish(4);
  cause();
  for (let round = 0; round < 2; round++) record(runRound(3, maxParticipants));
  isConnected = true;
  expect([getLatest(), check()]).toEqual([attendance, [expect.stringMatching(/^note/)]]);
});

describe('with periods', () => {
  /** @param offsetMs the router's mark, relative to the end of the period */
  function missPeriod(offsetMs: number): void {
    const round = runRound(3);
    const config = { ...round.verified.config, start_ms: nowMs - 4000 };
    routerActivity = new RouterActivity();
    routerActivity.recordMark(LAST, { markMs: nowMs + offsetMs, atMs: nowMs });
    record({ ...round, verified: { ...round.verified, config } });
  }

  it('excuses a new router for one round', () => {
    missPeriod(-1000);
    expect([getLatest(), check()]).toEqual(['joined_late', []]);
    missPeriod(-1000);
    expect(getLatest()).toBe('missed');
  });

  it('does not excuse a new router whose contribution was lost', () => {
    missPeriod(0);
    expect(getLatest()).toBe('missed');
  });
});

it('names a router that declined an aborted round, and then stopped', () => {
  const round = runRound(1);
  routerActivity.recordSignature(LAST, nowMs);
  routerActivity.recordPoll(LAST, round.verified.config.cluster, undefined, nowMs, 'limits.accepted_terms');
  const contacts = { get: () => ({ lastMs: 0, isConnected: false }) };
  expect(explainAbsences(round, { routerActivity, contacts }, nowMs)).toMatchObject({
    declined: [LAST],
    wasHopeless: true,
  });
});
