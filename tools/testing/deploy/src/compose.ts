/** Reads the services in deploy/compose/compose.yml, limited to the fields that the tests emulate. */
import { DockerfileParser, type Instruction } from 'dockerfile-ast';
import { readDeployText, readDeployYaml } from './files';

interface Service {
  readonly image: string;
  readonly build?: { readonly target: string };
  readonly pull_policy?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly volumes?: readonly string[];
  readonly read_only?: boolean;
  readonly healthcheck?: { readonly disable?: boolean };
}
export interface Compose {
  readonly name: string;
  readonly services: Readonly<Record<string, Service>>;
  readonly volumes: Readonly<Record<string, unknown>>;
}

export const compose = readDeployYaml('compose/compose.yml') as Compose;

/**
 * Returns the effective configuration of a service, combining the compose file with its image.
 * @param name A service that uses one of the Secagg images.
 */
export function resolveService(name: string) {
  const service = compose.services[name];
  const image = readImage(service.image.split('/')[1]);
  return {
    image,
    environment: { ...image.environment, ...service.environment } as Readonly<Record<string, string>>,
    command: [...(service.entrypoint ?? image.entrypoint), ...(service.command ?? [])],
    mounts: (service.volumes ?? []).map((volume) => {
      // The source is either a path relative to the compose file or a volume name.
      const [source, target, access] = volume.split(':');
      return { source, target, isReadOnly: access === 'ro' };
    }),
  };
}
export type ComposedService = ReturnType<typeof resolveService>;

const dockerfile = DockerfileParser.parse(readDeployText('docker/Dockerfile'));

/** Returns a stage's instructions, preceded by those of its base stages. */
function listInstructions(stage: string): Instruction[] {
  const all = dockerfile.getInstructions();
  const from = dockerfile.getFROMs().find((instruction) => instruction.getBuildStage() === stage);
  if (!from) return [];
  const rest = all.slice(
    all.findIndex((instruction) => instruction.getRange().start.line === from.getRange().start.line) + 1,
  );
  const next = rest.findIndex((instruction) => instruction.getKeyword() === 'FROM');
  return [...listInstructions(from.getImage() ?? ''), ...(next < 0 ? rest : rest.slice(0, next))];
}

/** Returns the runtime configuration of a target in deploy/docker/Dockerfile, including inherited settings. */
export function readImage(target: string) {
  const instructions = listInstructions(target);
  const last = (keyword: string) => instructions.filter((instruction) => instruction.getKeyword() === keyword).at(-1);
  const text = (keyword: string) => last(keyword)?.getArgumentsContent() ?? '';
  const settings = instructions.filter((instruction) => instruction.getKeyword() === 'ENV');
  const health = text('HEALTHCHECK').split(/\bCMD\s+/)[1];
  return {
    environment: Object.fromEntries(
      settings.flatMap((instruction) => instruction.getArguments().map((argument) => argument.getValue().split('='))),
    ) as Record<string, string>,
    user: text('USER'),
    workdir: text('WORKDIR'),
    entrypoint: JSON.parse(text('ENTRYPOINT')) as string[],
    /** The health check command, or undefined if there is none. */
    health: health === undefined ? undefined : (JSON.parse(health) as string[]),
    /** The build output directory that contains the image's entry point. */
    program: text('COPY').replace(/^\/main\/(\S+) .*$/, 'dist/$1'),
  };
}
