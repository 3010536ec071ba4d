/** Checks that every alert in deploy/prometheus has a test and a runbook entry, and uses only existing metrics. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createMetrics } from '@secagg/metrics';
import { roundWaits } from '@secagg/metrics/internal/rounds';
import { deployPath, findExecutable, run, workspace, readDeployYaml } from './files';

interface Rules {
  readonly groups: readonly {
    readonly rules: readonly { alert: string; expr: string; labels: { severity: string } }[];
  }[];
}
interface Tests {
  readonly tests: readonly { alert_rule_test?: readonly { alertname: string; exp_alerts: readonly unknown[] }[] }[];
}

const rules = (readDeployYaml('prometheus/rules.yml') as Rules).groups.flatMap((group) => group.rules);
const names = rules.map(({ alert }) => alert);
const promtool = findExecutable('promtool');

(promtool === undefined ? describe.skip : describe)('promtool', () => {
  it.each([
    ['test rules', 'rules.test.yml'],
    // The sample names token files, which only an installation has.
    ['check config --syntax-only', 'prometheus.yml'],
  ])('passes "%s" for %s', (command, file) => {
    expect(run(promtool as string, [...command.split(' '), deployPath('prometheus', file)])).toMatchObject({
      status: 0,
    });
  });

  it.each(['coordinator', 'router-node'] as const)('accepts all metric names of the %s', async (app) => {
    const metrics = createMetrics({ app } as { app: 'coordinator' });
    metrics.clustersKnown(['ab']);
    metrics.requestAnswered('get-health', 200, 0.01);
    expect(run(promtool as string, ['check', 'metrics'], await metrics.exposition())).toEqual({
      status: 0,
      output: '',
    });
  });
});

it('has a test that makes each alert fire', () => {
  const { tests } = readDeployYaml('prometheus/rules.test.yml') as Tests;
  const fired = tests.flatMap(({ alert_rule_test: cases = [] }) =>
    cases.filter(({ exp_alerts: expected }) => expected.length > 0).map(({ alertname }) => alertname),
  );
  expect([...new Set(fired)].sort()).toEqual([...names].sort());
});

it('documents a runbook entry for each alert under its severity', () => {
  const page = readFileSync(join(workspace, 'docs/reference/alerts.md'), 'utf8');
  for (const [heading, severity] of [
    ['Pages', 'page'],
    ['Tickets', 'ticket'],
  ]) {
    const section = page.split(`\n## ${heading}\n`)[1].split('\n## ')[0];
    const paragraphs = section.split('\n### ').slice(1);
    const wanted = rules.filter(({ labels }) => labels.severity === severity).map(({ alert }) => alert);
    expect(paragraphs.map((text) => text.split('\n')[0]).sort()).toEqual([...wanted].sort());
    for (const text of paragraphs) expect(text.split('\n').slice(1).join('').length).toBeGreaterThan(100);
  }
});

it('uses only metrics that the services export', () => {
  const coordinator = createMetrics({ app: 'coordinator', processMetrics: false });
  const router = createMetrics({ app: 'router-node', processMetrics: false });
  const known = new Set([...coordinator.describe(), ...router.describe()].map(({ name }) => name));
  for (const { expr } of rules)
    for (const [name] of expr.matchAll(/\b(?:secure_agg|federat|router|http)\w+_\w+/g)) expect(known).toContain(name);
});

/** Normal reasons for a round to wait, which do not page. `budget` has its own alert. */
const NO_PAGE = ['contributions', 'interval', 'put_off', 'routers', 'operator', 'budget'];

it('pages for every abnormal reason that a round can wait for', () => {
  const { expr = '' } = rules.find(({ alert }) => alert === 'SecaggRoundsStopped') ?? {};
  const [, reasons] = /waits_for\{reason=~"([^"]+)"/.exec(expr) ?? [];
  expect([...reasons.split('|'), ...NO_PAGE].sort()).toEqual([...roundWaits].sort());
});

it("keeps the metrics table and the chart's rules up to date", () => {
  expect(run(process.execPath, [join(workspace, 'tools/build/metrics-table.mjs'), '--check'])).toEqual({
    status: 0,
    output: '',
  });
});
