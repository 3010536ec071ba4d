/** Runs a pod's Secagg container as a process, with its own command, variables and Secrets. Paths and ports change. */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { HELD_SLOT } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { type Container, type Pod } from '../../src/chart';
import { workspace } from '../../src/files';
import { getImageEnvironment, type ServiceImage } from '../../src/image-environment';
import { type IngressProxy } from './ingress-proxy';

/** The files of each Secret, by its name. */
export type Secrets = Readonly<Record<string, Readonly<Record<string, string | Buffer>> | undefined>>;

export class PodRunner {
  readonly clock = new ShiftedClock();
  private readonly launcher = new Launcher();

  constructor(
    private readonly directory: string,
    private readonly coordinatorPort: number,
    private readonly ingress: IngressProxy,
  ) {}

  /** Replaces the coordinator's URL in a recipe with the URL of the Ingress. */
  resolveService(text: string): string {
    return text.replace(/https:\/\/secagg\.example|http:\/\/fleet-coordinator:8400/, this.ingress.url);
  }

  /** Starts a pod. A later pod with the same name finds the same data volume. */
  start(name: string, pod: Pod, secrets: Secrets): ServiceProcess {
    const [container] = pod.initContainers ?? pod.containers;
    const image = container.image.split(/[/:]/).at(-2) as ServiceImage | 'secagg';
    const root = join(this.directory, name);
    const relocate = (text: string): string =>
      this.resolveService(text).replace(/\/(app|etc\/secagg|var\/lib\/secagg)\b/g, (path) => root + path);
    for (const path of ['app', 'etc']) rmSync(join(root, path), { recursive: true, force: true });
    mkdirSync(join(root, 'app'), { recursive: true });
    symlinkSync(join(workspace, 'dist'), join(root, 'app/dist'));
    symlinkSync(`dist/${image === 'secagg' ? 'tools/cli' : `apps/${image}`}/main.js`, join(root, 'app/main.js'));
    this.mountVolumes(root, pod, container, secrets);
    const variables = {
      ...(image !== 'secagg' && getImageEnvironment(image)),
      ...this.readVariables(name, container, secrets),
    };
    const { command = ['node', 'main.js'], args = [], workingDir = '/app' } = container;
    return this.launcher.spawn({
      name,
      script: join(root, 'app/main.js'),
      cwd: relocate(workingDir),
      wrap: () => [...command, ...args].map(relocate),
      environment: {
        ...Object.fromEntries(Object.entries(variables).map(([key, value]) => [key, relocate(value)])),
        PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
        NODE_EXTRA_CA_CERTS: this.ingress.certificateFile,
        SECAGG_PORT: String(image === 'coordinator' ? this.coordinatorPort : 0),
        SECAGG_MONITOR_PORT: '',
        ...(image === 'router-node' && { ...HELD_SLOT, ...this.clock.environment }),
      },
    });
  }

  async stopAll(): Promise<void> {
    await this.launcher.stopAll();
  }

  private mountVolumes(root: string, { volumes }: Pod, { volumeMounts }: Container, secrets: Secrets): void {
    for (const { name, mountPath } of volumeMounts) {
      mkdirSync(join(root, mountPath), { recursive: true });
      const secret = volumes.find((volume) => volume.name === name)?.secret;
      if (!secret) continue;
      const files = secrets[secret.secretName];
      if (!files && !secret.optional) throw new Error(`the Secret ${secret.secretName} is missing`);
      // With an fsGroup, Kubernetes lets the group read a Secret.
      for (const [key, content] of Object.entries(files ?? {}))
        writeFileSync(join(root, mountPath, key), content, { mode: 0o440 });
    }
  }

  private readVariables(podName: string, { env = [] }: Container, secrets: Secrets): Record<string, string> {
    return Object.fromEntries(
      env.map(({ name, value = '', valueFrom: { secretKeyRef, fieldRef } = {} }) => {
        if (secretKeyRef) return [name, String(secrets[secretKeyRef.name]?.[secretKeyRef.key])];
        return [name, fieldRef?.fieldPath === 'metadata.name' ? podName : value];
      }),
    );
  }
}
