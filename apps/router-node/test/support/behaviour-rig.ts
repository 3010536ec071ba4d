/**
 * Runs many cases of the behaviour table against one mock provider and one real node. A relay in front of the node gives
 * each case its own model names, so that the failures of one case cannot open a breaker for the next.
 */
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { freePort, listen } from '@secagg/test-support/ports';
import { type Provider, startProvider } from '@secagg/mock-services/provider';
import { eventually } from '@secagg/test-support/wait';
import { type BehaviourRow, type Outcome } from './behaviour-table';
import { NodeFleet } from './fleet';
import { TestNode } from './test-node';

/** The observations of the caller and the node in one case. */
interface Observed extends Omit<Outcome, 'counts'> {
  /** One of the values of an outcome, or the number of calls if the node counted several. */
  readonly counts: string;
}

/** The client must use `id` as the prompt and as the task, and offer the models `first-FAMILY` and `backup-FAMILY`. */
export interface Case {
  readonly id: string;
  readonly family: string;
  readonly row: BehaviourRow;
  readonly signal: AbortSignal;
}

/** Makes one call. Resolves to all the text that the caller received, and whether the call failed. */
export type Client = (testCase: Case) => Promise<{ text: string; hasFailed: boolean }>;

interface CaseState extends Case {
  readonly controller: AbortController;
  readonly calledModels: string[];
  /** For each report, the model and whether the node counted the call. */
  readonly reports: { model: string; isCounted: boolean }[];
}

const CASE_ID = /case-\d+/;
const MODEL_NAME = /"((?:first|backup)-[a-z]+)"/g;

export class BehaviourRig {
  provider!: Provider;
  nodeUrl = '';
  private node!: TestNode;
  private fleet!: NodeFleet;
  private readonly cases = new Map<string | undefined, CaseState>();
  /** The node's status since the latest report. It is reused, because it lists hundreds of models. */
  private status: ReturnType<TestNode['client']['status']> | undefined;
  private readonly relay = createServer((request, response) => {
    void text(request)
      .then((body) => this.forward(request.url ?? '', body))
      .catch(() => [503, '{}'] as const)
      .then(([status, body]) => response.writeHead(status, { 'content-type': 'application/json' }).end(body));
  });

  async start(): Promise<void> {
    this.fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
    this.node = await TestNode.start(
      this.fleet.environment('router-0', await freePort(), { SECAGG_LOG_LEVEL: 'silent' }),
    );
    this.relay.keepAliveTimeout = 600_000;
    this.nodeUrl = await listen(this.relay);
    this.provider = await startProvider((call) => {
      const state = this.findCase(JSON.stringify(call));
      state?.calledModels.push(call.model);
      if (!state || call.model.startsWith('backup')) return 'I am backup';
      if (state.row.endedBy === 'caller') state.controller.abort();
      return state.row.behaviour;
    });
  }

  async stop(): Promise<void> {
    this.provider?.close();
    this.relay.close();
    this.relay.closeAllConnections();
    await this.node?.stop();
    this.fleet?.remove();
  }

  /** Makes the call. The returned function waits for the reports, and resolves to what was observed. */
  async run(row: BehaviourRow, family: string, client: Client): Promise<() => Promise<Observed>> {
    const [id, controller] = [`case-${this.cases.size}`, new AbortController()];
    const state: CaseState = { id, family, row, controller, signal: controller.signal, calledModels: [], reports: [] };
    this.cases.set(id, state);
    const received = await client(state).catch((error: unknown) => {
      if (!controller.signal.aborted) throw error;
    });
    const result = received && !controller.signal.aborted ? classifyResult(received) : 'aborted';
    return async () => {
      const { calledModels, reports } = state;
      const isReported = (model: string) => reports.some((report) => report.model === model);
      await eventually(`the reports (result: ${result})`, () => [`first-${family}`, ...calledModels].every(isReported));
      const fallsBack = calledModels.includes(`backup-${family}`);
      const [counts, backup] = await Promise.all(['first', 'backup'].map((model) => this.readCount(state, model)));
      expect(backup).toBe(fallsBack ? 'success' : 'ignored');
      return { result, fallsBack, counts };
    };
  }

  private async readCount({ id, family, reports }: CaseState, position: string): Promise<string> {
    const name = `${position}-${family}`;
    const counted = reports.filter(({ model, isCounted }) => model === name && isCounted).length;
    if (counted !== 1) return counted === 0 ? 'ignored' : `${counted} calls`;
    const readHealth = async () => {
      const { routing } = await (this.status ??= this.node.client.status());
      const health = routing?.models.find(({ model }) => model === `${name}.${id}`);
      if (!health) this.status = undefined;
      return health;
    };
    await eventually(`the health of ${name}`, async () => (await readHealth()) !== undefined);
    return (await readHealth())?.recent_failures === 0 ? 'success' : 'failure';
  }

  private findCase(content: string): CaseState | undefined {
    return this.cases.get(CASE_ID.exec(content)?.[0]);
  }

  private async forward(path: string, body: string): Promise<readonly [number, string]> {
    if (path === '/v1/ingest/litellm') {
      for (const row of JSON.parse(body) as { model_group: string }[]) {
        const state = this.findCase(JSON.stringify(row));
        // LiteLLM keeps waiting after the caller has left, so the hook's timeout can still report a real failure.
        if (state?.signal.aborted && state.reports.length > 0) continue;
        const [, answer] = await this.post(path, [row], state);
        this.status = undefined;
        const { accepted, rejected = [] } = JSON.parse(answer) as { accepted: number; rejected?: unknown[] };
        if (rejected.length === 0) state?.reports.push({ model: row.model_group, isCounted: accepted > 0 });
      }
      return [202, '{}'];
    }
    const state = this.findCase(body);
    const candidates = state && [`first-${state.family}`, `backup-${state.family}`];
    return this.post(
      path,
      { ...JSON.parse(body), ...(candidates && { candidates, default_model: candidates[0] }) },
      state,
    );
  }

  private async post(path: string, body: object, state: Case | undefined): Promise<readonly [number, string]> {
    const suffix = state ? `.${state.id}` : '';
    const response = await fetch(`http://127.0.0.1:${this.node.port}${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body).replace(MODEL_NAME, `"$1${suffix}"`),
    });
    return [response.status, (await response.text()).replaceAll(suffix, '')];
  }
}

function classifyResult({ text: received, hasFailed }: Awaited<ReturnType<Client>>): Outcome['result'] {
  if (received.includes('The beginning')) return 'partial';
  if (hasFailed) return 'error';
  return (/I am (first|backup)/.exec(received)?.[1] as Outcome['result'] | undefined) ?? 'empty';
}
