import { type ProblemCode } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { createMetrics } from './create-metrics';
import { roundWaits } from './rounds';

/** Returns the value of a series in the exposition, or `undefined` if the series is absent. */
const sample = (text: string, series: string): number | undefined => {
  const line = text.split('\n').find((each) => each.startsWith(`${series} `));
  return line === undefined ? undefined : Number(line.slice(series.length + 1));
};
const typeOf = (text: string, name: string): string | undefined =>
  new RegExp(`^# TYPE ${name} (\\w+)$`, 'm').exec(text)?.[1];
const codes = Object.keys(problems) as ProblemCode[];
const coordinator = () => createMetrics({ app: 'coordinator', processMetrics: false });
const router = () => createMetrics({ app: 'router-node', processMetrics: false });

const COMMON = {
  secure_agg_build_info: 'gauge',
  secure_agg_failures_total: 'counter',
  federated_rounds_completed_total: 'counter',
  federated_reward_batches_total: 'counter',
  federation_round_duration_seconds: 'histogram',
  secure_agg_contribution_validation_seconds: 'histogram',
  secure_agg_participants: 'gauge',
  secure_agg_privacy_budget_spent_epsilon: 'gauge',
  secure_agg_privacy_budget_remaining_epsilon: 'gauge',
  secure_agg_privacy_request_epsilon: 'gauge',
  secure_agg_privacy_budget_used_ratio: 'gauge',
  secure_agg_privacy_budget_ends_in_seconds: 'gauge',
  secure_agg_privacy_protects: 'gauge',
  federation_failed_authentications_total: 'counter',
  federation_malformed_messages_total: 'counter',
  secure_agg_misbehaviour_proven_total: 'counter',
  secure_agg_rounds_implausible_total: 'counter',
  secure_agg_expires_in_seconds: 'gauge',
  secure_agg_tls_expires_in_seconds: 'gauge',
  secure_agg_tls_lifetime_seconds: 'gauge',
  secure_agg_lifetime_seconds: 'gauge',
  secure_agg_freshness_age_seconds: 'gauge',
  secure_agg_signal_timestamp_seconds: 'gauge',
  secure_agg_model_regressions: 'gauge',
  secure_agg_signal_keys: 'gauge',
  http_request_duration_seconds: 'histogram',
  secure_agg_not_ready: 'gauge',
};
const ROUTER_ONLY = {
  secure_agg_receipts_not_honoured_total: 'counter',
  router_ingest_rows_total: 'counter',
  router_observations_waiting: 'gauge',
  router_observations_taken: 'gauge',
  router_signals_total: 'counter',
  router_signal_warnings: 'gauge',
  router_rounds_excluded: 'gauge',
  router_result_overdue: 'gauge',
  router_result_max_age_seconds: 'gauge',
  router_names_mismatched: 'gauge',
  router_node_well: 'gauge',
  router_below_fleet: 'gauge',
  router_slower_than_fleet: 'gauge',
  router_observations_dropped_total: 'counter',
  secure_agg_coordinator_reachable: 'gauge',
  secure_agg_clock_offset_seconds: 'gauge',
  router_tasks_total: 'counter',
  router_values_clipped_total: 'counter',
  router_values_dropped_total: 'counter',
  router_models_unhealthy: 'gauge',
  router_model_affected_callers: 'gauge',
  router_routing_decisions_total: 'counter',
  router_conversation_switches_total: 'counter',
  router_late_reports_total: 'counter',
  router_routed_requests_total: 'counter',
  router_scores_total: 'counter',
  router_routing_cost_usd: 'gauge',
  router_routing_quality: 'gauge',
  router_model_quality: 'gauge',
  router_model_success_ratio: 'gauge',
  router_model_latency_seconds: 'gauge',
  router_model_cost_usd_per_token: 'gauge',
  router_model_own_estimate: 'gauge',
  router_routing_quality_difference: 'gauge',
  router_fleet_requests: 'gauge',
  router_fleet_success_ratio: 'gauge',
  router_fleet_quality: 'gauge',
  router_fleet_latency_median_seconds: 'gauge',
  router_fleet_latency_p95_seconds: 'gauge',
  router_fleet_speed_median_tokens_per_second: 'gauge',
  router_fleet_latency_mean_seconds: 'gauge',
  router_fleet_cost_usd_per_token: 'gauge',
  router_fleet_span_seconds: 'gauge',
  router_fleet_pairs_omitted: 'gauge',
  router_fleet_result_age_seconds: 'gauge',
  router_recommendation: 'gauge',
  router_comparison_lead: 'gauge',
  router_comparison_cost_ratio: 'gauge',
  router_comparison_budget_usd: 'gauge',
  router_comparison_requests_total: 'counter',
  router_comparisons_total: 'counter',
};
const COORDINATOR_ONLY = {
  secure_agg_rounds_put_off: 'gauge',
  secure_agg_round_waits_for: 'gauge',
  federation_last_round_timestamp_seconds: 'gauge',
  federation_committee_seats: 'gauge',
  federation_committee_answering: 'gauge',
  federation_committee_quorum: 'gauge',
  federation_participation_rate: 'gauge',
  federation_enrolments_waiting: 'gauge',
  federation_nodes_active: 'gauge',
  federation_nodes_missing: 'gauge',
  federation_certificates_due: 'gauge',
  federation_backup_problem: 'gauge',
  federation_backup_age_seconds: 'gauge',
  federation_routers_quarantined: 'gauge',
  federation_routers_invalid_input: 'gauge',
  federation_results_blocked: 'gauge',
  federation_coordinator_well: 'gauge',
  federation_rounds_failed_total: 'counter',
};

describe('exposition', () => {
  it('has exactly the expected names and types', async () => {
    const names = (text: string) =>
      Object.fromEntries([...text.matchAll(/^# TYPE (\S+) (\w+)$/gm)].map(([, name, type]) => [name, type]));
    expect(names(await coordinator().exposition())).toEqual({ ...COMMON, ...COORDINATOR_ONLY });
    expect(names(await router().exposition())).toEqual({ ...COMMON, ...ROUTER_ONLY });
  });

  it('includes process metrics by default, in separate registries', async () => {
    const first = createMetrics({ app: 'coordinator' });
    const second = createMetrics({ app: 'coordinator' });
    first.nodesActive(3);
    expect(typeOf(await first.exposition(), 'process_cpu_seconds_total')).toBe('counter');
    expect(sample(await second.exposition(), 'federation_nodes_active')).toBe(0);
    expect(first.contentType).toContain('text/plain');
  });

  it('starts every reason at zero', async () => {
    const text = await coordinator().exposition();
    const reasons = [
      'unauthorized',
      'insufficient_participants',
      'validation_error',
      'duplicate',
      'stale_round',
      'expired',
      'revoked',
      'policy',
      'budget_exhausted',
      'committee_unavailable',
      'recovery_failed',
    ];
    for (const reason of reasons) expect(sample(text, `secure_agg_failures_total{reason="${reason}"}`)).toBe(0);
  });

  it('starts round durations at zero without erasing earlier rounds', async () => {
    const metrics = coordinator();
    metrics.roundCompleted('ab', 12, 5, 1);
    metrics.clustersKnown(['ab', 'cd']);
    const text = await metrics.exposition();
    expect(sample(text, 'federation_round_duration_seconds_count{cluster="ab"}')).toBe(1);
    expect(sample(text, 'federation_round_duration_seconds_count{cluster="cd"}')).toBe(0);
  });

  it('omits values that are not known yet', async () => {
    const metrics = coordinator();
    const before = await metrics.exposition();
    expect(before).not.toMatch(/^secure_agg_privacy_budget_remaining_epsilon/m);
    expect(before).not.toMatch(/^federation_participation_rate/m);
    const figures = { spent: 1.5, remaining: 6.5, request: 0.5, protects: 'window' } as const;
    metrics.privacyBudget(new Map([['ab', figures]]));
    const after = await metrics.exposition();
    const privacy = (name: string, cluster = 'ab') => `secure_agg_privacy_${name}_epsilon{cluster="${cluster}"}`;
    expect(sample(after, privacy('budget_spent'))).toBe(1.5);
    expect(sample(after, privacy('budget_remaining'))).toBe(6.5);
    expect(sample(after, privacy('request'))).toBe(0.5);
    const protects = (what: string) => `secure_agg_privacy_protects{cluster="ab",protection="${what}"}`;
    expect([sample(after, protects('window')), sample(after, protects('event'))]).toEqual([1, 0]);
    metrics.privacyBudget(
      new Map([
        ['ab', { ...figures, protects: 'event' }],
        ['cd', { ...figures, spent: 3 }],
      ]),
    );
    const changed = await metrics.exposition();
    expect(sample(changed, privacy('budget_spent', 'cd'))).toBe(3);
    metrics.privacyBudget(new Map([['cd', figures]]));
    const without = await metrics.exposition();
    expect(sample(without, privacy('budget_spent', 'cd'))).toBe(1.5);
    expect(without).not.toContain('"ab"');
    expect([sample(changed, protects('window')), sample(changed, protects('event'))]).toEqual([0, 1]);
  });
});

describe('failures', () => {
  it.each(codes)('counts %s once without creating a new series', async (code) => {
    const metrics = coordinator();
    const series = (text: string) => text.split('\n').filter((line) => line.startsWith('secure_agg_failures_total{'));
    const before = series(await metrics.exposition());
    metrics.messageRefused(code);
    const after = series(await metrics.exposition());
    const changed = after.filter((line) => !before.includes(line));
    expect(changed).toEqual([`secure_agg_failures_total{reason="${problems[code].metric}"} 1`]);
    expect(after.length).toBe(before.length);
  });

  it.each(['unauthorized', 'insufficient_participants', 'validation_error'] as const)(
    'accepts the reason %s of GAP-372',
    async (reason) => {
      const metrics = coordinator();
      metrics.messageRefused(reason);
      expect(sample(await metrics.exposition(), `secure_agg_failures_total{reason="${reason}"}`)).toBe(1);
    },
  );

  it.each(['timeout', 'constructor', undefined])('rejects the code %p', (code) => {
    expect(() => coordinator().messageRefused(code as never)).toThrow('invalid code: expected');
  });

  it('also counts failed authentications and malformed messages', async () => {
    const metrics = router();
    for (const code of ['bad_signature', 'expired', 'revoked', 'unknown_party'] as const) metrics.messageRefused(code);
    for (const code of ['malformed', 'not_canonical', 'too_large'] as const) metrics.messageRefused(code);
    for (const code of ['duplicate', 'stale_round', 'budget_exhausted'] as const) metrics.contributionRefused(code);
    metrics.roundFailed('insufficient_participants');
    const text = await metrics.exposition();
    expect(sample(text, 'federation_failed_authentications_total')).toBe(4);
    expect(sample(text, 'federation_malformed_messages_total')).toBe(3);
    expect(sample(text, 'secure_agg_failures_total{reason="insufficient_participants"}')).toBe(1);
  });
});

describe('events', () => {
  it('records the events of a coordinator', async () => {
    const metrics = coordinator();
    metrics.contributionAccepted('ab', 0.0003);
    metrics.contributionAccepted('ab', 0.0003);
    metrics.messageRefused('bad_signature');
    metrics.contributionChecked(0.003);
    metrics.messageRefused('too_large');
    metrics.nodesActive(7);
    metrics.clustersKnown(['ab', 'cd']);
    metrics.roundCompleted('ab', 12, 5, 5 / 7);
    metrics.roundImplausible('ab');
    metrics.roundsWaitFor('ab', new Set(['budget']));
    metrics.routersQuarantined(
      new Map([
        ['ab', 2],
        ['ef', 0],
      ]),
    );
    metrics.routersQuarantined(
      new Map([
        ['ab', 1],
        ['cd', 0],
      ]),
    );
    const text = await metrics.exposition();
    expect(sample(text, 'federated_reward_batches_total{cluster="ab"}')).toBe(2);
    expect(sample(text, 'federated_reward_batches_total{cluster="cd"}')).toBe(0);
    expect(sample(text, 'secure_agg_contribution_validation_seconds_count')).toBe(3);
    expect(sample(text, 'secure_agg_contribution_validation_seconds_bucket{le="0.0004"}')).toBe(2);
    expect(sample(text, 'federation_nodes_active')).toBe(7);
    expect(sample(text, 'federation_routers_quarantined{cluster="ab"}')).toBe(1);
    expect(sample(text, 'federation_routers_quarantined{cluster="cd"}')).toBe(0);
    expect(sample(text, 'federation_routers_quarantined{cluster="ef"}')).toBeUndefined();
    expect(sample(text, 'federated_rounds_completed_total{cluster="ab"}')).toBe(1);
    expect(sample(text, 'federated_rounds_completed_total{cluster="cd"}')).toBe(0);
    expect(sample(text, 'secure_agg_participants{cluster="ab"}')).toBe(5);
    expect(sample(text, 'federation_participation_rate{cluster="ab"}')).toBeCloseTo(5 / 7, 12);
    expect(sample(text, 'federation_round_duration_seconds_sum{cluster="ab"}')).toBe(12);
    expect(sample(text, 'secure_agg_rounds_implausible_total{cluster="ab"}')).toBe(1);
    for (const reason of roundWaits)
      expect(sample(text, `secure_agg_round_waits_for{cluster="ab",reason="${reason}"}`)).toBe(
        Number(reason === 'budget'),
      );
  });

  it("records another replica's participants without counting its round", async () => {
    const metrics = coordinator();
    metrics.clustersKnown(['ab']);
    metrics.participants('ab', 6, 0.75);
    const text = await metrics.exposition();
    const names = ['secure_agg_participants', 'federation_participation_rate', 'federated_rounds_completed_total'];
    expect(names.map((name) => sample(text, `${name}{cluster="ab"}`))).toEqual([6, 0.75, 0]);
  });

  it("records no validation time if a node's own contribution is rejected", async () => {
    const metrics = router();
    metrics.contributionRefused('stale_round');
    expect(sample(await metrics.exposition(), 'secure_agg_contribution_validation_seconds_count')).toBe(0);
  });

  it.each([
    [{ protects: 'window' }, 0.25],
    [{ protects: 'event' }, undefined],
  ] as const)('derives the used ratio from %j', async (budget, ratio) => {
    const metrics = router();
    metrics.privacyBudget(new Map([['ab', { spent: 1.5, remaining: 6.5, request: 0.5, usedRatio: 0.25, ...budget }]]));
    const text = await metrics.exposition();
    expect(sample(text, 'secure_agg_privacy_budget_used_ratio{cluster="ab"}')).toBe(ratio);
  });

  it('records the events of a node', async () => {
    const metrics = router();
    metrics.clustersKnown(['ab']);
    metrics.contributionSent('ab');
    metrics.receiptNotHonoured('ab');
    metrics.contributionChecked(0.001);
    metrics.contributionRefused('bad_signature', 0.001);
    metrics.roundVerified('ab', 3, 4);
    metrics.roundVerified('ab', 3, 6);
    metrics.privacyBudget(new Map([['ab', { spent: 0, remaining: Infinity, request: 0, protects: 'event' }]]));
    metrics.rowsTaken('litellm', 'skipped', 'cache_hit', 3);
    metrics.tasksKnown({ given: 1, found: 2, default: 0 });
    metrics.observationsHeld({ waiting: { unknown: 4 }, taken: 0, dropped: { unlisted: 0, expired: 0 } });
    metrics.observationsHeld({ waiting: { listed: 3, unlisted: 1 }, taken: 7, dropped: { unlisted: 0, expired: 2 } });
    metrics.valuesClipped('latency_s', 'm:t', 2);
    metrics.valuesDropped('cost_usd', undefined, 1);
    const text = await metrics.exposition();
    expect(sample(text, 'federated_reward_batches_total{cluster="ab"}')).toBe(1);
    expect(sample(text, 'secure_agg_receipts_not_honoured_total{cluster="ab"}')).toBe(1);
    expect(sample(text, 'secure_agg_rounds_implausible_total{cluster="ab"}')).toBe(0);
    expect(sample(text, 'secure_agg_contribution_validation_seconds_count')).toBe(2);
    expect(sample(text, 'federated_rounds_completed_total{cluster="ab"}')).toBe(2);
    expect(sample(text, 'secure_agg_participants{cluster="ab"}')).toBe(6);
    expect(text).toContain('secure_agg_privacy_budget_remaining_epsilon{cluster="ab"} +Inf');
    expect(sample(text, 'router_ingest_rows_total{source="litellm",outcome="skipped",reason="cache_hit"}')).toBe(3);
    expect(sample(text, 'router_observations_waiting{catalogue="unlisted"}')).toBe(1);
    expect(sample(text, 'router_observations_waiting{catalogue="unknown"}')).toBeUndefined();
    expect(sample(text, 'router_observations_taken')).toBe(7);
    expect(sample(text, 'router_observations_dropped_total{reason="expired"}')).toBe(2);
    expect(sample(text, 'router_values_clipped_total{field="latency_s",key="m:t"}')).toBe(2);
    expect(sample(text, 'router_tasks_total{origin="found"}')).toBe(2);
    expect(sample(text, 'router_values_dropped_total{field="cost_usd",key="unlisted"}')).toBe(1);
  });
});

it.each([coordinator(), createMetrics({ app: 'coordinator' }), router()])(
  'describes every metric that it exposes',
  async (metrics) => {
    const shown = [...(await metrics.exposition()).matchAll(/^# HELP (\S+) (.*)$/gm)].map(([, name, help]) => [
      name,
      help,
    ]);
    expect(metrics.describe().map(({ name, help }) => [name, help])).toEqual(shown);
  },
);

it('rejects an unknown app', () => {
  expect(() => createMetrics({ app: 'node' as 'router-node' })).toThrow("or 'router-node', got node");
});
