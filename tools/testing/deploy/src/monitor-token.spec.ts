/** Checks that every recipe gives each role a monitor token, and the same token to Prometheus. */
import { dirname } from 'node:path';
import {
  helm,
  listPods,
  memberValues,
  operatorValues,
  releasedValues,
  renderChart,
  type Resource,
  values,
} from './chart';
import { compose } from './compose';
import { readDeployText, readDeployYaml } from './files';

const VARIABLE = 'SECAGG_MONITOR_TOKEN_FILE';

/** Returns the name of the Secret from which each Secagg container reads its token. */
const listTokenSecrets = (resources: readonly Resource[]): (string | undefined)[] =>
  listPods(resources).map(({ initContainers, containers, volumes }) => {
    const [{ env, volumeMounts }] = initContainers ?? containers;
    const directory = dirname(env?.find(({ name }) => name === VARIABLE)?.value ?? '');
    const mount = volumeMounts.find(({ mountPath }) => mountPath === directory);
    return volumes.find(({ name }) => name === mount?.name)?.secret?.secretName;
  });

it.each(['coordinator', 'join', 'router-node'])('restricts the systemd unit of the %s', (name) => {
  expect(readDeployText(`systemd/secagg-${name}.service`)).toMatch(new RegExp(`^Environment=.*${VARIABLE}=/`, 'm'));
});

it('restricts every target of Prometheus in Compose', () => {
  const { scrape_configs: jobs } = readDeployYaml('compose/prometheus.yml') as {
    scrape_configs: { authorization: { credentials_file: string }; static_configs: { targets: string[] }[] }[];
  };
  for (const { authorization, static_configs: groups } of jobs) {
    const file = authorization.credentials_file;
    expect(compose.services.prometheus.volumes).toContain(`prometheus-files:${dirname(file)}:ro`);
    for (const target of groups[0].targets)
      expect(compose.services[target.split(':')[0]].environment).toHaveProperty(VARIABLE, '/etc/secagg/monitor.key');
  }
  expect(new Set(jobs.map(({ authorization }) => authorization.credentials_file)).size).toBe(jobs.length);
});

it('restricts the sidecar of the patch', () => {
  expect(listTokenSecrets([readDeployYaml('kubernetes/sidecar-patch.yaml') as Resource])).toEqual(['secagg-monitor']);
});

(helm === undefined ? describe.skip : describe)('the chart', () => {
  const BOTH = ['fleet-monitor', 'fleet-node-monitor'];
  const listGenerated = (resources: readonly Resource[]): string[] =>
    resources.flatMap(({ kind, metadata: { name } }) => (kind === 'Secret' && name.endsWith('-monitor') ? name : []));

  it.each([
    ['', BOTH, BOTH],
    ['own', ['own', 'own'], []],
  ])('scrapes each role with its token if tokenSecret is "%s"', (choice, names, generated) => {
    const resources = renderChart(...values, '--set', `monitoring.tokenSecret=${choice}`);
    expect(new Set(listTokenSecrets(resources))).toEqual(new Set(names));
    expect(listGenerated(resources)).toEqual(generated);
    expect(resources.filter(({ kind }) => kind === 'ServiceMonitor')).toMatchObject(
      ['secagg-coordinator', 'secagg-router-node'].map((component, i) => ({
        spec: {
          selector: { matchLabels: { 'app.kubernetes.io/component': component } },
          endpoints: [{ authorization: { credentials: { name: names[i], key: 'token' } } }],
        },
      })),
    );
  });

  it.each([
    ['an operator', operatorValues, ['fleet-monitor']],
    ['a member', memberValues, ['fleet-monitor']],
    ['an earlier release', releasedValues, BOTH],
  ])('generates the tokens for %s without monitoring.enabled', (_, given, names) => {
    const resources = renderChart(...given, '--set', 'monitoring.enabled=false');
    expect(listGenerated(resources)).toEqual(names);
    expect(listTokenSecrets(resources)).toEqual(expect.arrayContaining(names));
  });
});
