/**
 * Starts services and stops them together. An embedded service runs inside the Jest worker, through the package's
 * `startCoordinator` or `startRouterNode`, so a fleet shares one copy of the compiled code. Start a process only if the
 * test needs a crash, a signal or another build.
 */
import { runInThisContext } from 'node:vm';
import { type ProcessSpec, type ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { type ServiceHandle, type ServiceOptions } from '@secagg/host/service-types';
import { Launcher } from '@secagg/fixtures/launcher';

export type App = 'coordinator' | 'router-node';
export type Environment = Readonly<Record<string, string>>;
type Start = (config: string | object, options: ServiceOptions) => Promise<ServiceHandle>;

export interface Running {
  readonly url: string;
  /** @throws Error if the service is embedded */
  readonly process: ServiceProcess;
  /** The methods of an embedded service. */
  readonly handle?: ServiceHandle;
  /** Returns the log as JSON lines. */
  log(): string;
  /** Kills a process, or closes an embedded service. */
  stop(): Promise<unknown>;
}

// Bypass Jest's module loader, which cannot load the package's ES modules.
const { createRequire } = (runInThisContext('process') as NodeJS.Process).getBuiltinModule('node:module');
const loadLibrary = () =>
  createRequire(__filename)(findShippedProgram('library')) as Record<'startCoordinator' | 'startRouterNode', Start>;

export class Services {
  readonly launcher = new Launcher();
  private readonly stops: (() => unknown)[] = [];

  /** Embeds a service, and resolves to its URL. */
  async start(app: App, configFile: string, environment: Environment = {}): Promise<string> {
    return (await this.embed(app, configFile, environment)).url;
  }

  /** @param environment overrides the configuration file */
  async embed(app: App, configFile: string | undefined, environment: Environment): Promise<Running> {
    const lines: string[] = [];
    const write = (msg: string, fields?: object): number => lines.push(JSON.stringify({ ...fields, msg }));
    const logger = { debug: () => undefined, info: write, warn: write, error: write };
    const { startCoordinator, startRouterNode } = loadLibrary();
    const start = app === 'coordinator' ? startCoordinator : startRouterNode;
    const service = await start(configFile ?? {}, { logger, environment });
    const stop = (): Promise<void> => service.close();
    this.stops.push(stop);
    return {
      url: service.url,
      handle: service,
      get process(): never {
        throw new Error(`the ${app} is embedded; start it with a program`);
      },
      log: () => lines.join('\n'),
      stop,
    };
  }

  /** Starts a process, which need not listen on a port. */
  launch(spec: ProcessSpec): ServiceProcess {
    const service = this.launcher.spawn(spec);
    this.onClose(() => service.kill());
    return service;
  }

  /** Starts a service's process, and waits until it listens. */
  async spawn(spec: ProcessSpec): Promise<Running> {
    const lines: string[] = [];
    const onLine: ProcessSpec['onLine'] = (line, stream) => {
      lines.push(line);
      spec.onLine?.(line, stream);
    };
    const service = this.launch({ ...spec, onLine });
    return { url: await service.url, process: service, log: () => lines.join('\n'), stop: () => service.kill() };
  }

  /** Registers something else that must stop with the services, such as a proxy. */
  onClose(stop: () => unknown): void {
    this.stops.push(stop);
  }

  /** Stops the services in reverse order, so that the nodes stop before their coordinator. */
  async close(): Promise<void> {
    for (const stop of this.stops.splice(0).reverse()) await stop();
  }
}
