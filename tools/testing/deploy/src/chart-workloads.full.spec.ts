/** Checks the chart's schema, and the pod settings that every workload accepts. */
import { helm, maintainerValues, type Pod, renderChart, sharedValues, values } from './chart';

const nodeAffinity = {
  requiredDuringSchedulingIgnoredDuringExecution: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: 'zone', operator: 'Exists' }] }],
  },
};
const POD_SPEC = {
  nodeSelector: { pool: 'secure' },
  tolerations: [{ key: 'dedicated', operator: 'Exists' }],
  affinity: { nodeAffinity },
  serviceAccountName: 'account',
  terminationGracePeriodSeconds: 120,
};
/** Each workload's path in the values, its name, and the arguments that enable it. */
const WORKLOADS: [string, string, string[]][] = [
  ['coordinator', 'fleet-coordinator', values],
  ['maintainer', 'fleet-maintainer', maintainerValues],
  ['node', 'fleet-router-1', values],
  ['nodes[0]', 'fleet-router-0', values],
];

const setValues = (path: string, settings: object): string[] =>
  Object.entries(settings).flatMap(([key, value]) => ['--set-json', `${path}.${key}=${JSON.stringify(value)}`]);

const renderSpec = (kinds: RegExp, name: string, args: string[]) =>
  renderChart(...args).find(({ kind, metadata }) => kinds.test(kind) && metadata.name === name)?.spec;

const renderPod = (name: string, ...args: string[]) =>
  (renderSpec(/Deployment|StatefulSet/, name, args) as { template: { metadata: object; spec: Pod } }).template;

(helm === undefined ? describe.skip : describe)('the chart', () => {
  it.each([...WORKLOADS, ['nodes[0].shared', 'fleet-router-0-gateway', sharedValues]])(
    'applies the pod settings of %s',
    (path, name, args) => {
      const settings = { ...POD_SPEC, podLabels: { team: 20000000 }, podAnnotations: { inject: false } };
      expect(renderPod(name, ...args, ...setValues(path, settings))).toMatchObject({
        metadata: {
          labels: { team: '20000000', 'app.kubernetes.io/name': 'secagg' },
          annotations: { inject: 'false' },
        },
        spec: POD_SPEC,
      });
    },
  );

  it.each(WORKLOADS)('adds and overrides environment variables with %s.env', (path, name, args) => {
    const valueFrom = { secretKeyRef: { name: 'proxy', key: 'url' } };
    const env = { HTTPS_PROXY: { valueFrom }, SECAGG_GROUP_ACCESS: false };
    const { spec } = renderPod(name, ...args, ...setValues(path, { env }));
    const [container] = spec.initContainers ?? spec.containers;
    expect(container.env?.filter((variable) => variable.name in env)).toEqual([
      { name: 'HTTPS_PROXY', valueFrom },
      { name: 'SECAGG_GROUP_ACCESS', value: 'false' },
    ]);
  });

  it.each(WORKLOADS)('defines a reference in %s.env before the values that use it', (path, name, args) => {
    const env = { ATTRIBUTES: 'pod=$(POD)', POD: { valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } } };
    const { spec } = renderPod(name, ...args, ...setValues(path, { env }));
    const [container] = spec.initContainers ?? spec.containers;
    expect(container.env?.map((variable) => variable.name).filter((key) => key in env)).toEqual(['POD', 'ATTRIBUTES']);
  });

  it('overrides the common settings for only one node', () => {
    const own = { nodeSelector: { zone: 'a' }, tolerations: [], terminationGracePeriodSeconds: 0 };
    const args = [...values, ...setValues('node', POD_SPEC), ...setValues('nodes[1]', own)];
    const { spec } = renderPod('fleet-router-1', ...args);
    expect(spec).toMatchObject({ nodeSelector: { pool: 'secure', zone: 'a' }, terminationGracePeriodSeconds: 0 });
    expect(spec).not.toHaveProperty('tolerations');
    expect(renderPod('fleet-router-2', ...args).spec).toEqual(expect.objectContaining(POD_SPEC));
  });

  it('prefers different machines for nodes', () => {
    const labels = { 'app.kubernetes.io/component': 'secagg-router-node' };
    const preference = { topologyKey: 'kubernetes.io/hostname', whenUnsatisfiable: 'ScheduleAnyway' };
    expect(renderPod('fleet-router-0', ...values)).toMatchObject({
      metadata: { labels },
      spec: { topologySpreadConstraints: [{ ...preference, labelSelector: { matchLabels: labels } }] },
    });
  });

  it("retains the maintainer's anti-affinity next to a node affinity", () => {
    const { spec } = renderPod('fleet-maintainer', ...maintainerValues, ...setValues('maintainer', POD_SPEC));
    expect(spec).toHaveProperty('affinity.podAntiAffinity');
  });

  it("refers to a sidecar's monitor port by number", () => {
    expect(renderSpec(/Service/, 'fleet-router-0', values)).toHaveProperty('ports.0.targetPort', 9500);
    expect(renderSpec(/NetworkPolicy/, 'fleet-nodes', values)).toHaveProperty('ingress.0.ports', [{ port: 9500 }]);
  });

  it.each([
    ['node.maxCostRation=1.2', /schema[^]*maxCostRation/],
    ['maxCostRatio=1.2', /schema[^]*maxCostRatio/],
    ['nodes[0].maxCostRatio=1.2', /schema[^]*maxCostRatio/],
    ['node.maxCostRatio=2x', /schema[^]*maxCostRatio/],
    ['node.fleetAdvice=verfy', /schema[^]*fleetAdvice/],
    ['node.storage.class=fast', /schema[^]*class/],
    ['coordinator.env.NAME.value=text', /schema[^]*valueFrom/],
    ['node.podLabels.secagg/id=other', /podLabels cannot set secagg\/id/],
    ['node.env.SECAGG_CONFIG=/own.json', /cannot use SECAGG_CONFIG/],
  ])('rejects %s', (choice, message) => expect(() => renderChart(...values, '--set', choice)).toThrow(message));

  it.each([
    ['platformUser=1,coordinator.sealed=0,networkPolicy.enabled=""', 'platformUser=true,networkPolicy.enabled=false'],
    ['imagePullSecrets="",node.extraVolumes={}', 'imagePullSecrets=[]'],
    ['nodes[0].env=[],coordinator.ingress.annotations=[]', 'nodes[0].env={}'],
  ])('still understands %s', (loose, strict) => {
    // Every rendering generates new tokens.
    const render = (choice: string) =>
      renderChart(...values, '--set-json', choice).filter(({ kind }) => kind !== 'Secret');
    expect(render(loose)).toEqual(render(strict));
  });

  it.each(['node.maxCostRatio=1.2', 'global.region=eu,enabled=true', 'x-anchors.size=1', 'nodes=null'])(
    'accepts %s',
    (choice) => expect(() => renderChart(...values, '--set', choice)).not.toThrow(),
  );
});
