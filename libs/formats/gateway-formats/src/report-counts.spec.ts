import { type IngestAnswer } from '@secagg/schema/internal/ingest-answer';
import { Reports, TaskCounts } from './report-counts';

const answer = (change: Partial<IngestAnswer>): IngestAnswer => ({ accepted: 0, skipped: {}, rejected: [], ...change });
const invalid = { code: 'invalid', message: 'no', path: 'latency_s' };

it('lists notes for the operator, most frequent first', () => {
  const rowsTaken = jest.fn();
  const reports = new Reports({ rowsTaken, tasksKnown: jest.fn() }, () => 0);
  reports.add('litellm', answer({ accepted: 10, tasks: { given: 0, found: {}, default: 10 } }));
  expect(reports.status().notes).toEqual([]);
  reports.add(
    'litellm',
    answer({
      accepted: 60,
      skipped: { never_sent: 18, duplicate: 500, client_gone: 1 },
      rejected: Array.from({ length: 11 }, (_, index) => ({ ...invalid, index })),
      tasks: { given: 30, found: { writing: 12 }, default: 18 },
    }),
  );
  expect(reports.status()).toEqual({
    accepted: 70,
    skipped: { never_sent: 18, duplicate: 500, client_gone: 1 },
    rejected: { 'invalid: latency_s': 11 },
    notes: [
      '40% of your requests have no task',
      '18% of your reports failed before reaching a model (invalid key, unknown model or exhausted budget)',
      '11% of your reports were rejected for invalid: latency_s',
    ],
  });
  expect(rowsTaken.mock.calls).toContainEqual(['litellm', 'rejected', 'invalid', 11]);
});

it('limits the number of distinct rejection reasons', () => {
  const reports = new Reports({ rowsTaken: jest.fn(), tasksKnown: jest.fn() }, () => 0);
  const rejected = Array.from({ length: 300 }, (_, index) => ({ ...invalid, index, path: `p${index}` }));
  reports.add('observations', answer({ rejected, rejected_not_listed: 5 }));
  expect(reports.status().rejected).toMatchObject({ 'invalid: p99': 1, other: 205 });
});

it('counts requests by the origin of their task', () => {
  const counts = new TaskCounts();
  counts.add('found', 'writing');
  counts.add('given', 'own');
  counts.addAll({ given: 2, default: 3, found: { writing: 1, chat: 4 } });
  expect(counts.report).toEqual({ given: 3, default: 3, found: { writing: 2, chat: 4 } });
});
