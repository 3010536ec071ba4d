/** Reads the services in the Compose files, limited to the fields that the tests use. */
import { readDeployYaml } from './files';

export interface Service {
  readonly image: string;
  readonly build?: { readonly context: string; readonly dockerfile: string; readonly target: string };
  readonly pull_policy?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly volumes?: readonly string[];
  readonly restart?: string;
  readonly logging?: object;
  readonly cap_drop?: readonly string[];
}

export interface Compose {
  readonly name: string;
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, unknown>>;
}

export const compose = readDeployYaml('compose/compose.yml') as Compose;
export const sharedCompose = readDeployYaml('compose/shared-node.yml') as Compose;
