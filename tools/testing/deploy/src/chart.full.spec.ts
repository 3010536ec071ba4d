/** Renders the Helm chart and checks that every object matches the Kubernetes API, without unknown fields. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  chart,
  helm,
  listPods,
  maintainerValues,
  memberValues,
  operatorValues,
  renderChart,
  type Resource,
  sharedValues,
  values,
} from './chart';
import { run, workspace, readDeployYaml } from './files';

const getModelModule = ({ apiVersion }: Resource): string =>
  `${apiVersion.startsWith('monitoring.') ? '@kubernetes-models/prometheus-operator' : 'kubernetes-models'}/${apiVersion}`;

/** The models are ES modules, which Jest cannot load. */
const VALIDATE = `
  import { json } from 'node:stream/consumers';
  for (const [path, resource] of await json(process.stdin)) new (await import(path))[resource.kind](resource).validate();
`;

function validate(resources: readonly Resource[]): void {
  const input = JSON.stringify(resources.map((resource) => [getModelModule(resource), resource]));
  execFileSync(process.execPath, ['--input-type=module', '--eval', VALIDATE], { cwd: workspace, input, stdio: 'pipe' });
}

/** Type-checks the objects as TypeScript literals, which also detects unknown fields. Returns the compiler's output. */
function typeCheck(resources: readonly Resource[]): string {
  const cache = join(workspace, 'node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, 'secagg-chart-'));
  try {
    const lines = resources.map(
      (resource, index) =>
        `import type { I${resource.kind} as T${index} } from '${getModelModule(resource)}';\nexport const r${index}: T${index} = ${JSON.stringify(resource, null, 1)};\n`,
    );
    writeFileSync(join(directory, 'chart.ts'), lines.join('\n'));
    const options = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', '--types', 'node'];
    const tsc = join(workspace, 'node_modules/typescript/bin/tsc');
    return run(process.execPath, [tsc, ...options, '--ignoreConfig', join(directory, 'chart.ts')]).output;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

(helm === undefined ? describe.skip : describe)('the chart', () => {
  it('passes helm lint', () => {
    expect(run(helm as string, ['lint', '--strict', chart, ...values])).toMatchObject({ status: 0 });
    expect(run(helm as string, ['lint', '--strict', chart])).toMatchObject({ status: 0 });
  });

  it('renders valid Kubernetes and Prometheus Operator objects', () => {
    const resources = [values, sharedValues, maintainerValues, operatorValues, memberValues].flatMap((args) =>
      renderChart(...args),
    );
    const kinds = new Set(resources.map(({ kind }) => kind));
    for (const kind of [
      'Deployment',
      'StatefulSet',
      'PodDisruptionBudget',
      'NetworkPolicy',
      'Ingress',
      'ServiceMonitor',
      'PrometheusRule',
    ])
      expect(kinds).toContain(kind);
    expect(() => validate(resources)).not.toThrow();
    expect(() => validate([{ apiVersion: 'v1', kind: 'Service', spec: 1 } as never])).toThrow('must be object');
    expect(typeCheck(resources)).toBe('');
    const [first, ...others] = resources;
    expect(typeCheck([{ ...first, specs: {} } as Resource, ...others])).toContain('specs');
  });

  it('runs the node as a gateway sidecar, or alone without a gateway', () => {
    const getPod = (name: string) => {
      const found = renderChart(...values).find(
        ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === name,
      );
      return (found?.spec as { template: { spec: { initContainers?: object[]; containers: object[] } } }).template.spec;
    };
    expect(getPod('fleet-router-0')).toMatchObject({
      initContainers: [{ name: 'router-node', restartPolicy: 'Always' }],
      containers: [{ name: 'litellm' }],
    });
    const readinessProbe = { httpGet: { path: '/readyz/store' } };
    expect(getPod('fleet-router-1')).toMatchObject({ containers: [{ name: 'router-node', readinessProbe }] });
    // A sidecar's probes would affect the whole pod, including the gateway.
    for (const probe of ['startupProbe', 'readinessProbe', 'livenessProbe'])
      expect(getPod('fleet-router-0').initContainers?.[0]).not.toHaveProperty(probe);
  });

  it("exposes metrics but restricts the node's API to its own pod", () => {
    const resources = renderChart(...values);
    const getSpec = (wanted: string, name: string) =>
      resources.find(({ kind, metadata }) => kind === wanted && metadata.name === name)?.spec;
    expect(getSpec('ServiceMonitor', 'fleet')).toMatchObject({ endpoints: [{ port: 'monitor' }] });
    expect(getSpec('Service', 'fleet-coordinator')).toMatchObject({ ports: [{ port: 8400 }, { name: 'monitor' }] });
    const node = getSpec('StatefulSet', 'fleet-router-1') as { template: { spec: { containers: object[] } } };
    expect(node.template.spec.containers).toMatchObject([
      {
        ports: [{ name: 'monitor', containerPort: 9500 }],
        env: expect.arrayContaining([
          { name: 'SECAGG_HOST', value: '127.0.0.1' },
          { name: 'SECAGG_MONITOR_PORT', value: '9500' },
        ]) as unknown,
        livenessProbe: { httpGet: { port: 'monitor' } },
      },
    ]);
  });

  it('lets the platform choose the user of every pod', () => {
    const pods = [values, sharedValues, maintainerValues].flatMap((args) =>
      listPods(renderChart(...args, '--set', 'platformUser=true')),
    );
    expect(pods).toMatchObject(Array.from({ length: 8 }, () => ({ securityContext: { runAsNonRoot: true } })));
    expect(JSON.stringify(pods)).not.toContain('10001');
  });

  it.each([
    ['maintainer.enabled=true', 'apart from the coordinator'],
    ['coordinator.config.logLevel=debug', 'edit coordinator.json'],
    ['coordinator.ingress.enabled=true', 'ingress.host is required'],
    ['coordinator.ingress.enabled=true,coordinator.enabled=false', 'requires coordinator.enabled'],
    ['node.invitationsSecret=', 'identity is required'],
    ['nodes[0].env.SECAGG_CONFIG=/own.json', 'cannot use SECAGG_CONFIG'],
    ['nodes[0].identity=keys,nodes[0].joinArgs={--several-senders}', 'joinArgs does not apply'],
  ])('rejects the example with %s', (choice, message) =>
    expect(() => renderChart(...values, '--set', choice)).toThrow(message),
  );

  it('has the same image and command as the sidecar patch', () => {
    const [patched] = listPods([readDeployYaml('kubernetes/sidecar-patch.yaml') as Resource]);
    const [{ image, command }] = listPods(renderChart(...values, '--set', 'image.registry=registry.example')).flatMap(
      (pod) => pod.initContainers ?? [],
    );
    expect(patched.initContainers).toMatchObject([{ image, command }]);
  });
});
