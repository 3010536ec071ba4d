/** Evaluates the chart's alert rules with promtool. Unlike the plain rules, they know which targets must exist. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { helm, renderChart } from './chart';
import { findExecutable, readDeployYaml, run } from './files';

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly alert: string }[] }[];
}

const promtool = findExecutable('promtool');
const NODES = ['--set-json', 'nodes=[{"id":"a"},{"id":"b"}]', '--set', 'node.invitationsSecret=invitations'];
const MEMBER = ['--set', 'coordinator.enabled=false'];
const EXTENDED = ['SecaggCoordinatorDown', 'SecaggInstanceDown'];
const PAGE = {
  exp_labels: { severity: 'page' },
  exp_annotations: { summary: 'No coordinator is responding. Rounds have stopped but nodes keep their data.' },
};

const renderRules = (...args: string[]) =>
  renderChart('-n', 'ours', '--set', 'monitoring.enabled=true', ...args).find(({ kind }) => kind === 'PrometheusRule')
    ?.spec as Rules;

const selectRules = ({ groups }: Rules, isExtended: boolean) =>
  groups.flatMap(({ rules }) => rules).filter(({ alert }) => EXTENDED.includes(alert) === isExtended);

/** The Prometheus Operator gives every target the labels `namespace` and `service`. */
const createTarget = (job: string, name: string, values: string, namespace = 'ours') => ({
  series: `up{job="secagg-${job}", namespace="${namespace}", service="fleet-${name}", instance="${namespace}-${name}"}`,
  values,
});

/** Each value of a target lasts for four minutes. */
function expectAlerts(rules: Rules, targets: object[], alertname: string, expected: Record<string, object[]>): void {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-alerts-'));
  const cases = Object.entries(expected).map(([time, alerts]) => ({ alertname, eval_time: time, exp_alerts: alerts }));
  const tests = [{ interval: '4m', input_series: targets, alert_rule_test: cases }];
  const groups = [{ name: 'targets', rules: selectRules(rules, true) }];
  writeFileSync(join(directory, 'rules.yml'), JSON.stringify({ groups }));
  const file = join(directory, 'tests.yml');
  writeFileSync(file, JSON.stringify({ rule_files: ['rules.yml'], evaluation_interval: '4m', tests }));
  const result = run(promtool as string, ['test', 'rules', file]);
  rmSync(directory, { recursive: true });
  expect(result).toEqual({ status: 0, output: expect.stringContaining('SUCCESS') });
}

(helm === undefined || promtool === undefined ? describe.skip : describe)("the chart's alerts", () => {
  let rules: Rules;
  beforeAll(() => void (rules = renderRules(...NODES)));

  it('include the other rules of deploy/prometheus unchanged', () => {
    expect(selectRules(rules, false)).toEqual(selectRules(readDeployYaml('prometheus/rules.yml') as Rules, false));
  });

  it('equal those rules without a coordinator or a node', () => {
    expect(renderRules(...MEMBER)).toEqual(readDeployYaml('prometheus/rules.yml'));
  });

  it('page until a vanished coordinator returns', () => {
    const targets = [createTarget('coordinator', 'coordinator', '1x15 stale _x1080 1x15')];
    expectAlerts(rules, targets, 'SecaggCoordinatorDown', { '1h': [], '2h': [PAGE], '72h': [PAGE], '74h': [] });
  });

  it("page although another fleet's coordinator responds", () => {
    const targets = [
      createTarget('coordinator', 'coordinator', '1x15 0x15'),
      createTarget('coordinator', 'coordinator', '1x30', 'theirs'),
    ];
    expectAlerts(rules, targets, 'SecaggCoordinatorDown', { '1h': [], '2h': [PAGE] });
  });

  it('never page a member who deploys no coordinator', () => {
    expectAlerts(renderRules(...NODES, ...MEMBER), [], 'SecaggCoordinatorDown', { '2h': [] });
  });

  it('raise a ticket for a vanished node', () => {
    const targets = [createTarget('router-node', 'a', '1x15 stale'), createTarget('router-node', 'b', '1x1100')];
    const labels = { job: 'secagg-router-node', namespace: 'ours', service: 'fleet-a', instance: 'fleet-a' };
    const ticket = {
      exp_labels: { ...labels, severity: 'ticket' },
      exp_annotations: { summary: 'secagg-router-node at fleet-a is not responding.' },
    };
    expectAlerts(rules, targets, 'SecaggInstanceDown', { '1h': [], '72h': [ticket] });
  });
});
