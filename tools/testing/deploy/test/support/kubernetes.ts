/** A private Kubernetes control plane without worker nodes. It validates objects and creates pods, which never run. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freePort } from '@secagg/test-support/ports';
import { pollUntil } from '@secagg/test-support/wait';
import { findExecutable } from '../../src/files';

const START_LIMIT_MS = 120_000;
const TOKEN = 'of-a-test';

export const canStartKubernetes = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl', 'helm'].every(
  findExecutable,
);

interface Kubeconfig {
  readonly apiVersion: 'v1';
  readonly kind: 'Config';
  readonly clusters: readonly { name: string; cluster: { server: string; 'certificate-authority': string } }[];
  readonly users: readonly { name: string; user: { token: string } }[];
  readonly contexts: readonly { name: string; context: { cluster: string; user: string } }[];
  readonly 'current-context': string;
}

export class Kubernetes {
  private readonly children: ChildProcess[] = [];

  private constructor(private readonly directory: string) {}

  static async start(directory: string): Promise<Kubernetes> {
    const started = new Kubernetes(directory);
    try {
      await started.run();
      return started;
    } catch (error) {
      await started.stop();
      throw error;
    }
  }

  /**
   * Runs a shell script in which `kubectl` and `helm` use this cluster.
   * @returns The script's standard output.
   * @throws If any command fails.
   */
  sh(script: string): string {
    const directories = ['kubectl', 'helm'].map((name) => dirname(findExecutable(name) as string));
    const env = {
      ...process.env,
      PATH: [...directories, process.env.PATH].join(':'),
      KUBECONFIG: this.file('kubeconfig'),
    };
    return execFileSync('bash', ['-euc', script], { cwd: this.directory, env, encoding: 'utf8', stdio: 'pipe' });
  }

  async stop(): Promise<void> {
    for (const child of this.children.reverse()) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      child.kill('SIGKILL');
      await once(child, 'exit');
    }
  }

  private async run(): Promise<void> {
    const [etcdPort, peerPort, port] = [await freePort(), await freePort(), await freePort()];
    const key = this.file('accounts.key');
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeFileSync(key, privateKey.export({ type: 'pkcs8', format: 'pem' }));
    writeFileSync(this.file('tokens'), `${TOKEN},admin,1,"system:masters"\n`);
    writeFileSync(this.file('kubeconfig'), JSON.stringify(this.access(port)));
    const etcd = `http://127.0.0.1:${etcdPort}`;
    const peers = `http://127.0.0.1:${peerPort}`;
    this.spawn('etcd', {
      'data-dir': this.file('etcd'),
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`,
      'unsafe-no-fsync': 'true',
    });
    this.spawn('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'secure-port': String(port),
      'cert-dir': this.file('certificates'),
      'token-auth-file': this.file('tokens'),
      'authorization-mode': 'RBAC',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.0.0.0/24',
      'watch-cache': 'false',
    });
    await this.waitForPath(port, '/readyz');
    this.spawn('kube-controller-manager', {
      kubeconfig: this.file('kubeconfig'),
      'service-account-private-key-file': key,
      'root-ca-file': this.file('certificates/apiserver.crt'),
      'leader-elect': 'false',
      'secure-port': '0',
      controllers: 'deployment,replicaset,statefulset,job,serviceaccount,garbagecollector',
    });
    await this.waitForPath(port, '/api/v1/namespaces/default/serviceaccounts/default');
  }

  private access(port: number): Kubeconfig {
    const cluster = {
      server: `https://127.0.0.1:${port}`,
      'certificate-authority': this.file('certificates/apiserver.crt'),
    };
    return {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: TOKEN } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    };
  }

  /** Polls with curl, which starts much faster than kubectl. */
  private async waitForPath(port: number, path: string): Promise<void> {
    const credentials = `--cacert certificates/apiserver.crt --oauth2-bearer ${TOKEN}`;
    const command = `curl --silent --fail --noproxy '*' ${credentials} https://127.0.0.1:${port}${path}`;
    const works = () => {
      try {
        return this.sh(command) !== undefined;
      } catch {
        return false;
      }
    };
    if (!(await pollUntil(works, START_LIMIT_MS)))
      throw new Error(`Kubernetes did not start:\n${readFileSync(this.file('log'), 'utf8').slice(-3000)}`);
  }

  private spawn(name: string, options: Readonly<Record<string, string>>): void {
    const log = openSync(this.file('log'), 'a');
    const args = Object.entries(options).map(([option, value]) => `--${option}=${value}`);
    this.children.push(spawn(findExecutable(name) as string, args, { stdio: ['ignore', log, log] }));
  }

  private file(name: string): string {
    return join(this.directory, name);
  }
}
