/** Checks that every recipe restricts its monitor ports, and gives the same token to Prometheus. */
import { dirname } from 'node:path';
import { helm, listPods, renderChart, type Resource, values } from './chart';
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
      expect(compose.services[target.split(':')[0]].environment).toHaveProperty(VARIABLE, file);
  }
});

it('restricts the sidecar of the patch', () => {
  expect(listTokenSecrets([readDeployYaml('kubernetes/sidecar-patch.yaml') as Resource])).toEqual(['secagg-monitor']);
});

(helm === undefined ? it.skip : it).each([
  ['', 'fleet-monitor', ['fleet-monitor']],
  ['own', 'own', []],
])('shares one token in the chart with tokenSecret "%s"', (choice, name, generated) => {
  const resources = renderChart(...values, '--set', `monitoring.tokenSecret=${choice}`);
  const findAll = (wanted: string) => resources.filter(({ kind }) => kind === wanted);
  expect(new Set(listTokenSecrets(resources))).toEqual(new Set([name]));
  expect(findAll('Secret').map(({ metadata }) => metadata.name)).toEqual([
    ...generated,
    'fleet-router-0-sidecar-token',
  ]);
  expect(findAll('ServiceMonitor')).toMatchObject([
    { spec: { endpoints: [{ authorization: { credentials: { name, key: 'token' } } }] } },
  ]);
});
