import { listContributionRows } from './contribution-rows';

const createPeriod = (round: number | null, requests: number) => ({
  round,
  requests,
  since: '',
  until: '',
  outcomes: {},
  lost: 0,
  summary: String(requests),
});

it('lists joined rounds, and the other periods that had requests', () => {
  const participations = [
    { round: 5, state: 'aborted', observations: 0 },
    { round: 4, state: 'included', observations: 0 },
    { round: 1, state: 'included', observations: 0 },
  ] as const;
  const periods = [createPeriod(4, 0), createPeriod(null, 7), createPeriod(3, 30), createPeriod(2, 0)];
  const account = { current: createPeriod(null, 1), periods, is_approximate: false };
  const rows = listContributionRows({ participations: [...participations], account });
  expect(rows.map(({ round, state, period }) => [round, state, period?.summary])).toEqual([
    [5, 'aborted', undefined],
    [4, 'included', '0'],
    [null, undefined, '7'],
    [3, undefined, '30'],
    [1, 'included', undefined],
  ]);
});
