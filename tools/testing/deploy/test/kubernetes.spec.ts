/**
 * Runs the commands in docs/reference/deploy.md, "On Kubernetes", unchanged against a real Kubernetes control plane.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '@secagg/sandbox/wait';
import { readCodeBlock, workspace } from '../src/files';
import { canStartKubernetes, Kubernetes } from './support/kubernetes';

const commands = readFileSync(join(workspace, 'docs/reference/deploy.md'), 'utf8')
  .split('\n## On Kubernetes\n')[1]
  .split('\n## ')[0]
  .split('\n')
  .filter((line) => line.startsWith('    '))
  .map((line) => line.trim());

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
    const cli = `${process.execPath} ${join(workspace, 'dist/tools/cli/main.js')}`;
    execFileSync(join(directory, 'deploy/compose/fleet.sh'), ['fleet'], {
      cwd: directory,
      env: { ...process.env, SECAGG: cli },
    });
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
    expect(commands.length).toBeGreaterThan(3);
    kubernetes.sh(commands.join('\n'));
    for (const [start, wanted] of Object.entries(PODS))
      await eventually(`${wanted} of ${start}`, () => count(start) === wanted);
  });

  it('creates one shared node and two proxies with the documented commands', async () => {
    const cli = `secagg() { ${process.execPath} ${join(workspace, 'dist/tools/cli/main.js')} "$@"; }`;
    kubernetes.sh(`${cli}\n${readCodeBlock('reference/deploy.md', 'With Helm', 'sh')}`);
    await eventually('the pods', () => count('shared-router-0-0') === 1 && count('shared-router-0-gateway-') === 2);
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

  it('applies a Helm upgrade', async () => {
    const upgrade = commands.at(-1)?.replace('helm install', 'helm upgrade');
    kubernetes.sh(`${upgrade} --set coordinator.replicas=3 --set image.tag=0.2.0`);
    await eventually('a third coordinator', () => count('fleet-coordinator-') >= 3);
  });
});
