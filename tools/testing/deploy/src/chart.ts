/** Renders the Helm chart with the real `helm` command. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { deployPath, findExecutable } from './files';

export interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: object;
  readonly data?: Readonly<Record<string, string>>;
}

/** Path of the `helm` command, or undefined if it is not installed. */
export const helm = findExecutable('helm');
export const chart = deployPath('helm/secagg');
/** Helm arguments for the example fleet of four nodes, with all optional resources enabled. */
export const values = ['-f', deployPath('helm/example.yaml'), '--set', 'monitoring.enabled=true'];
/** Helm arguments for two proxy replicas that share a node. */
export const sharedValues = ['-f', deployPath('helm/shared-node.yaml')];
export const maintainerValues = ['-f', deployPath('helm/maintainer.yaml')];
export const operatorValues = [
  '-f',
  deployPath('helm/operator.yaml'),
  '--set',
  'coordinator.ingress.host=secagg.example',
];
export const memberValues = ['-f', deployPath('helm/member.yaml')];
export const releasedValues = ['-f', join(__dirname, 'released-values.yaml')];

export const renderChart = (...args: string[]): Resource[] => renderRelease('fleet', ...args);

export function renderRelease(name: string, ...args: string[]): Resource[] {
  const text = execFileSync(helm as string, ['template', name, chart, ...args], { encoding: 'utf8', stdio: 'pipe' });
  return parseAllDocuments(text).flatMap((document) => (document.toJSON() as Resource | null) ?? []);
}

export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
    readonly fieldRef?: { readonly fieldPath: string };
  };
}

export interface Container {
  readonly name: string;
  readonly image: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly workingDir?: string;
  readonly env?: readonly Variable[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

export interface Pod {
  readonly securityContext: object;
  readonly initContainers?: readonly Container[];
  readonly containers: readonly Container[];
  readonly volumes: readonly {
    readonly name: string;
    readonly secret?: { readonly secretName: string; readonly optional?: boolean };
  }[];
}

export const listPods = (resources: readonly Resource[]): Pod[] =>
  resources.flatMap(({ spec = {} }) => (spec as { template?: { spec: Pod } }).template?.spec ?? []);

/** Returns the containers and sidecars with this name in all workloads. */
export const findContainers = (resources: readonly Resource[], wanted: string): Container[] =>
  listPods(resources)
    .flatMap(({ initContainers = [], containers }) => [...initContainers, ...containers])
    .filter(({ name }) => name === wanted);

export const getEnvironment = ({ env = [] }: Container): Record<string, string> =>
  Object.fromEntries(env.map(({ name, value = '' }) => [name, value]));
