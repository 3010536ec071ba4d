/**
 * The entry point of `import 'secagg'`. Each service is loaded on first use, from the same bundle as its executable.
 */
import { type ServiceOptions, type Settings } from '@secagg/host/service-types';
import { type CoordinatorSettings } from '../../coordinator/src/config';
import { type Coordinator } from '../../coordinator/src/handle';
import { type RouterNodeSettings } from '../../router-node/src/config';
import { type RouterNode } from '../../router-node/src/handle';

/**
 * Loads the `fetch` of Node.js. If a service loads undici first, undici installs its own global dispatcher, and the
 * application's `fetch` then rejects a Content-Length header or loses HTTP/2. A bundler may drop a plain property read.
 */
function loadHostFetch(): void {
  Reflect.get(globalThis, 'Response');
}

/**
 * Starts a node inside this process. The promise resolves once the node listens and accepts observations, even if the
 * coordinator is unreachable. The node installs no signal handlers and never exits the process.
 * @param settings The path of a configuration file, or an object with the same fields.
 * @throws an error that names the setting, file or port at fault, after closing everything that was opened
 * @example
 * ```ts
 * import { startRouterNode } from 'secagg';
 *
 * // `secagg join` writes this file.
 * const node = await startRouterNode({ configFile: 'router-0/router-node.json', port: 0 });
 * const prices = {
 *   'gpt-4o': { input_usd_per_token: 2.5e-6, output_usd_per_token: 10e-6 },
 *   'gpt-4o-mini': { input_usd_per_token: 0.15e-6, output_usd_per_token: 0.6e-6 },
 * };
 * const ranking = await node.rank({ task: 'code', candidates: Object.keys(prices), default_model: 'gpt-4o', prices });
 * // Call `ranking.best` here.
 * await ranking.observe({ success: true, latency_s: 1.2 });
 * await node.close();
 * ```
 */
export async function startRouterNode(
  settings: Settings<RouterNodeSettings>,
  options?: ServiceOptions,
): Promise<RouterNode> {
  loadHostFetch();
  const service = await import('../../router-node/src/service');
  return service.startRouterNode(settings, options);
}

/**
 * Starts a coordinator inside this process. The promise resolves once the coordinator listens. The coordinator installs
 * no signal handlers and never exits the process.
 * @param settings The path of a configuration file, or an object with the same fields.
 * @throws an error that names the setting, file or port at fault, after closing everything that was opened
 * @example
 * ```ts
 * import { startCoordinator } from 'secagg';
 *
 * // `secagg fleet init --coordinator URL` writes this file.
 * const coordinator = await startCoordinator('fleet/parties/coordinator/coordinator.json');
 * console.log(coordinator.url);
 * await coordinator.close();
 * ```
 */
export async function startCoordinator(
  settings: Settings<CoordinatorSettings>,
  options?: ServiceOptions,
): Promise<Coordinator> {
  loadHostFetch();
  const service = await import('../../coordinator/src/service');
  return service.startCoordinator(settings, options);
}
