/** The `fleet init` command, which creates a fleet directory. */
import { command } from '../command';
import { addInitOptions } from '../authority/init/init-options';
import { initFleet } from '../authority/init/init-fleet';

export const fleetInitCommand = () =>
  addInitOptions(command('init', 'create a fleet authority and sign its first policy')).action((name, options) =>
    initFleet(name, options, options.nodes !== undefined),
  );
