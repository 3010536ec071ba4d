/**
 * Canned coordinator and node responses for states that take many rounds to reach: a malicious router, an exhausted
 * budget, and estimates dominated by noise. The services' own tests check that these states produce such responses.
 */
import { type BrowserContext } from 'playwright-core';
import { type ClusterBudget, type Overview, type PublishedSignal, type WaitingEnrolments } from '@secagg/client';
import {
  type ClusterRouters,
  type ListedRound,
  type RoundList,
  type Trends,
} from '@secagg/coordinator-api/coordinator/replies';
import { type RoundDetails } from '@secagg/coordinator-api/coordinator/round-details';
import { type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type Session } from '@secagg/http/logins';
import { type ClusterHash } from '@secagg/schema';
import { simulateSparseFleet } from './reports';

const HOUR_MS = 3_600_000;
const at = (hours: number): string => new Date(Date.now() + hours * HOUR_MS).toISOString();
const [north, south] = ['1a'.repeat(32), '2b'.repeat(32)] as ClusterHash[];

/** Intercepts requests whose URL ends with one of the given paths and returns the canned response. */
export async function stubResponses(
  context: BrowserContext,
  responses: Readonly<Record<string, unknown>>,
): Promise<void> {
  for (const [path, json] of Object.entries(responses))
    await context.route(
      ({ href }) => href.endsWith(path),
      (route) => route.fulfill({ json }),
    );
}

const published: ListedRound = {
  round: 12,
  phase: 'published',
  finished_at: at(-1),
  contributions: 12,
  has_progress: false,
  advice: null,
  result: { participants: 12, left_out: 0, epsilon: 0.3, rho: 0.05, keys: 3, withheld: 0, implausible: false },
};
const aborted: ListedRound = {
  ...published,
  round: 11,
  phase: 'aborted',
  advice: { reason: 'insufficient_participants', detail: 'too few routers took part', action: '' },
  result: null,
};
const makeCluster = (cluster: string, name: string, next: string | null): Overview['clusters'][number] => ({
  cluster,
  name,
  planned: true,
  routers: 12,
  waiting: 12,
  needed: 6,
  can_start: true,
  latest: published,
  published,
  budget_left: 0.5,
  next,
});
const makeDueItem = (cluster: string, reason: string, detail: string): Overview['due'][number] => ({
  cluster,
  reason,
  detail,
  action: 'check the budget',
  severity: 'due',
  command: `secagg budget show --cluster ${cluster}`,
});
const overview: Overview = {
  id: 'coordinator',
  readers: 'anyone',
  fleet: 'two-seas',
  now: at(0),
  due: [
    {
      ...makeDueItem(
        north,
        'invalid_inputs',
        '1 router sent an invalid input, which was excluded from the result: oslo-3',
      ),
      action: 'revoke the router, because its software was modified or its key was stolen',
      command: 'secagg routers revoke oslo-3',
    },
    makeDueItem(south, 'budget_exhausted', 'the privacy budget is spent: no round can be announced'),
  ],
  documents: {
    policy: 1,
    roster: 1,
    freshness: 'not_required',
    issued_at: null,
    fresh_until: null,
    stops_at: null,
    ends: at(9000),
  },
  routers: 15,
  committee: { seats: 1, to_decide: 1, to_open: 1 },
  epoch: { epoch: 1, not_after: at(24), members: [{ party: 'archive', last_seen: at(0), answers: true }] },
  clusters: [makeCluster(north, 'north', at(3)), makeCluster(south, 'south', null)],
};

const makeRouters = (cluster: string, place: string, count: number): ClusterRouters => ({
  cluster,
  routers: Array.from({ length: count }, (_, i) => ({
    router: `${place}-${i + 1}`,
    organisation: 'Harbour & Sons',
    ends: at(i === 3 ? 48 : 9000),
    is_due: i === 3,
    in_contact: i !== 4,
    last_seen: at(i === 4 ? -30 : 0),
    version: '0.1.0',
    refusals: i === 1 ? 2 : 0,
    last_refusal: i === 1 ? { code: 'bad_signature', detail: '', at: at(-2) } : null,
    ...(i === 2 && place === 'oslo' && { invalid_input: { is_excluded: true } }),
  })),
});
const ledgerTotals = { budget: 0.05, spent: 0.05, open: 0, request: 0.05, remaining: 0 };
const makeBudget = (cluster: ClusterHash): ClusterBudget => ({
  cluster,
  protects: 'window',
  protected: 'Any requests, at most one from each round, are protected together.',
  rho: ledgerTotals,
  epsilon: { ...ledgerTotals, delta: 1e-6 },
  window_days: 30,
  rounds: 1,
  next_round_rho: 0.05,
  refusal: { code: 'budget_exhausted', available_at: at(500) },
  outlook: null,
  warnings: [],
});
const enrolments: WaitingEnrolments = [
  {
    id: 'rome-4',
    kind: 'join',
    organisation: 'Trattoria',
    roles: ['router'],
    invited_by: 'alice',
    public_key: '3c'.repeat(32),
    at: at(-1),
    request: '',
  },
];

const entry = { success_rate: 0.8, avg_latency: 2, cost_efficiency: 0.00001, total_samples: 900 };
const errors = { success_rate: 0.02, avg_latency: 0.1, cost_efficiency: 0.000001, total_samples: 20 };
/** The second model has too few requests relative to the noise. */
const signal = {
  signal: {
    aggregation_round: 12,
    reward_signals: {
      'atlas-pro:general': entry,
      'open-8b:general': { ...entry, cost_efficiency: 0, total_samples: 9 },
    },
  },
  details: {
    'atlas-pro:general': { standard_errors: errors, unclamped: entry },
    'open-8b:general': {
      unclamped: entry,
      standard_errors: { success_rate: 0.4, avg_latency: 3, cost_efficiency: 0.000002, total_samples: 20 },
    },
  },
  withheld: [],
  privacy: { unit: 'request' },
} as unknown as PublishedSignal;

const trends: Trends = {
  cluster: north,
  measure: 'success_rate',
  rounds: [
    { round: 10, at: at(-48) },
    { round: 12, at: at(-1) },
  ],
  keys: {
    'atlas-pro:general': [
      [0.7, 0.02],
      [0.8, 0.02],
    ],
    'open-8b:general': [null, [0.8, 0.4]],
  },
};

const session: Session = {
  service: 'coordinator',
  id: 'coordinator',
  login: { name: 'alice', role: 'operator' },
  needs_login: true,
  advice: null,
};

/** Responses of a coordinator with two clusters and every kind of item that needs an operator's attention. */
export const troubledCoordinator = {
  '/v1/session': session,
  '/v1/overview': overview,
  '/v1/enrolments': { enrolments },
  '/rounds?limit=50': { cluster: north, rounds: [published, aborted], next_before: null } satisfies RoundList,
  '/signal': signal,
  '/signal?rounds=100': signal,
  '/regressions': simulateSparseFleet(),
  '/trends?measure=success_rate': trends,
  [`/v1/clusters/${north}/routers`]: makeRouters(north, 'oslo', 12),
  [`/v1/clusters/${south}/routers`]: makeRouters(south, 'rome', 3),
  '/budget': makeBudget(south),
};

/** Every 20th router misses the last two rounds, and some others have earlier absences. */
export function makeLargeAttendance(): ClusterRouters {
  const rounds = Array.from({ length: 12 }, (_, index) => 1201 + index);
  const earlier = ['offline', 'declined', 'joined_late'];
  const getAttendance = (router: number, column: number): string => {
    if (router % 20 === 19) return column >= 10 ? 'missed' : 'included';
    return router % 20 === 0 && column === router % 7 ? earlier[router % 3] : 'included';
  };
  const { routers } = makeRouters(north, 'frankfurt-am-main-gateway', 300);
  return {
    cluster: north,
    rounds,
    routers: routers.map((router, i) => ({
      ...router,
      attendance: rounds.map((_, column) => getAttendance(i, column)),
    })),
  };
}

export const roundOfEarlierRelease: RoundDetails = {
  ...published,
  cluster: north,
  participation: null,
  has_transcript: false,
};

/** Six days at 4 USD per million tokens and one at 2, with so much noise that one day is not a clear change. */
export const halvedPriceHistory: PairHistory = {
  pair: 'atlas-pro:general',
  measures: {
    cost_efficiency: {
      step: 'day',
      points: [4, 4, 4, 4, 4, 4, 2].map((price, day) => {
        const [value, error, time] = [price / 1e6, (0.15 * price) / 1e6, at(24 * (day - 6))];
        const estimate = { value, low: value - 2 * error, high: value + 2 * error, total_error: error };
        return { from: time, to: time, rounds: 1, estimate };
      }),
    },
  },
};
