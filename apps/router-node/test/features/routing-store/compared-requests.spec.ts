import { idsOfLitellm, idsOfPlain, idsOfSpan, type IncomingRow, scoredRequest } from '@secagg/gateway-formats/rows';
import { ID_LIFETIME_MS } from '@secagg/node-feature/core-types';
import { Jobs } from '@secagg/host/threads/jobs';
import { type RewardObservation } from '@secagg/schema';
import { ReportWriter } from '../../../src/worker/ingest/report-writer';
import { RowAdder } from '../../../src/worker/ingest/row-adder';
import { RankingIds } from '../../../src/store/observations/sample/ranking-ids';
import { openRoutingTables, type RoutingTables } from '../../support/routing-tables';
import { useTestFolder } from '../../support/test-directory';

const NOW_MS = 1_800_000_000_000;
const directory = useTestFolder();
const rankingIds = new RankingIds(new Uint8Array(32).fill(1));
const comparison = { hour: 500_000, belief: 0.75, servedWeight: -2.5, routedWeight: 40, levelWeight: 1 };
let tables: RoutingTables;

const open = () => (tables = openRoutingTables({ dataDir: directory(), hash: (text) => `# ${text}`, rankingIds }));
beforeEach(() => void open());
afterEach(() => tables.close());

/** Returns the scores that the rows add to the savings report. */
function add(...rows: IncomingRow[]) {
  const adder = new RowAdder(tables, () => NOW_MS);
  tables.transaction(() => adder.add(rows));
  return tables.compared.drain();
}
const score = (quality: number): IncomingRow => ({ kind: 'score', request: scoredRequest({ response: 'r' }), quality });

describe.each([
  ['a trial request', 0.01],
  ["the node's own exploration", undefined],
])('the score of %s', (_, coin) => {
  const id = rankingIds.create('a', coin, NOW_MS, comparison);
  const report = (values: Partial<RewardObservation> = {}, ids = idsOfPlain('r')): IncomingRow => ({
    kind: 'observation',
    observation: { model: 'a', task: 't', success: true, latency_s: 1, ranking_id: id, ...values },
    ids,
  });

  it('counts if it arrives with the report', () => {
    expect(add(report({ quality: 1 }))).toEqual([{ comparison, quality: 1 }]);
  });

  it('counts if it arrives before the report', () => {
    expect([add(score(0)), add(report())]).toEqual([[], [{ comparison, quality: 0 }]]);
  });

  it('counts after a restart, even if a round has taken the request', () => {
    add(report());
    tables.observations.clear();
    tables.close();
    open();
    expect(add(score(1))).toEqual([{ comparison, quality: 1 }]);
  });

  it('replaces an earlier score', () => {
    add(report({ quality: 1 }));
    expect(add(score(0))).toEqual([{ comparison, quality: 0, before: 1 }]);
  });

  it('survives the rollback of a later commit', async () => {
    const writer = new ReportWriter(tables, new Jobs(), () => NOW_MS);
    const commit = (row: IncomingRow) => writer.acceptRows([row]);
    await commit(report({ quality: 1 }));
    jest.spyOn(tables.trial, 'save').mockImplementationOnce(() => {
      throw new Error('disk full');
    });
    await expect(commit(score(0))).rejects.toThrow('disk full');
    expect(tables.compared.drain()).toEqual([{ comparison, quality: 1 }]);
  });

  it('counts once if the ranking id is repeated', () => {
    const rows = [report({ quality: 1 }), report({ quality: 1 }), report({ quality: 0 }, idsOfPlain('other'))];
    expect(add(...rows)).toHaveLength(1);
  });

  it('counts if a span without the ranking id arrived first', () => {
    const times = { start: 1, end: 2 };
    add(report({ ranking_id: undefined }, idsOfSpan({ trace: 't', span: 's', response: 'r' }, times)));
    add(report({}, idsOfLitellm('r', times)));
    expect(add(score(1))).toEqual([{ comparison, quality: 1 }]);
  });

  it("counts if it arrives between LiteLLM's log and the hook's report", () => {
    const ids = idsOfLitellm('r', { start: 1, end: 2 });
    add(report({ ranking_id: 'reported-by-hook' }, ids), score(1));
    expect(add(report({}, ids))).toEqual([{ comparison, quality: 1 }]);
  });

  it.each<[string, Partial<RewardObservation>]>([
    ['the call failed', { success: false }],
    ['a fallback answered', { model: 'b' }],
    ['the id has expired', { ranking_id: rankingIds.create('a', coin, NOW_MS - ID_LIFETIME_MS, comparison) }],
  ])('does not count if %s', (_, values) => {
    expect(add(report(values), score(1))).toEqual([]);
  });

  it('is forgotten with its request', () => {
    add(report());
    tables.compared.deleteExpiredChunk(NOW_MS + ID_LIFETIME_MS + 1);
    expect(add(score(1))).toEqual([]);
  });

  it('enters a round only through the trial', () => {
    add(report({ quality: 1 }));
    expect(tables.observations.counts().waiting).toBe(coin === undefined ? 0 : 1);
  });
});
