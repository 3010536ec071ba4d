/**
 * Runs the commands in docs/reference/deploy.md, "On Kubernetes", unchanged against a real Kubernetes control plane.
 */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '@secagg/test-support/wait';
import { LAST_RELEASE } from '@secagg/testbed/last-release';
import { CLI_FUNCTION, readCodeBlock, run, workspace } from '../src/files';
import { canStartKubernetes, Kubernetes } from './support/kubernetes';

const readCommands = (heading: string): string =>
  `${CLI_FUNCTION}\n${readCodeBlock('reference/deploy.md', heading, 'sh')}`;

/** A shallow clone lacks the chart of the last release. */
const hasHistory = run('git', ['-C', workspace, 'cat-file', '-e', LAST_RELEASE.commit]).status === 0;

/** The expected number of pods, by name prefix. */
const PODS = {
  'fleet-coordinator-': 2,
  'fleet-router-0-0': 1,
  'fleet-router-1-0': 1,
  'fleet-router-2-0': 1,
  'fleet-router-3-0': 1,
};

(canStartKubernetes ? describe : describe.skip)('a fleet on Kubernetes', () => {
  let directory: string;
  let kubernetes: Kubernetes;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-kubernetes-'));
    cpSync(join(workspace, 'deploy'), join(directory, 'deploy'), { recursive: true, dereference: true });
    kubernetes = await Kubernetes.start(directory);
    // Enforce the strictest Pod Security Standard, so that a non-compliant workload gets no pods.
    kubernetes.sh('kubectl label namespace default pod-security.kubernetes.io/enforce=restricted');
  });
  afterAll(async () => {
    await kubernetes?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  const pods = (): string[] => kubernetes.sh('kubectl get pods -o name').trim().replaceAll('pod/', '').split('\n');
  const count = (start: string) => pods().filter((name) => name.startsWith(start)).length;

  it('installs with the documented commands and creates all pods', async () => {
    kubernetes.sh(readCommands('On Kubernetes'));
    for (const [start, wanted] of Object.entries(PODS))
      await eventually(`${wanted} of ${start}`, () => count(start) === wanted);
  });

  it('creates one shared node and two proxies with the documented commands', async () => {
    kubernetes.sh(readCommands('With Helm'));
    await eventually('the pods', () => count('shared-router-0-0') === 1 && count('shared-router-0-gateway-') === 2);
  });

  it('creates the maintainer in its own namespace', async () => {
    kubernetes.sh(readCommands('The maintainer'));
    await eventually('its pod', () =>
      kubernetes.sh('kubectl get pods -n secagg-authority').includes('authority-maintainer-0'),
    );
    const archive = "kubectl get secret secagg-fleet -n secagg-authority -o 'jsonpath={.data.fleet\\.tgz}'";
    expect(kubernetes.sh(`${archive} | base64 -d | tar -tz`)).toContain('./authority.key');
  });

  it('accepts the documented commands that back up and restore the coordinator', async () => {
    // No pod runs here, so omit the commands that need a container.
    const stubs = `docker() { :; }
      kubectl() { case "$*" in exec* | *condition=Ready*) ;; *) command kubectl "$@" ;; esac; }`;
    const steps = ['Back up the coordinator', 'Access the backups', 'Restore the coordinator'].map(readCommands);
    const before = pods().filter((name) => name.startsWith('fleet-coordinator-'));
    cpSync(join(workspace, 'package.json'), join(directory, 'package.json'));
    kubernetes.sh([stubs, ...steps].join('\n'));
    await eventually(
      'the job and the replicas',
      () => count('secagg-backup-') === 1 && count('fleet-coordinator-') === 2,
    );
    expect(pods().filter((name) => before.includes(name))).toEqual([]);
  });

  it('attaches a node to an existing Deployment', async () => {
    kubernetes.sh(`kubectl create deployment web --image=example\n${readCommands('An existing Deployment')}`);
    await eventually('the node', () => count('secagg-web-0') === 1);
    expect(kubernetes.sh('kubectl set env deployment/web --list --resolve')).toMatch(
      /^ROUTER_NODE_TOKEN=[0-9a-f]{64}\nROUTER_NODE_URL=/m,
    );
  });

  it('adds a sidecar to an existing StatefulSet', async () => {
    kubernetes.sh(`kubectl create -f "${join(__dirname, 'support/existing-statefulset.yaml')}"`);
    kubernetes.sh(`${readCommands('An existing StatefulSet')}\nkubectl scale statefulset gateway --replicas=1`);
    await eventually('the pod', () => count('gateway-0') === 1);
    expect(kubernetes.sh("kubectl get pod gateway-0 -o 'jsonpath={.spec.initContainers[*].name}'")).toBe('router-node');
  });

  describe('with several owners', () => {
    /** Runs a script in an owner's namespace, and in a directory with the same name. */
    const runAs = (owner: string, script: string): string =>
      kubernetes.sh(`cd ${owner}
        kubectl() { command kubectl -n ${owner} "$@"; }
        helm() { command helm -n ${owner} "$@"; }
        ${script}`);

    beforeAll(() =>
      kubernetes.sh(`for owner in operator member; do
          mkdir $owner && ln -s ../deploy $owner
          kubectl create namespace $owner
          kubectl label namespace $owner pod-security.kubernetes.io/enforce=restricted
        done
        openssl req -x509 -newkey ed25519 -nodes -subj /CN=secagg.example -keyout operator/tls.key -out operator/tls.crt`),
    );

    it("creates the operator's Ingress", () => {
      runAs('operator', readCommands('Several owners'));
      expect(runAs('operator', 'kubectl get ingress fleet-coordinator')).toMatch(/secagg\.example\s+80, 443/);
    });

    it("creates a member's node from its invitation", async () => {
      runAs('member', `cp ../operator/fleet/invitations/berlin.txt .\n${readCommands("A member's Helm release")}`);
      await eventually('the node', () => runAs('member', 'kubectl get pods').includes('secagg-node-0'));
    });

    it("retains the member's token in an upgrade", () => {
      const readToken = () => runAs('member', "kubectl get secret secagg-token -o 'jsonpath={.data.token}'");
      const before = readToken();
      runAs('member', 'helm upgrade secagg deploy/helm/secagg --reuse-values --set image.tag=0.2.0');
      expect([readToken(), atob(before)]).toEqual([before, expect.stringMatching(/^\w{43}$/)]);
    });
  });

  it.each([
    ['example', 'image.registry=', ['secagg/coordinator', 'secagg/router-node']],
    ['example', 'coordinator.image=registry.example/coordinator', ['secagg/router-node']],
    ['maintainer', 'image.registry=docker.io', ['secagg/secagg']],
    ['example', 'image.registry=registry.example', []],
    ['example', 'image.pullPolicy=Never', []],
  ])('names the images from Docker Hub in %s.yaml with %s', (file, choice, images) => {
    const install = `helm install trial deploy/helm/secagg --dry-run=client -f deploy/helm/${file}.yaml`;
    const warning = /^WARNING: .*/m.exec(kubernetes.sh(`${install} --set ${choice}`))?.[0] ?? '';
    expect(warning.match(/secagg\/[\w-]+/g) ?? []).toEqual(images);
  });

  it.each(['member', 'maintainer'])('tells the user of %s.yaml to delete an unready pod', (file) => {
    const install = `helm install trial deploy/helm/secagg --dry-run=client -f deploy/helm/${file}.yaml`;
    const [, notes] = kubernetes.sh(`${install} --set image.registry=registry.example`).split(/^NOTES:$/m);
    expect(notes).toMatch(/delete any pod .* not ready[^]*kubectl delete pod/);
  });

  it('passes strict server-side field validation', () => {
    const check = 'kubectl create --dry-run=server --validate=strict -n strict -f -';
    kubernetes.sh('kubectl create namespace strict');
    const render = 'helm template fleet deploy/helm/secagg -f deploy/helm/example.yaml';
    kubernetes.sh(`set -o pipefail; ${render} | ${check}`);
    expect(() => kubernetes.sh(`set -o pipefail; ${render} | sed 's/ replicas:/ replica:/' | ${check}`)).toThrow(
      /unknown field "spec.replica"/,
    );
  });

  describe('with a node whose name has more than 52 characters', () => {
    const id = 'x'.repeat(50);
    const install = (namespace: string) =>
      `helm install fleet deploy/helm/secagg -n ${namespace} --create-namespace ` +
      `--set 'coordinator.enabled=false,node.invitationsSecret=invitations,nodes[0].id=${id}'`;

    it('creates its pod', async () => {
      kubernetes.sh(install('long'));
      await eventually('the pod', () => kubernetes.sh('kubectl get pods -n long -o name').includes('pod/fleet-x'));
    });

    it('never abandons the volume of a pod with the long name', async () => {
      // The StatefulSet adopts this pod, which Kubernetes itself could have created only with a short revision hash.
      const template = { metadata: { labels: { app: 'a' } }, spec: { containers: [{ name: 'a', image: 'a' }] } };
      const spec = { selector: { matchLabels: { app: 'a' } }, template, updateStrategy: { type: 'OnDelete' } };
      const set = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: `fleet-${id}` }, spec };
      kubernetes.sh(`kubectl create namespace lucky
        kubectl create -n lucky -f - <<< '${JSON.stringify(set)}'`);
      await eventually('the account', () => kubernetes.sh('kubectl get serviceaccounts -n lucky').includes('default'));
      kubernetes.sh(`kubectl run fleet-${id}-0 -n lucky --image a --labels app=a
        kubectl wait statefulset/fleet-${id} -n lucky --for 'jsonpath={.status.replicas}=1' --timeout 120s`);
      expect(() => kubernetes.sh(install('lucky'))).toThrow('the new name has an empty volume');
    });
  });

  it('applies a Helm upgrade', async () => {
    const upgrade = readCommands('On Kubernetes').trim().split('\n').at(-1)?.replace('helm install', 'helm upgrade');
    kubernetes.sh(`${upgrade} --set coordinator.replicas=3 --set image.tag=0.2.0`);
    await eventually('a third coordinator', () => count('fleet-coordinator-') >= 3);
  });

  it("enlarges the nodes' volumes with the documented commands", () => {
    const selector = '-l app.kubernetes.io/instance=fleet';
    const storageClass = {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name: 'block' },
      provisioner: 'example.com/block',
      allowVolumeExpansion: true,
    };
    // Only a bound claim can grow, and this cluster has no provisioner to bind one.
    kubernetes.sh(`kubectl create -f - <<< '${JSON.stringify(storageClass)}'
      claims=$(kubectl get pvc ${selector} -o name)
      kubectl patch $claims -p '{"spec":{"storageClassName":"block"}}'
      kubectl patch $claims --subresource=status -p '{"status":{"phase":"Bound"}}'`);
    const listPodIds = () => kubernetes.sh(`kubectl get pods ${selector},secagg/id -o 'jsonpath={..metadata.uid}'`);
    const before = listPodIds();
    kubernetes.sh(readCommands('Volumes'));
    const sizes = kubernetes.sh(`kubectl get pvc,statefulset ${selector} -o 'jsonpath={..requests.storage}'`);
    expect(sizes.split(' ')).toEqual(Array(8).fill('20Gi'));
    expect(listPodIds()).toBe(before);
  });

  (hasHistory ? describe : describe.skip)('with the chart of the last release', () => {
    beforeAll(() =>
      kubernetes.sh(
        `mkdir released && git -C "${workspace}" archive ${LAST_RELEASE.commit}:deploy/helm | tar -xC released`,
      ),
    );

    it.each(['example', 'existing-deployment', 'maintainer', 'member', 'operator', 'shared-node'])(
      "upgrades an installation of that release's %s.yaml",
      (name) => {
        const values = `-f released/${name}.yaml --set coordinator.ingress.host=secagg.example`;
        const output = kubernetes.sh(`export HELM_NAMESPACE=released-${name}
          helm install fleet released/secagg --create-namespace ${values}
          helm upgrade fleet deploy/helm/secagg --reuse-values
          helm upgrade fleet deploy/helm/secagg ${values}`);
        expect(output).toContain('STATUS: deployed\nREVISION: 3');
      },
    );
  });
});
