import { type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { waitingEnrolments } from '@secagg/protocol/internal/core/coordinator/enrolments';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { omitPassingStates } from './passing-states';

jest.mock('@secagg/protocol/internal/core/coordinator/past-rounds', () => ({ pastRounds: jest.fn() }));
jest.mock('@secagg/protocol/internal/core/coordinator/enrolments', () => ({ waitingEnrolments: jest.fn() }));

const RESULT_MS = 1000;
const router = { atMs: RESULT_MS, invitation: { roles: ['router', 'committee'], cluster: 'a' } };
const clusters = [
  { cluster: 'manual', next: null },
  { cluster: 'a', next: '2030-01-01T00:00:00Z' },
  { cluster: 'new', next: '2030-01-01T00:00:00Z' },
];

function listRemaining(reasons: readonly string[], waiting: readonly object[] = []): string[] {
  jest.mocked(waitingEnrolments).mockReturnValue(waiting as never);
  jest
    .mocked(pastRounds)
    .mockImplementation((_, cluster) => (cluster === 'new' ? {} : { period: { endMs: RESULT_MS } }) as never);
  const overview = { clusters, due: reasons.map((reason) => ({ reason })) } as Overview;
  return omitPassingStates(overview, {} as CoordinatorState, 0).map(({ reason }) => reason);
}

it('omits a deferral for the budget, but no other problem', () =>
  expect(listRemaining(['budget', 'tls_file_missing'])).toEqual(['tls_file_missing']));

it.each(['no_routers', 'fleet_forming'])('omits %s with its approvals, but no other problem', (reason) =>
  expect(listRemaining([reason, 'approval', 'tls_file_missing'], [{ atMs: 0 }])).toEqual(['tls_file_missing']),
);

describe('if a party waits for approval', () => {
  const invite = (change: object) => ({ ...router, invitation: { ...router.invitation, ...change } });

  it('omits a router that has arrived since the latest result', () =>
    expect(listRemaining(['approval'], [router])).toEqual([]));

  it.each([
    ['a router that arrived before the latest result', { ...router, atMs: RESULT_MS - 1 }],
    ['a renewal', { atMs: RESULT_MS }],
    ['another role', invite({ roles: ['operator'] })],
    ['a cluster without a schedule', invite({ cluster: 'manual' })],
    ['a cluster without a result', invite({ cluster: 'new' })],
  ])('retains the problem for %s', (_, party) =>
    expect(listRemaining(['approval'], [router, party])).toEqual(['approval']),
  );
});
