import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { type IncomingRow } from '@secagg/gateway-formats/rows';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { readCallDetails } from '@secagg/node-routing/reports/call-details';
import { collectFeedback, type RoutingFeedback } from '@secagg/node-routing/reports/feedback';
import { removeOutageFailures } from '@secagg/node-routing/store/outage-removal';
import { addStatistics, noOwnStatistics, statisticsOf } from '@secagg/priors';
import { OpenBatches } from '../../../src/worker/ingest/open-batch';
import { WorkerFeatures } from '../../../src/store/observations/worker-features';
import { openRoutingTables } from '../../support/routing-tables';
import { useTestFolder } from '../../support/test-directory';

const HOUR_MS = 1_800_000_000_000;
const directory = useTestFolder();

async function ingest(source: 'litellm' | 'traces', body: unknown, stored: IncomingRow[] = []) {
  const config = { taskAttribute: 'secagg.task', requesterAttribute: 'tenant', defaultTask: 'general', foundTasks: [] };
  const names = createNames(createAliases(NO_ALIASES), config, () => false);
  const features = new WorkerFeatures();
  features.add({ routing: { readReport: readCallDetails, summarise: collectFeedback } });
  const acceptRows = (rows: readonly IncomingRow[]) => {
    stored.push(...rows);
    return Promise.resolve(rows.map(() => 'accepted' as const));
  };
  const batches = new OpenBatches({ ...config, countRateLimits: false }, names, { acceptRows }, features);
  const start = { source, format: 'json' as const, bounds: DEFAULT_BOUNDS };
  const pieces = [new TextEncoder().encode(JSON.stringify(body))];
  const { summaries } = await batches.step({ id: 1, start, pieces, end: 'whole' });
  return summaries?.routing as RoutingFeedback | undefined;
}

/** Returns the callers of the outcomes that reach the circuit breaker. */
const readCallers = async (source: 'litellm' | 'traces', body: unknown) =>
  (await ingest(source, body))?.outcomes.map(({ caller }) => caller);

describe('the calls that count as spending', () => {
  const call = { model_group: 'm', status: 'success', startTime: HOUR_MS, endTime: HOUR_MS, response_cost: 2 };
  const secagg = { ranking_id: 'id-1' };

  it.each([
    ['a routed call', { secagg }, { kind: 'answer', costUsd: 2 }],
    ['a fallback', { secagg: { ranking_id: 'private', fallback_of: 'id-1' } }, { kind: 'answer', costUsd: 2 }],
    ['the judge', { secagg, call_type: 'secagg_judge' }, { kind: 'judge', costUsd: 2 }],
    ['a cached answer', { secagg, cache_hit: true }, { isFree: true }],
    ['a failed call', { secagg, status: 'failure' }, { isFree: true }],
    ['a rate limit', { secagg, status: 'failure', error_information: { error_code: '429' } }, { isFree: true }],
  ])('include %s', async (_, fields, billed) => {
    expect((await ingest('litellm', [{ ...call, ...fields }]))?.calls).toMatchObject([
      { rankingId: 'id-1', ...billed },
    ]);
  });

  it('exclude a call that named its model', async () => {
    expect((await ingest('litellm', [call]))?.calls).toEqual([]);
  });
});

describe('a payload with fallback_of', () => {
  it.each([
    ['no ranking id', { fallback_of: 'id-1' }],
    ['the id of the first attempt', { ranking_id: 'id-1', fallback_of: 'id-1' }],
  ])('stays out of rounds if it has %s', async (_, secagg) => {
    const stored: IncomingRow[] = [];
    await ingest(
      'litellm',
      [{ model_group: 'm', status: 'success', startTime: HOUR_MS, endTime: HOUR_MS, secagg }],
      stored,
    );
    expect(stored).toMatchObject([{ observation: { ranking_id: 'private', fallback_of: 'id-1' } }]);
  });
});

describe.each(['400', '404', '429', '500'])('when a call fails with status %s', (status) => {
  const createPayloads = (fields: object) => [
    {
      model_group: 'm',
      status: 'failure',
      startTime: HOUR_MS,
      endTime: HOUR_MS + 1000,
      error_information: { error_code: status },
      ...fields,
    },
  ];

  it('attributes a payload to its key rather than its end user', async () => {
    const payloads = createPayloads({ end_user: 'alice', metadata: { user_api_key_hash: 'key' } });
    expect(await readCallers('litellm', payloads)).toEqual(['key']);
  });

  it('attributes a payload without a key to its end user', async () => {
    expect(await readCallers('litellm', createPayloads({ end_user: 'alice' }))).toEqual(['alice']);
  });

  it('attributes a span without a key to its requester', async () => {
    const values = { 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'm', 'error.type': status, tenant: 'a' };
    const span = {
      startTimeUnixNano: `${HOUR_MS}000000`,
      endTimeUnixNano: `${HOUR_MS + 1000}000000`,
      status: { code: 2 },
      attributes: Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } })),
    };
    expect(await readCallers('traces', { resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] })).toEqual(['a']);
  });
});

describe('when a failure is removed with its outage and then withdrawn as a duplicate', () => {
  it.each([0, 2])('leaves the statistics of %d successes valid', (successes) => {
    const tables = openRoutingTables({ dataDir: directory(), hash: (text) => text });
    try {
      const failure = statisticsOf({ success: false, latency_s: 30 });
      const stored = addStatistics(failure, statisticsOf({ success: true, latency_s: 0 }), successes);
      tables.own.addByCaller('m:t', new Map([['', stored]]), HOUR_MS);
      removeOutageFailures(tables.own, [{ model: 'm', task: 't', hourMs: HOUR_MS, ...failure.latency }]);
      tables.own.amend('m:t', addStatistics(noOwnStatistics, failure, -1), HOUR_MS);
      expect(tables.own.statisticsAt('m:t', HOUR_MS)).toEqual({
        ...noOwnStatistics,
        count: successes,
        successes,
        latency: { count: successes, sum: 0, squares: 0 },
        success_latency: successes > 0 ? { count: successes, sum: 0, squares: 0 } : undefined,
      });
    } finally {
      tables.close();
    }
  });
});

describe('when an outage with untimed failures is removed', () => {
  it('retains the mean latency of the other calls', () => {
    const tables = openRoutingTables({ dataDir: directory(), hash: (text) => text });
    try {
      const success = statisticsOf({ success: true, latency_s: 2 });
      const stored = addStatistics(success, statisticsOf({ success: false }), 3);
      tables.own.addByCaller('m:t', new Map([['', stored]]), HOUR_MS);
      const failures = { count: 3, untimed: 3, sum: 0, squares: 0 };
      removeOutageFailures(tables.own, [{ model: 'm', task: 't', hourMs: HOUR_MS, ...failures }]);
      expect(tables.own.statisticsAt('m:t', HOUR_MS)).toEqual(success);
    } finally {
      tables.close();
    }
  });
});
