/** Checks the weights and the advice that the node reports for rounded rates and means. */
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { openRoutingTables } from '../../../test/support/routing-tables';
import { useTestFolder } from '../../../test/support/test-directory';
import { acceptSignal } from './accept-signal';
import { describeSignals } from './describe-signals';

const CLUSTER = 'ab'.repeat(16);
const NOW_MS = Date.UTC(2026, 0, 1);
const RULES = { aliases: createAliases(NO_ALIASES) };
const MINIMUM = { routers: 3, requests: 400 };
const directory = useTestFolder();

/** Sends a plain GAP-371 signal with this many requests to a new node, and returns the node's report. */
function report(requests: number, terms: Parameters<typeof createSignedLayout>[0], declarations = {}) {
  const signal = {
    schema_version: 1,
    aggregation_round: 1,
    cluster_hash: CLUSTER,
    participant_count: 1,
    timestamp: new Date(NOW_MS).toISOString(),
    reward_signals: { 'm:t': { success_rate: 0.95, avg_latency: 1, total_samples: requests } },
  };
  const fields = buildSignedFields(createSignedLayout({ input: 'signals', ...terms }));
  const store = openRoutingTables({ dataDir: directory(), cluster: CLUSTER, hash: (text) => text });
  try {
    acceptSignal(store, { body: Buffer.from(JSON.stringify(signal)) }, { ...RULES, ...declarations }, NOW_MS);
    return describeSignals(store, { keys: ['m:t'], fields, max_requests_per_router: 100_000 }, NOW_MS);
  } finally {
    store.close();
  }
}

it('requires unrounded means when it advises a declaration', () => {
  const warning = report(900, {})?.warnings.find(({ reason }) => reason === 'signal_fields_withheld');
  expect(JSON.stringify(warning)).toContain('unrounded');
});

// These are the values of "Rounded rates" in docs/reference/connect-your-router.md.
describe.each([
  ['several', { minimum: MINIMUM, quotas: true }, [472, 3669, 8911]],
  ['several without quotas', { minimum: MINIMUM }, [423, 0.47 * 7000, 8000]],
  ['one', { quotas: true }, [472, 3669, 8911]],
  ['one without quotas', {}, [359, 0.4 * 7000, 6800]],
])('with --owners %s, --measures success and four decimal places', (_, pairs, documented) => {
  const terms = { measures: ['success'], pairs: { models: ['m'], maxRequests: 100_000, ...pairs } };
  const cases = [900, 7000, 1e9].map((sent, i) => [sent, documented[i]]);

  it.each(cases)('counts %i requests as about %i', (sent, counted) => {
    expect(Number(report(sent, terms, { signalRateDecimals: 4 })?.counted) / counted).toBeCloseTo(1, 2);
  });
});
