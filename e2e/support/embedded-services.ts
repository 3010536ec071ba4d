/**
 * Runs the built services inside the Jest worker, through the package's `startCoordinator` and `startRouterNode`. A
 * fleet then shares one copy of the compiled code. Use it unless the test needs a crash, a signal or another release.
 */
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { type ServiceHandle, type ServiceOptions } from '@secagg/host';

type Start = (configFile: string, options: ServiceOptions) => Promise<ServiceHandle>;

// Bypass Jest's module loader, which cannot load the package's ES modules.
const { createRequire } = (runInThisContext('process') as NodeJS.Process).getBuiltinModule('node:module');
const library = createRequire(__filename)(join(__dirname, '../../dist/apps/library/index.cjs')) as Record<
  'startCoordinator' | 'startRouterNode',
  Start
>;
const ignore = (): void => undefined;
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

export class EmbeddedServices {
  private readonly started: ServiceHandle[] = [];

  /** Resolves to the service's URL. `environment` overrides the configuration file. */
  async start(
    app: 'coordinator' | 'router-node',
    configFile: string,
    environment: ServiceOptions['environment'] = {},
  ): Promise<string> {
    const start = app === 'coordinator' ? library.startCoordinator : library.startRouterNode;
    const service = await start(configFile, { logger, environment });
    this.started.push(service);
    return service.url;
  }

  /** Closes the services in reverse order, so that the nodes stop before their coordinator. */
  async close(): Promise<void> {
    for (const service of this.started.splice(0).reverse()) await service.close();
  }
}
