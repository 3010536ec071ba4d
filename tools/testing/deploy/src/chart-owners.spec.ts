/** Checks the registry in the Helm recipes, and the chart's values for a fleet with several owners. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  findContainers,
  getEnvironment,
  helm,
  memberValues,
  operatorValues,
  releasedValues,
  renderChart,
} from './chart';
import { workspace } from './files';

const page = readFileSync(join(workspace, 'docs/reference/deploy.md'), 'utf8').replaceAll('\\\n', ' ');

// The recipes install no local package, so npx could download a stranger's package with the same name.
it('sets the registry in every documented installation', () => {
  const commands = page.match(/^helm install .*/gm) ?? [];
  expect(commands).not.toEqual([]);
  for (const command of commands) expect(command).toContain(' --set image.registry=registry.example');
});

(helm === undefined ? describe.skip : describe)('the chart', () => {
  it("routes the Ingress to the coordinator's main port over TLS", () => {
    const resources = renderChart(...operatorValues, '--set', 'coordinator.ingress.className=public');
    const backend = { service: { name: 'fleet-coordinator', port: { name: 'http' } } };
    expect(resources.find(({ kind }) => kind === 'Ingress')?.spec).toMatchObject({
      ingressClassName: 'public',
      tls: [{ hosts: ['secagg.example'], secretName: 'secagg-tls' }],
      rules: [{ host: 'secagg.example', http: { paths: Array.from({ length: 4 }, () => ({ backend })) } }],
    });
  });

  it.each([
    ['reused values', 'annotations=null', '128m'],
    ['its own limit', String.raw`annotations.nginx\.ingress\.kubernetes\.io/proxy-body-size=1g`, '1g'],
  ])('allows large bodies and long polls in an Ingress with %s', (_, choice, size) => {
    const resources = renderChart(...operatorValues, '--set', `coordinator.ingress.${choice}`);
    expect(resources.find(({ kind }) => kind === 'Ingress')?.metadata).toMatchObject({
      annotations: {
        'nginx.ingress.kubernetes.io/proxy-body-size': size,
        'nginx.ingress.kubernetes.io/proxy-read-timeout': '90',
      },
    });
  });

  it.each([
    ['a node without an id or name', 'nodes[0].name=', 'nodes[].id is required'],
    ['two nodes without an id', 'nodes[1].name=second', 'only one invited node can omit'],
  ])("rejects a member's release with %s", (_, choice, message) =>
    expect(() => renderChart(...memberValues, '--set', choice)).toThrow(message),
  );

  it.each([
    ['an Ingress', operatorValues, '1'],
    ['a further proxy', [...operatorValues, '--set', 'coordinator.ingress.trustedProxies=2'], '2'],
    ['released values', releasedValues, undefined],
    // `helm upgrade --reuse-values` omits the defaults that the earlier chart lacked.
    ['reused values', [...releasedValues, '--set', 'coordinator.ingress=null'], undefined],
  ])('trusts the right number of proxies with %s', (_, args, expected) => {
    const [coordinator] = findContainers(renderChart(...args), 'coordinator');
    expect(getEnvironment(coordinator).SECAGG_LIMITS_TRUSTED_PROXIES).toBe(expected);
  });
});
