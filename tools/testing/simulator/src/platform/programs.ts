/**
 * Bundles the real services and loads them with every impure module and global supplied by the simulator.
 *
 * Injecting dependencies instead would burden every constructor, and miss the timers inside packages. All parties share
 * the loaded code, so module-level state must consist only of caches, and everything that a party awaits must come
 * through the simulator's event queue.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { compileFunction } from 'node:vm';
import { build, type PluginBuild, stop } from 'esbuild';
import { listRegistryPackages } from '@secagg/test-support/packages';
import { applyPatches, hooks, type Patch } from './patches';
import { type ThreadProgram } from './threads';

/** The code that runs inside the simulation. */
export interface Programs<Scenario> {
  readonly coordinator: ServiceProgram;
  readonly 'router-node': ServiceProgram;
  /** Phase transition tables, by role and then by state machine. */
  readonly phases: Readonly<Record<string, Readonly<Record<string, Phases>>>>;
  /** The worker thread of a node's observation store. */
  readonly observations: ThreadProgram;
  readonly scenario: Scenario;
}

/** Maps each phase to the phases that may follow it. */
export type Phases = Readonly<Record<string, readonly string[]>>;

/** `startCoordinator` or `startRouterNode`. */
type ServiceProgram = (settings: object, options: object) => Promise<unknown>;

const SOURCE = `
  import { startCoordinator } from './apps/coordinator/src/service';
  import { openFeatures } from './apps/router-node/src/features/worker';
  import { openObservationStore } from './apps/router-node/src/worker/observation-store';
  import { serveStore } from '@secagg/host/threads/store-thread';
  import { startRouterNode } from './apps/router-node/src/service';
  import { coordinatorRole } from '@secagg/protocol/internal/core/coordinator/role';
  import { memberRole } from '@secagg/protocol/internal/core/member/role';
  import { routerRole } from '@secagg/protocol/internal/core/router/role';

  export { startCoordinator as coordinator, startRouterNode as 'router-node' };
  export const observations = (port, data) => serveStore(port, () => openObservationStore(data, openFeatures));
  const nobody = new Uint8Array(32);
  export const phases = {
    coordinator: coordinatorRole(nobody).transitions,
    member: memberRole(nobody).transitions,
    router: routerRole(nobody).transitions,
  };
  export * as scenario from './tools/testing/simulator/src/scenario';
`;

/** @param patches further changes to the services, for example to inject a bug */
export async function bundlePrograms(workspace: string, outfile: string, patches: readonly Patch[]): Promise<void> {
  const setup = (builder: PluginBuild): void => {
    for (const [file, contents] of applyPatches(workspace, [...patches, ...hooks]))
      builder.onLoad({ filter: new RegExp(`${file}$`) }, () => ({ contents, loader: 'ts' }));
  };
  await build({
    stdin: { contents: SOURCE, resolveDir: workspace },
    absWorkingDir: workspace,
    outfile,
    bundle: true,
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    external: [...listRegistryPackages(workspace), 'simulator/hooks'],
    tsconfig: join(workspace, 'tsconfig.base.json'),
    // The services look for their worker script and dashboard next to this URL. The simulation needs neither file.
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(outfile).href) },
    sourcemap: 'inline',
    logLevel: 'error',
    plugins: [{ name: 'patches', setup }],
  }).finally(stop);
}

/**
 * @param require resolves the bundle's imports
 * @param globals values that shadow the globals of the same name
 */
export function loadPrograms<Scenario>(
  bundle: string,
  require: (name: string) => unknown,
  globals: Readonly<Record<string, unknown>>,
): Programs<Scenario> {
  const module = { exports: {} };
  const names = ['require', 'module', 'exports', ...Object.keys(globals)];
  const run = compileFunction(readFileSync(bundle, 'utf8'), names, { filename: bundle });
  Reflect.apply(run, undefined, [require, module, module.exports, ...Object.values(globals)]);
  return module.exports as Programs<Scenario>;
}
