import { arrangeProblems, listAccountLines } from './layout';

const account = {
  current: { summary: '3 requests.' },
  periods: [{ summary: '2 requests.' }, { summary: '1 request.' }],
};
const requests = { summary: '2 will count.', not_counted: [{ detail: '1 will not count.' }] };
const problem = { reason: 'no_token', severity: 'due' } as const;
const [expired, encrypted, below] = ['requests_expired', 'requests_encrypted', 'below_fleet'].map((reason) => ({
  reason,
  severity: 'note' as const,
}));

it('leads with problems and below_fleet', () => {
  expect(arrangeProblems([problem, expired, below])).toEqual({ leading: [problem, below], notes: [expired] });
});

it('leads with a rejected token', () => {
  const rejected = { reason: 'token_rejected', severity: 'note' } as const;
  expect(arrangeProblems([expired, rejected]).leading).toEqual([rejected]);
});

it.each([[{ account }], [{ requests }], [{}]])(
  'explains skipped reports, with the most frequent first: %#',
  (status) => {
    const reports = { rejected: {}, skipped: { cache_hit: 1, never_sent: 1250, constructor: 2 } };
    expect(listAccountLines({ ...status, reports }).at(-1)).toBe(
      'Skipped reports since the node started: 1,250 (failed before reaching a model), 2 (constructor), 1 (answered from a cache).',
    );
  },
);

it('shows the forecast of a node without an account', () => {
  expect(listAccountLines({ requests })).toEqual(['2 will count.', '1 will not count.']);
});

describe('with an account', () => {
  it('shows two periods instead of the forecast', () => {
    expect(listAccountLines({ account, requests })).toEqual(['Last period: 2 requests.', 'This period: 3 requests.']);
  });

  it('omits the note about expired requests', () => {
    expect(arrangeProblems([expired, encrypted], { account }).notes).toEqual([encrypted]);
  });

  it('still counts rejected reports', () => {
    expect(
      listAccountLines({ account: { ...account, periods: [] }, reports: { rejected: { malformed: 1200 } } }),
    ).toEqual(['This period: 3 requests.', 'Invalid reports since the node started: 1,200 (malformed).']);
  });
});
