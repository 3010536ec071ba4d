/**
 * Evaluates every query of the Grafana dashboard against series with known expected results. The series describe two
 * coordinators that share a database, two clusters and two nodes.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findExecutable, run, readDeployText } from './files';

interface Panel {
  readonly type: string;
  readonly title: string;
  readonly targets?: readonly { readonly expr: string; readonly instant?: boolean }[];
  readonly options?: { readonly textMode?: string };
}
type Sample = readonly [labels: string, value: number];

const MINUTES = 480;
const always = (value: number) => `${value}x${MINUTES}`;
const perMinute = (count: number) => `0+${count}x${MINUTES}`;
const coordinator = (instance: string, cluster = 'x') =>
  `job="secagg-coordinator", instance="${instance}", cluster="${cluster}"`;
const router = (instance: string) => `job="secagg-router-node", instance="${instance}"`;
const result = (name: string, task: string, estimate = 'value', instance = 'r'): string =>
  `router_fleet_${name}{${router(instance)}, cluster="x", model="small", task="${task}", estimate="${estimate}"}`;

/** Eight hours of input series. Both coordinators report the same cluster gauges, but each has its own counters. */
const series: Readonly<Record<string, string>> = {
  [`federated_rounds_completed_total{${coordinator('a')}}`]: perMinute(1),
  [`federated_rounds_completed_total{${coordinator('b')}}`]: perMinute(2),
  [`federated_rounds_completed_total{${coordinator('a', 'y')}}`]: perMinute(1),
  // A node counts the same rounds, which must not be added to the total.
  [`federated_rounds_completed_total{${router('r')}, cluster="x"}`]: perMinute(3),
  [`federation_rounds_failed_total{${coordinator('a')}}`]: perMinute(1),
  [`secure_agg_failures_total{${coordinator('a')}, reason="expired"}`]: perMinute(1),
  ...histogram('secure_agg_contribution_validation_seconds', coordinator('a'), { 0.5: 60, 1: 120 }),
  [`router_node_well{${router('r')}}`]: always(0),
  'up{job="secagg-coordinator", instance="a"}': always(1),
  [`up{${router('dead')}}`]: always(0),
  'up{job="shop", instance="other"}': always(0),
  'federation_nodes_missing{job="secagg-coordinator", instance="a"}': always(2),
  'federation_backup_problem{job="secagg-coordinator", instance="a", reason="backup_failed"}': always(1),
  'federation_backup_age_seconds{job="secagg-coordinator", instance="a"}': always(90_000),
  'secure_agg_freshness_age_seconds{job="secagg-coordinator", instance="a"}': always(7200),
  [`secure_agg_tls_expires_in_seconds{${router('r')}, certificate="server"}`]: always(-5),
  [`router_below_fleet{${router('r')}, model="small", measure="quality"}`]: always(1),
  [`router_slower_than_fleet{${router('r')}, model="small", task="code"}`]: always(1),
  // The second coordinator has not refreshed this value since the previous round.
  [`federation_last_round_timestamp_seconds{${coordinator('a')}}`]: always(28_500),
  [`federation_last_round_timestamp_seconds{${coordinator('b')}}`]: always(24_900),
  [`secure_agg_round_waits_for{${coordinator('a')}, reason="interval"}`]: always(1),
  [`secure_agg_round_waits_for{${coordinator('b')}, reason="interval"}`]: always(1),
  [`secure_agg_round_waits_for{${coordinator('a')}, reason="budget"}`]: always(0),
  'federation_committee_seats{job="secagg-coordinator", instance="a"}': always(7),
  'federation_committee_answering{job="secagg-coordinator", instance="a"}': always(6),
  'federation_committee_answering{job="secagg-coordinator", instance="b"}': always(6),
  'federation_committee_quorum{job="secagg-coordinator", instance="a"}': always(5),
  'federation_nodes_active{job="secagg-coordinator", instance="a"}': always(9),
  'federation_nodes_active{job="secagg-coordinator", instance="b"}': always(9),
  'ALERTS{alertname="SecaggNotReady", alertstate="firing"}': always(1),
  'ALERTS{alertname="SecaggRoundsStopped", alertstate="pending"}': always(1),
  'ALERTS{alertname="Other", alertstate="firing"}': always(1),
  [`secure_agg_participants{${coordinator('a')}}`]: always(8),
  [`secure_agg_participants{${coordinator('b')}}`]: always(8),
  [`secure_agg_participants{${coordinator('a', 'y')}}`]: always(3),
  [`secure_agg_signal_keys{${coordinator('a')}, state="published"}`]: always(20),
  [`secure_agg_signal_keys{${coordinator('b')}, state="published"}`]: always(20),
  [`secure_agg_signal_keys{${coordinator('a')}, state="withheld"}`]: always(4),
  [`secure_agg_privacy_budget_used_ratio{${coordinator('a', '0123456789abcdef')}}`]: always(0.25),
  [`secure_agg_privacy_budget_used_ratio{${router('r')}, cluster="x"}`]: always(0.5),
  [`secure_agg_privacy_budget_used_ratio{${router('s')}, cluster="x"}`]: always(0.75),
  [`secure_agg_privacy_request_epsilon{${coordinator('a')}}`]: always(0.5),
  // One coordinator's rounds take 1 to 2 seconds, and an equal number at the other take 2 to 5 seconds.
  ...histogram('federation_round_duration_seconds', coordinator('a'), { 1: 0, 2: 2, 5: 2 }),
  ...histogram('federation_round_duration_seconds', coordinator('b'), { 1: 0, 2: 0, 5: 2 }),
  [`secure_agg_expires_in_seconds{${router('r')}, document="certificate"}`]: always(86_400),
  [`secure_agg_expires_in_seconds{${router('s')}, document="certificate"}`]: always(3600),
  [`secure_agg_not_ready{${router('r')}, reason="clock"}`]: always(1),
  [`secure_agg_not_ready{${router('s')}, reason="clock"}`]: always(1),
  [`secure_agg_not_ready{${router('s')}, reason="store_unwritable"}`]: always(0),
  [`secure_agg_failures_total{${router('r')}, reason="expired"}`]: perMinute(1),
  [`secure_agg_failures_total{${router('s')}, reason="expired"}`]: perMinute(2),
  [`secure_agg_failures_total{${router('s')}, reason="duplicate"}`]: always(7),
  ...histogram('http_request_duration_seconds', `${coordinator('a')}, operation="get-signal"`, { 0.5: 60, 1: 60 }),
  ...histogram('http_request_duration_seconds', `${router('r')}, operation="get-signal"`, { 0.5: 0, 1: 60 }),
  // Another application has a metric with the same name.
  ...histogram('http_request_duration_seconds', 'job="shop", operation="checkout"', { 0.5: 0, 1: 600 }),
  ...histogram('http_request_duration_seconds', `${router('r')}, operation="idle"`, { 0.5: 0, 1: 0 }),
  [`process_resident_memory_bytes{${router('r')}}`]: always(1e8),
  'process_resident_memory_bytes{job="node", instance="r"}': always(1e9),
  [`router_observations_waiting{${router('r')}, catalogue="1"}`]: always(10),
  [`router_observations_waiting{${router('s')}, catalogue="1"}`]: always(5),
  [`router_ingest_rows_total{${router('r')}, outcome="accepted", reason=""}`]: perMinute(3),
  [`router_ingest_rows_total{${router('r')}, outcome="skipped", reason="health_check"}`]: perMinute(1),
  [`router_ingest_rows_total{${router('r')}, outcome="skipped", reason="cache_hit"}`]: perMinute(1),
  [`secure_agg_clock_offset_seconds{${router('r')}}`]: always(-2),
  [`router_routing_cost_usd{${router('r')}, choice="chosen"}`]: always(3),
  [`router_routing_cost_usd{${router('s')}, choice="chosen"}`]: always(4),
  [`router_routing_quality_difference{${router('r')}, estimate="mean"}`]: always(0.25),
  [`router_model_quality{${router('r')}, model="small", task="code", estimate="mean"}`]: always(0.5),
  [`router_model_quality{${router('s')}, model="small", task="code", estimate="mean"}`]: always(1),
  [`router_model_quality{${router('s')}, model="small", task="code", estimate="sd"}`]: always(0.125),
  [`router_model_success_ratio{${router('r')}, model="small", task="code", estimate="mean"}`]: always(0.875),
  [`router_scores_total{${router('r')}, event="received"}`]: perMinute(1),
  [`router_routed_requests_total{${router('r')}, model="small"}`]: perMinute(1),
  [`router_routed_requests_total{${router('s')}, model="small"}`]: perMinute(2),
  [`router_routing_decisions_total{${router('r')}, reason="ranked"}`]: perMinute(3),
  [`router_models_unhealthy{${router('r')}, model="small", cause="error"}`]: always(1),
  [`router_models_unhealthy{${router('s')}, model="small", cause="error"}`]: always(1),
  [`router_fleet_pairs_omitted{${router('r')}, cluster="x"}`]: always(2),
  [`router_fleet_result_age_seconds{${router('r')}, cluster="x"}`]: always(300),
  [result('requests', 'code')]: always(300),
  [result('requests', 'chat')]: always(100),
  [result('success_ratio', 'code')]: always(1),
  [result('success_ratio', 'code', 'low')]: always(0.75),
  [result('success_ratio', 'chat')]: always(0.5),
  [result('latency_mean_seconds', 'code')]: always(2.5),
  [result('latency_mean_seconds', 'code', 'low')]: always(2),
  [result('latency_mean_seconds', 'code', 'high')]: always(3),
  [result('latency_mean_seconds', 'chat', 'low')]: always(6),
  // These values are withheld for the other task.
  [result('quality', 'code')]: always(0.75),
  [result('cost_usd_per_token', 'code')]: always(0.5),
  [result('cost_usd_per_token', 'code', 'low')]: always(0.25),
  [result('cost_usd_per_token', 'chat', 'low')]: always(0.125),
  [result('cost_usd_per_token', 'chat', 'high')]: always(2),
  [result('latency_median_seconds', 'code')]: always(1.5),
  [result('speed_median_tokens_per_second', 'code')]: always(50),
  [result('speed_median_tokens_per_second', 'code', 'low')]: always(44),
  [result('speed_median_tokens_per_second', 'code', 'high')]: always(56),
  // The second node still has an earlier result.
  [`router_fleet_result_age_seconds{${router('s')}, cluster="x"}`]: always(90_000),
  [result('requests', 'code', 'value', 's')]: always(900),
  [result('success_ratio', 'code', 'value', 's')]: always(0.25),
  [result('latency_median_seconds', 'code', 'value', 's')]: always(9),
  [result('latency_mean_seconds', 'code', 'low', 's')]: always(8),
  [result('latency_mean_seconds', 'chat', 'value', 's')]: always(9),
};

/** The expected results for each panel, in the order of its queries. */
const expected: Readonly<Record<string, readonly (readonly Sample[])[]>> = {
  'Services down': [
    [
      ['{instance="dead"}', 1],
      ['{instance="nodes not polling"}', 2],
    ],
  ],
  'Services with a problem': [['a', 'r', 's'].map((instance): Sample => [`{instance="${instance}"}`, 1])],
  'Age of latest backup': [[['{}', 90_000]]],
  'Age of freshness statement': [[['{}', 7200]]],
  'Success or quality below the fleet': [[['{model="small", measure="quality"}', 1]]],
  'Slower than the fleet': [[['{model="small", task="code"}', 1]]],
  'Age of latest result': [[['{cluster="x"}', 300]]],
  'Rounds waiting for': [[['{cluster="x", reason="interval"}', 1]]],
  'Committee members online': [[['{}', 6]]],
  Alerts: [[['{}', 1]]],
  'Rounds published and failed per hour': [
    [
      ['{cluster="x"}', 180],
      ['{cluster="y"}', 60],
    ],
    [['{cluster="x"}', 60]],
  ],
  'Contribution validation time': [[['{job="secagg-coordinator"}', 0.5]], [['{job="secagg-coordinator"}', 0.99]]],
  'Nodes with a problem': [[['{instance="r"}', 1]]],
  'Participants in latest round': [
    [
      ['{cluster="x"}', 8],
      ['{cluster="y"}', 3],
    ],
    [['{}', 9]],
  ],
  Committee: [[['{}', 7]], [['{}', 6]], [['{}', 5]]],
  'Model–task pairs in latest result': [
    [
      ['{state="published"}', 20],
      ['{state="withheld"}', 4],
    ],
  ],
  'Fleet success by model and task': [
    [
      ['{cluster="x", model="small", task="code"}', 1],
      ['{cluster="x", model="small", task="chat"}', 0.5],
    ],
  ],
  'Fleet quality by model and task': [[['{cluster="x", model="small", task="code"}', 0.75]]],
  'Cost of 1M tokens by model and task': [
    [['{cluster="x", model="small", task="code"}', 500_000]],
    [['{cluster="x", model="small", task="chat"}', 125_000]],
    [['{cluster="x", model="small", task="chat"}', 2_000_000]],
  ],
  'Median latency by model and task': [[['{cluster="x", model="small", task="code"}', 1.5]]],
  'Median speed by model and task': [
    [['{cluster="x", model="small", task="code"}', 50]],
    [
      ['{cluster="x", estimate="low", model="small", task="code"}', 44],
      ['{cluster="x", estimate="high", model="small", task="code"}', 56],
    ],
  ],
  'Mean latency by model and task': [
    [['{cluster="x", model="small", task="code"}', 2.5]],
    [['{cluster="x", model="small", task="chat"}', 6]],
  ],
  'Pairs missing from these panels': [[['{cluster="x"}', 2]]],
  'Privacy budget used': [
    [
      ['{job="secagg-coordinator", cluster="0123456789ab"}', 0.25],
      ['{job="secagg-router-node", cluster="x"}', 0.75],
    ],
  ],
  'Highest epsilon of one request': [[['{job="secagg-coordinator", cluster="x"}', 0.5]]],
  'Median round duration': [[['{cluster="x"}', 2]]],
  'Time until documents expire': [[['{document="certificate"}', 3600]], [['{certificate="server"}', 60]]],
  'Services not ready': [[['{job="secagg-router-node", reason="clock"}', 2]]],
  'Rejections and failures per hour': [
    [
      ['{job="secagg-coordinator", reason="expired"}', 60],
      ['{job="secagg-router-node", reason="expired"}', 180],
    ],
  ],
  'Requests per second': [[['{operation="get-signal"}', 2]]],
  // 60 of 120 requests take under 0.5 s, so the 99th percentile is 98% of the way from 0.5 s to 1 s.
  'Request latency (p99)': [[['{operation="get-signal"}', 0.99]]],
  Memory: [[[`process_resident_memory_bytes{${router('r')}}`, 1e8]]],
  'Pending observations': [[['{catalogue="1"}', 15]]],
  'Rows reported per hour': [
    [
      ['{outcome="accepted"}', 180],
      ['{outcome="skipped"}', 120],
    ],
  ],
  'Clock offset': [[[`secure_agg_clock_offset_seconds{${router('r')}}`, -2]]],
  'Estimated cost of the last 24 hours': [[['{choice="chosen"}', 7]]],
  'Estimated quality against the default model': [
    [[`router_routing_quality_difference{${router('r')}, estimate="mean"}`, 0.25]],
  ],
  'Quality by model and task': [[['{model="small", task="code"}', 0.75]]],
  'Success rate by model and task': [[['{model="small", task="code"}', 0.875]]],
  'Scores per hour': [[['{event="received"}', 60]]],
  'Routed requests per hour': [[['{model="small"}', 180]]],
  'Routing reasons per hour': [[['{reason="ranked"}', 180]]],
  'Unhealthy models': [[['{model="small", cause="error"}', 2]]],
};

/** @param counts Cumulative observations per minute, by upper bound. */
function histogram(name: string, labels: string, counts: Readonly<Record<string, number>>): Record<string, string> {
  const all = Math.max(...Object.values(counts));
  return Object.fromEntries([
    ...Object.entries(counts).map(([le, count]) => [`${name}_bucket{${labels}, le="${le}"}`, perMinute(count)]),
    [`${name}_bucket{${labels}, le="+Inf"}`, perMinute(all)],
    [`${name}_count{${labels}}`, perMinute(all)],
  ]) as Record<string, string>;
}

const { panels } = JSON.parse(readDeployText('grafana/secagg.json')) as { panels: readonly Panel[] };
const queryPanels = panels.filter(({ targets = [] }) => targets.length > 0);
const healthPanels = panels.filter(({ type }) => type === 'stat');
const promtool = findExecutable('promtool');

/** Evaluates the panels' queries with promtool, and compares them with `results`. */
function expectResults(checked: readonly Panel[], minute: number, results: typeof expected): void {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-board-'));
  const tests = {
    tests: [
      {
        interval: '1m',
        input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
        promql_expr_test: checked.flatMap(({ title, targets = [] }) =>
          targets.map(({ expr }, i) => ({
            expr: expr.replaceAll('$cluster', '.*'),
            eval_time: `${minute}m`,
            exp_samples: results[title][i].map(([labels, value]) => ({ labels, value })),
          })),
        ),
      },
    ],
  };
  writeFileSync(join(directory, 'board.yml'), JSON.stringify(tests));
  expect(run(promtool as string, ['test', 'rules', join(directory, 'board.yml')])).toEqual({
    status: 0,
    output: expect.stringContaining('SUCCESS') as string,
  });
  rmSync(directory, { recursive: true });
}

it('has an expected result for every dashboard query', () => {
  expect(queryPanels.map(({ title, targets = [] }) => [title, targets.length]).sort()).toEqual(
    Object.entries(expected)
      .map(([title, results]) => [title, results.length])
      .sort(),
  );
});

it("never combines the tasks of a model's estimates", () => {
  const queries = queryPanels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  const estimates = queries.filter((query) => /router_(fleet|model)_(success|quality|cost|latency|speed)/.test(query));
  expect(estimates.filter((query) => !/by \([^)]*\btask\b/.test(query))).toEqual([]);
});

it('shows a day beside a year on a logarithmic scale', () =>
  expect(panels.find(({ title }) => title === 'Time until documents expire')).toMatchObject({
    fieldConfig: { defaults: { custom: { scaleDistribution: { type: 'log' } } } },
  }));

// With a range query, Grafana would show the last value of the whole day.
it.each(healthPanels)('queries only the present in $title', ({ targets }) =>
  expect(targets).toMatchObject([{ instant: true }]),
);

it('shows the name of the reason that rounds wait for', () =>
  expect(healthPanels.find(({ title }) => title === 'Rounds waiting for')?.options?.textMode).toBe('name'));

it('labels a lower bound of the mean latency, and draws it dashed', () =>
  expect(panels.find(({ title }) => title === 'Mean latency by model and task')).toMatchObject({
    targets: [{ legendFormat: '{{model}}: {{task}}' }, { refId: 'B', legendFormat: '{{model}}: {{task}} (at least)' }],
    fieldConfig: { overrides: [{ matcher: { options: 'B' }, properties: [{ value: { fill: 'dash' } }] }] },
  }));

(promtool === undefined ? describe.skip : describe)('with promtool', () => {
  it('returns the expected result for every dashboard query', () => expectResults(queryPanels, MINUTES, expected));

  it('shows no earlier health after the series have ended', () =>
    expectResults(healthPanels, MINUTES + 10, {
      'Services down': [[]],
      'Services with a problem': [[]],
      'Age of latest backup': [[]],
      'Age of latest result': [[]],
      'Rounds waiting for': [[['{reason="No data"}', 0]]],
      'Committee members online': [[]],
      Alerts: [[['{}', 0]]],
    }));
});
