import { Reports } from '@secagg/gateway-formats/report-counts';
import { createMetrics } from '@secagg/metrics';
import { recordOutcome } from './record-outcome';
import { RejectedBatches } from './rejected-batches';
import { ValueLog } from './values';

it('counts the rows of a replayed batch as duplicates', () => {
  const metrics = createMetrics({ app: 'router-node', processMetrics: false });
  const reports = new Reports(metrics, () => 0);
  const values = new ValueLog(metrics, { warn: jest.fn(), info: jest.fn() });
  const recorders = { reports, values, rejectedBatches: new RejectedBatches(() => 0), onIngested: jest.fn() };
  const state = { stale: 0 };
  const answer = { accepted: 10, skipped: { unlisted: 2 }, rejected: [] };
  recordOutcome(recorders, { source: 'observations', state, notes: [], answer });
  recordOutcome(recorders, { source: 'observations', state, notes: [], answer, isReplay: true });
  expect(reports.status([])).toMatchObject({ accepted: 10, skipped: { unlisted: 2, duplicate: 12 } });
});
