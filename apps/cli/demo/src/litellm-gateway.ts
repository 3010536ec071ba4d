/** One gateway for the LiteLLM demos: a real node and real LiteLLM proxies in front of a mock provider. */
import { type RouterNodeClient } from '@secagg/client';
import { deployment, HOOK_CALLBACK, type Litellm } from '@secagg/sandbox/litellm';
import { type Scripts } from '@secagg/sandbox/process-fleet';
import { type Behaviour, type Provider, startProvider } from '@secagg/mock-services/provider';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { eventually } from '@secagg/test-support/wait';
import { DemoFleet } from './demo-fleet';
import { parseOptions } from './options';
import { makePlan } from './plan';

export const GATEWAY_MODELS = ['primary', 'backup', 'reserve'] as const;
export const GATEWAY_HEADERS = { authorization: 'Bearer sk-demo' };
const FLEET = ['--routers', '1', '--committee', '1', '--threshold', '1'];

interface ProxyOptions {
  /** The path of deploy/litellm/secagg_router.py. Without it, the proxy runs without the hook. */
  readonly callback?: string;
  readonly workers?: number;
  /** Additional settings for the hook. */
  readonly environment?: Readonly<Record<string, string>>;
}

export class LitellmGateway {
  /** How each model responds. By default it answers. */
  behaviours: Record<string, Behaviour> = {};
  provider!: Provider;
  node!: RouterNodeClient;
  nodeUrl = '';
  private readonly fleet: DemoFleet;

  constructor(scripts: Scripts) {
    const options = parseOptions(FLEET);
    const rows = GATEWAY_MODELS.map((model) => ({ model, task: 'general', success: true, latency_s: 1 }));
    this.fleet = new DemoFleet(options, makePlan(rows, options, { largestPair: REQUESTS_PER_PAIR.several }), scripts);
  }

  async start(): Promise<void> {
    this.provider = await startProvider(({ model }) => this.behaviours[model] ?? `An answer from ${model}.`);
    await this.fleet.start([]);
    const [id] = this.fleet.routers;
    this.node = this.fleet.router(id);
    this.nodeUrl = await this.fleet.launcher.get(id).url;
  }

  startProxy({ callback, workers = 1, environment }: ProxyOptions): Promise<Litellm> {
    return this.fleet.startProxy(this.fleet.routers[0], {
      config: {
        model_list: GATEWAY_MODELS.map((model) => deployment(model, this.provider.url)),
        general_settings: { master_key: GATEWAY_HEADERS.authorization.slice('Bearer '.length) },
        litellm_settings: { callbacks: callback ? [HOOK_CALLBACK] : [] },
        // Retries cannot help during a total outage, and their back-off would only slow the demo down.
        router_settings: { model_group_alias: { best: GATEWAY_MODELS[0] }, num_retries: 0 },
      },
      modules: callback ? [callback] : [],
      environment,
      workers,
    });
  }

  /** Reports 300 calls for each model at a task, with the given success rates, and waits until the node uses them. */
  async seedHistory(task: string, successRates: readonly number[]): Promise<void> {
    const rows = GATEWAY_MODELS.flatMap((model, index) =>
      // Failures come first, so that the history does not end in an outage.
      Array.from({ length: 300 }, (_, i) => ({
        model,
        task,
        success: i >= 300 * (1 - successRates[index]),
        latency_s: 1,
      })),
    );
    await this.post('/v1/observations', rows);
    await eventually('the node to use the history', async () => {
      const { ranking } = await this.node.rank({ task, candidates: [...GATEWAY_MODELS] });
      return ranking.every(({ state, health }) => state === 'usable' && health === 'healthy');
    });
  }

  /** @throws if the node rejects the request */
  async post(path: string, body: unknown): Promise<void> {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${this.fleet.token}` };
    const response = await fetch(`${this.nodeUrl}${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`the node rejected ${path} with status ${response.status}: ${text}`);
  }

  async stop(): Promise<void> {
    // A proxy does not exit while it waits for a call that hangs.
    this.provider?.close();
    await this.fleet.stop();
    this.fleet.removeFiles();
  }
}
