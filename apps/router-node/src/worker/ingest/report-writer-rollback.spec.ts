import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { Jobs } from '@secagg/host/threads/jobs';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { useTestFolder } from '../../../test/support/test-directory';
import { openObservationTables } from '../../store/observations/observation-tables';
import { ReportWriter } from './report-writer';

const NOW_MS = 1_800_000_000_000;
const LIMITS = { maxObservations: 10 };
const directory = useTestFolder();

const createRow = (model: string, change: Partial<ReportedRow> = {}): ReportedRow => ({
  kind: 'observation',
  observation: { model, task: 'general', success: true, latency_s: 1 },
  ...change,
});

it('counts nothing for a transaction that is rolled back', async () => {
  const tables = openObservationTables({ dataDir: directory(), hash: (name) => name, ...LIMITS });
  const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 5 } });
  tables.periods.setTerms({ minMs: 60_000, layout });
  tables.sample.setSignedPairs(layout.pairs);
  const writer = new ReportWriter(tables, new Jobs(), () => NOW_MS);
  const rows = [
    createRow('m', { endedAtMs: 0 }),
    createRow('m', { unknownReasons: ['odd'], unknownErrorType: 'OddError' }),
    createRow('m:latest'),
    ...Array.from({ length: 50 }, () => createRow('unlisted')),
  ];
  const listCounts = (): unknown[] => [
    { ...writer.rows.counts },
    writer.rows.diagnostics.unknownNames.counts,
    writer.rows.diagnostics.misnamed.check(NOW_MS),
    tables.discards.unlistedSinceStart,
    tables.periods.expiredSinceStart,
    tables.account.sumCounts(0),
    tables.account.state,
  ];
  try {
    const before = listCounts();
    jest.spyOn(tables, 'durably').mockImplementationOnce((_, work) =>
      tables.transaction(() => {
        work();
        throw new Error('disk I/O error');
      }),
    );
    await expect(writer.acceptRows(rows)).rejects.toThrow('disk I/O error');
    expect(listCounts()).toEqual(before);
    // The same rows change every count if the commit succeeds.
    await writer.acceptRows(rows);
    listCounts().forEach((count, index) => expect(count).not.toEqual(before[index]));
  } finally {
    tables.close();
  }
});
