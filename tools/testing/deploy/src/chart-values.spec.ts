/** Checks how the Helm chart renders numbers, unusual ids, extra volumes and pull secrets. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { helm, maintainerValues, renderChart, renderRelease, type Resource, values } from './chart';

interface Container {
  readonly image: string;
  readonly env: readonly object[];
  readonly volumeMounts: readonly object[];
}
interface Pod {
  readonly metadata: { readonly labels: Readonly<Record<string, string>> };
  readonly spec: {
    readonly containers: readonly Container[];
    readonly volumes: readonly object[];
    readonly imagePullSecrets?: readonly object[];
  };
}

const IDS = [
  'router-0',
  'a-b',
  'a.b',
  'a_b',
  'a-',
  ...[46, 47, 57].map((length) => 'x'.repeat(length)),
  'x'.repeat(63),
  'x'.repeat(64),
  20000000,
];
const volume = (name: string) => ({ name, configMap: { name } });
const mount = (name: string) => ({ name, mountPath: `/etc/${name}` });
const extras = (name: string) => ({ extraVolumes: [volume(name)], extraVolumeMounts: [mount(name)] });
const env = { SECAGG_LIMITS_BODY_BYTES: 268435456, FRACTION: 0.25, ZERO: 0, FLAG: false, TEXT: '1e6', EMPTY: null };

const getPod = ({ spec }: Resource) => (spec as { template: Pod }).template;

(helm === undefined ? describe.skip : describe)('the chart', () => {
  let resources: Resource[];
  const findAll = (kind: string) => resources.filter((resource) => resource.kind === kind);
  const findPod = (name: string, within = resources) =>
    within.filter(({ kind, metadata }) => /Deployment|StatefulSet/.test(kind) && metadata.name === name).map(getPod)[0];

  beforeAll(() => {
    // Use a values file, because `--set` does not convert integers to floats.
    const directory = mkdtempSync(join(tmpdir(), 'secagg-values-'));
    const file = join(directory, 'values.json');
    const nodes = IDS.map((id) => ({ id, cluster: 'ab'.repeat(32), identity: 'keys', env, ...extras('own') }));
    const common = { image: { tag: 20260101 }, imagePullSecrets: [{ name: 'login' }] };
    writeFileSync(file, JSON.stringify({ ...common, coordinator: extras('ca'), node: extras('shared'), nodes }));
    try {
      resources = renderChart('-f', file);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });

  it('renders numbers without an exponent', () => {
    const [container] = findPod('fleet-router-0').spec.containers;
    expect(container.image).toBe('secagg/router-node:20260101');
    for (const [name, value] of Object.entries(env))
      expect(container.env).toContainEqual({ name, value: String(value ?? '') });
    expect(findPod('fleet-20000000').spec.containers[0].env).toContainEqual({ name: 'SECAGG_ID', value: '20000000' });
  });

  it('gives every node a distinct, valid name and label', () => {
    const names = findAll('Service').map(({ metadata }) => metadata.name);
    expect(new Set(names).size).toBe(IDS.length + 1);
    for (const name of names) expect(name).toMatch(/^[a-z][-a-z0-9]{0,61}[a-z0-9]$/);
    const labels = findAll('StatefulSet').map((resource) => getPod(resource).metadata.labels['secagg/id']);
    expect(new Set(labels).size).toBe(IDS.length);
    for (const label of labels) expect(label).toMatch(/^[a-z0-9][-_.a-z0-9]{0,61}[a-z0-9]$/);
  });

  it('keeps names and labels that are already valid', () => {
    for (const id of ['router-0', 'a-b', 'x'.repeat(46)])
      expect(findPod(`fleet-${id}`).metadata.labels['secagg/id']).toBe(id);
    expect(findAll('Service').map(({ metadata }) => metadata.name)).toContain(`fleet-${'x'.repeat(57)}`);
  });

  // Kubernetes appends 11 characters to such a name to form a label, and otherwise creates no pod.
  it('gives every StatefulSet a distinct name of at most 52 characters', () => {
    const shared = [
      { id: 'a', identity: 'keys', standalone: true, app: [{ name: 'b' }], shared: { tokenSecret: 'c' } },
    ];
    const args = [...maintainerValues, '--set-json', `nodes=${JSON.stringify(shared)}`];
    const sets = [
      ...resources,
      ...['r'.repeat(42), 'r'.repeat(53), 'a.b'].flatMap((name) => renderRelease(name, ...args)),
    ].filter(({ kind }) => kind === 'StatefulSet');
    expect(new Set(sets.map(({ metadata }) => metadata.name)).size).toBe(IDS.length + 9);
    for (const { metadata, spec } of sets) {
      expect(metadata.name).toMatch(/^[a-z][-a-z0-9]{0,50}[a-z0-9]$/);
      expect(spec).toHaveProperty('serviceName', expect.stringMatching(/^[-a-z0-9]{1,63}$/));
    }
  });

  it.each([
    ['fleet-coordinator', ['ca']],
    ['fleet-router-0', ['shared', 'own']],
  ])('adds volumes, mounts and pull secrets to %s', (name, added) => {
    const { volumes, containers, imagePullSecrets } = findPod(name).spec;
    expect(volumes.slice(-added.length)).toEqual(added.map(volume));
    expect(containers[0].volumeMounts.slice(-added.length)).toEqual(added.map(mount));
    expect(imagePullSecrets).toEqual([{ name: 'login' }]);
  });

  it('mounts the LiteLLM configuration and hook in the example', () => {
    const { volumes, containers } = findPod('fleet-router-0', renderChart(...values)).spec;
    expect(volumes).toContainEqual(volume('litellm'));
    expect(containers).toMatchObject([
      { args: ['--config', '/etc/litellm/config.yaml'], volumeMounts: [mount('litellm'), { name: 'data' }] },
    ]);
  });
});
