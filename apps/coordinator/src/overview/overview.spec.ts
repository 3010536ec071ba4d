import { randomBytes } from 'node:crypto';
import { type ListedRound } from '@secagg/coordinator-api/coordinator/replies';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type PartyId } from '@secagg/schema';
import { listDue } from '../conditions/render';
import { lowTraffic } from '../conditions/schedule-conditions';
import { explainWait, listObstacles, type NextFacts } from '../schedule/obstacles';
import { explainRound } from '../results/round-advice';
import { type ClusterFacts, listClusterFindings } from './cluster-findings';
import { checkFleet, type FleetFacts } from './fleet-actions';

const DAY_MS = 86_400_000;
const nowMs = Date.UTC(2026, 0, 1);
const { view } = new LocalFleet({ routers: 4, committee: { size: 4, threshold: 2 }, random: randomBytes, nowMs });

const member = (party: string, answers: boolean | null) => ({ party, last_seen: null, answers });
const fleet = (changes: Partial<FleetFacts> = {}): FleetFacts => ({
  view,
  epoch: { epoch: 1, not_after: '', members: ['a', 'b', 'c', 'd'].map((id) => member(id, true)) },
  committee: { seats: 4, to_decide: 3, to_open: 2 },
  approvals: [],
  freshness: { state: 'not_required' },
  nowMs,
  ...changes,
});
const createEpoch = (...answers: (boolean | null)[]): FleetFacts['epoch'] => ({
  epoch: 1,
  not_after: '',
  members: answers.map((each, i) => member(`router-${i}`, each)),
});
const listFleetActions = (facts: FleetFacts, withNames: boolean) => listDue(checkFleet(facts, withNames));
const found = (changes: Partial<FleetFacts>) =>
  listFleetActions(fleet(changes), true).map(({ reason, severity }) => [reason, severity]);

it('reports nothing if members are responsive or not yet known', () => {
  expect(found({})).toEqual([]);
  expect(found({ epoch: createEpoch(null, null, null, null) })).toEqual([]);
});

it('distinguishes a degraded committee from a broken one', () => {
  expect(found({ epoch: createEpoch(true, true, true, false) })).toEqual([['members_silent', 'due']]);
  expect(found({ epoch: createEpoch(true, true, false, false) })).toEqual([['members_silent', 'broken']]);
  expect(found({ epoch: null })).toEqual([['no_epoch', 'broken']]);
});

it('shows how to replace dead candidates, also after their epoch expires', () => {
  for (const epoch of [createEpoch(true, true, false, false), null])
    expect(listFleetActions(fleet({ epoch }), true)).toMatchObject([
      { command: 'secagg fleet policy --candidates NAMES' },
    ]);
});

it('names the candidate whose seat is empty', () => {
  const members = ['router-0', 'router-1', 'router-3'].map((id) => member(id, true));
  expect(listFleetActions(fleet({ epoch: { epoch: 1, not_after: '', members } }), false)).toMatchObject([
    { reason: 'seat_empty', severity: 'due', detail: expect.stringContaining('(missing: router-2)') },
  ]);
});

describe('when running candidates reject their seats', () => {
  it('does not advise starting them if there is no committee', () =>
    expect(found({ epoch: null, rejectingCandidates: ['router-0', 'router-1'] })).toEqual([
      ['seats_rejected', 'broken'],
    ]));

  it('also reports the stopped candidates if too few are running', () =>
    expect(
      found({ epoch: null, rejectingCandidates: ['router-0'], absentCandidates: ['router-1', 'router-2'] }),
    ).toEqual([
      ['seats_rejected', 'broken'],
      ['no_epoch', 'broken'],
    ]));

  it('does not advise starting the candidate whose seat is empty', () =>
    expect(found({ epoch: createEpoch(true, true, true), rejectingCandidates: ['router-3'] })).toEqual([
      ['seats_rejected', 'due'],
    ]));

  it('advises publishing the documents only during a recovery', () => {
    const facts = fleet({ epoch: null, rejectingCandidates: ['router-0'] });
    expect(listFleetActions(facts, true)[0].command).toBeNull();
    expect(listFleetActions({ ...facts, isRecovering: true }, true)[0].command).toBe('secagg fleet publish');
  });

  it('names them only to a caller that may see the parties', () => {
    const facts = fleet({ epoch: null, rejectingCandidates: ['router-0'] });
    expect(listFleetActions(facts, true)[0].detail).toContain('router-0');
    expect(listFleetActions(facts, false)[0].detail).not.toContain('router-0');
  });
});

describe('when a candidate is revoked', () => {
  const revoked = { ...view, revoked: new Set([Number(view.certificates.get('router-2' as PartyId)?.serial)]) };
  const epoch = { epoch: 1, not_after: '', members: [0, 1, 3].map((i) => member(`router-${i}`, true)) };

  it('advises replacing the candidate instead of starting it', () => {
    expect(listFleetActions(fleet({ epoch }), true)[0].action).toContain("ask the node's owner to start router-2");
    expect(listFleetActions(fleet({ view: revoked, epoch }), true)).toMatchObject([
      { action: expect.not.stringContaining('start'), command: 'secagg fleet policy --candidates NAMES' },
    ]);
  });

  it('does not advise starting it while it retains its seat', () => {
    const facts = fleet({ epoch: createEpoch(true, true, false, true) });
    expect(listFleetActions(facts, true)[0].action).toMatch(/start each stopped member.*secagg doctor/);
    expect(listFleetActions({ ...facts, view: revoked }, true)[0].action).not.toMatch(/start each|secagg doctor/);
  });

  it('omits the candidate from the nodes to start', () => {
    const facts = fleet({ view: revoked, epoch: null, absentCandidates: ['router-1', 'router-2'] });
    expect(listFleetActions(facts, true)[0].detail).toContain('(missing: router-1)');
  });
});

it('requires no action after a restore has aborted a round', () => {
  expect(explainRound({ phase: 'aborted', result: null }, 'coordinator_restored')?.severity).toBe('note');
});

describe.each([7 * DAY_MS, 3_600_000])('with a freshness statement that lasts %i ms', (lifetimeMs) => {
  const findAtAge = (sevenths: number) => {
    const issuedAtMs = nowMs - (lifetimeMs * sevenths) / 7;
    const freshUntilMs = issuedAtMs + lifetimeMs;
    return found({ freshness: { state: 'fresh', issuedAtMs, freshUntilMs, stopsAtMs: freshUntilMs + lifetimeMs / 7 } });
  };

  it('warns from four sevenths of its lifetime until rounds stop', () => {
    const warning = [['freshness_ends', 'due']];
    expect([4.1, 7.5, 8.1].map(findAtAge)).toEqual([warning, warning, []]);
  });

  it('notes missing renewals from two sevenths of its lifetime', () => {
    const note = [['renewals_missing', 'note']];
    expect([0, 1.9, 2.1, 3.9].map(findAtAge)).toEqual([[], [], note, note]);
  });
});

it('distinguishes idle members from unresponsive ones', () => {
  const epoch = createEpoch(true, true, true, true);
  const idle = { ...epoch, members: epoch?.members.map((each, i) => ({ ...each, idle: i > 1 })) } as typeof epoch;
  expect(found({ epoch: idle })).toEqual([['members_idle', 'broken']]);
});

it('names missing members only to authorised callers', () => {
  const facts = fleet({ epoch: createEpoch(true, true, true, false) });
  expect(listFleetActions(facts, true)[0].detail).toBe('1 of 4 committee members are not responding: router-3');
  expect(listFleetActions(facts, false)[0].detail).toBe('1 of 4 committee members are not responding');
});

it('lists the documents and certificates that are due for renewal', () => {
  expect(found({ nowMs: nowMs + 360 * DAY_MS }).map(([reason]) => reason)).toEqual([
    'ends_soon',
    'ends_soon',
    'certificate_ends',
  ]);
});

function cluster(changes: Partial<ClusterFacts & NextFacts> = {}): string[] {
  const facts = {
    canStart: true,
    cluster: 'c0ffee',
    isPlanned: true,
    rounds: [],
    budget: undefined,
    next: { atMs: nowMs },
    waiting: 4,
    needed: 3,
    ...changes,
  };
  return listDue([...listClusterFindings(facts), ...listObstacles(facts), ...explainWait(facts)]).map(
    ({ reason }) => reason,
  );
}
const round = (changes: Partial<ListedRound>): ListedRound => ({
  round: 1,
  phase: 'aborted',
  finished_at: new Date(nowMs).toISOString(),
  contributions: 0,
  has_progress: false,
  advice: { reason: 'insufficient_participants', detail: '', action: '' },
  result: null,
  ...changes,
});

describe('after a round without a result', () => {
  const find = (facts: Partial<ClusterFacts>) =>
    listClusterFindings({ cluster: 'c', rounds: [round({})], budget: undefined, ...facts });
  const list = (facts: Partial<ClusterFacts>) => listDue(find(facts));
  const empty = round({ phase: 'published', result: { keys: 0 } as ListedRound['result'] });
  const absent = { round: 1, count: 3, ids: ['lima', 'osaka'] };

  it.each([[[]], [['limits.round_cost']]])('names the absent routers if nodes report the limits %j', (limits) =>
    expect(list({ absent, declined: new Set(limits) })).toMatchObject([
      { detail: expect.stringContaining('no contribution from lima, osaka and 1 more') },
    ]),
  );

  it('names them before the committee has signed the abort', () =>
    expect(
      list({ rounds: [round({ phase: 'aborting', finished_at: null, advice: null })], failingRound: 1, absent }),
    ).toMatchObject([
      { reason: 'insufficient_participants', detail: expect.stringContaining('no contribution from lima, osaka') },
    ]));

  it('does not name the routers of another round', () =>
    expect(list({ absent: { ...absent, round: 2 } })[0].detail).not.toContain('lima'));

  it.each([
    ['manual', 'note'],
    [undefined, 'due'],
  ] as const)('rates an empty round by its excuse (%s)', (excuse, severity) => {
    expect(list({ rounds: [empty], excuse })).toMatchObject([{ severity }]);
  });

  it('leaves the advice about closed pairs to the schedule', () => {
    const quiet = lowTraffic({ cluster: 'c', canStart: true, cause: '' });
    expect(listDue([...find({ rounds: [empty] }), quiet])).toMatchObject([{ reason: 'low_traffic' }]);
  });
});

it('bases its advice on the last finished round', () => {
  const running = round({ round: 3, phase: 'collecting', finished_at: null, advice: null });
  const published = round({ round: 2, phase: 'published', advice: null });
  expect(cluster({ rounds: [running, round({})] })).toEqual(['insufficient_participants']);
  expect(cluster({ rounds: [running, published, round({})] })).toEqual([]);
});

it('reports the local limits that made nodes decline a round', () => {
  const declined = new Set(['limits.round_cost']);
  expect(cluster({ rounds: [round({})], declined })).toEqual(['routers_decline']);
  // Unknown limit names, which another release might send, are ignored.
  expect(cluster({ rounds: [round({})], declined: new Set(['limits.new']) })).toEqual(['insufficient_participants']);
});

it('warns when manual rounds will exhaust the budget', () => {
  const outlook = (runs_out: string | null) => ({ refusal: null, warnings: [], outlook: { runs_out } }) as never;
  expect(cluster({ budget: outlook('2026-01-09') })).toEqual(['budget_ends']);
  expect(cluster({ budget: outlook(null) })).toEqual([]);
});

it('reports routers that sent an invalid input', () => {
  expect(cluster({ invalidSenders: ['oslo-3'] })).toEqual(['invalid_inputs']);
});

it('explains why no round is starting', () => {
  expect(cluster({ next: undefined })).toEqual(['ready_for_round']);
  expect(cluster({ next: undefined, waiting: 2 })).toEqual([]);
  expect(cluster({ next: undefined, waiting: null })).toEqual([]);
  expect(cluster({ isPlanned: false, canStart: false })).toEqual(['not_planned']);
  expect(cluster({ next: undefined, canStart: false })).toEqual([]);
  const budget = { refusal: { code: 'budget_exhausted', available_at: null }, rho: { open: 0 }, warnings: [] } as never;
  expect(cluster({ next: undefined, canStart: false, budget })).toEqual(['budget_exhausted']);
});
