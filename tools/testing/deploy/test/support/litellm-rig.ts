/** A real LiteLLM proxy with the hook, between a mock provider and a mock node that the tests control. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { callLitellm, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { listen } from '@secagg/test-support/ports';
import { type Behaviour, type Provider, startProvider } from '@secagg/mock-services/provider';
import { eventually } from '@secagg/test-support/wait';
import { deployPath, run } from '../../src/files';

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');
export const describeWithLitellm = litellmProgram === undefined ? describe.skip : describe;

/** Runs files in deploy/litellm/tests. Returns `passed`, or else pytest's report. */
export function runPytest(names: readonly string[], program = litellmProgram ?? ''): string {
  const python = join(dirname(program), 'python');
  const { status, output } = run(python, [
    '-m',
    'pytest',
    '--tb=short',
    '--show-capture=no',
    ...names.map((name) => deployPath('litellm', 'tests', name)),
  ]);
  return status === 0 ? 'passed' : output;
}

export const MASTER_KEY = 'sk-master';
const NODE_TOKEN = 'a-token-for-the-test';

export const ROUTES = ['/v1/chat/completions', '/v1/completions', '/v1/messages', '/v1/responses'] as const;
export type Route = (typeof ROUTES)[number];

/** Text, or a list of parts in the format of the route. */
type Content = string | object[];
type Messages = readonly { readonly role: string; readonly content: Content }[];
type PromptFields =
  | { readonly prompt: Content }
  | { readonly input: Messages }
  | { readonly messages: Messages; readonly max_tokens?: number };

/** Returns the fields that carry a prompt on a route. */
export function promptFor(route: Route, content: Content): PromptFields {
  if (route === '/v1/completions') return { prompt: content };
  const messages = [{ role: 'user', content }];
  if (route === '/v1/responses') return { input: messages };
  return route === '/v1/messages' ? { messages, max_tokens: 50 } : { messages };
}

interface RankReply {
  readonly best: string;
  readonly task: string;
  readonly task_origin: string;
  readonly ranking: readonly { readonly model: string; readonly state: string }[];
  readonly ranking_id: string;
  readonly reason: string;
  readonly score_requested: boolean;
}

interface Problem {
  readonly detail?: string;
}

interface RankRequest {
  readonly [field: string]: unknown;
  readonly candidates: readonly string[];
  readonly task?: string;
  readonly conversation?: { readonly opening: string; readonly continues?: string[] };
}

interface Row {
  readonly [field: string]: unknown;
  readonly status: string;
  readonly model_group: string;
  readonly litellm_call_id: string;
  readonly request_tags: readonly string[];
  readonly secagg: {
    readonly [field: string]: unknown;
    readonly outcome?: string;
    readonly returned_ids?: string[];
    readonly response_ids?: string[];
  };
}

const defaultNode = () => ({
  /** The node ranks these models first, and the other candidates in the order of the request. */
  preferred: ['large'],
  state: 'usable',
  /** Whether the node requests a score if the gateway offers one. */
  wantsScore: true,
  rankDelayMs: 0,
  rankStatus: 200,
  ingestDelayMs: 0,
  ingestStatus: 202,
});

export class LitellmRig {
  litellm!: Litellm;
  provider!: Provider;
  node = defaultNode();
  /** How each model responds. By default it states its name. */
  behaviours: Record<string, Behaviour> = {};
  rankRequests: RankRequest[] = [];
  readonly rows: Row[] = [];
  readonly scores: { id: string; quality: number }[] = [];
  readonly warnings: { code: string; detail: string; action: string; count: number }[] = [];
  /** Starts another proxy with the same files, which replaces `litellm`. */
  start!: (workers?: number) => Promise<void>;

  /** Registers the hooks that start the proxy once, and reset the mocks before each test. */
  constructor(configure: (providerUrl: string) => object, environment: Readonly<Record<string, string>> = {}) {
    const folder = mkdtempSync(join(tmpdir(), 'secagg-litellm-'));
    const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
      void json(request).then(async (body) => {
        const [status, answer] =
          request.headers.authorization !== `Bearer ${NODE_TOKEN}`
            ? [401, {}]
            : await (request.url === '/v1/rank' ? this.rank(body as RankRequest) : this.ingest(request.url, body));
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
      });
    });
    beforeAll(async () => {
      this.provider = await startProvider(({ model }) => this.behaviours[model] ?? `I am ${model}`);
      const nodeUrl = await listen(server);
      this.start = async (workers) => {
        this.litellm = await startLitellm({
          workers,
          folder,
          config: configure(this.provider.url),
          modules: [deployPath('litellm', 'secagg_router.py'), join(__dirname, 'litellm_fixtures.py')],
          environment: {
            ROUTER_NODE_URL: nodeUrl,
            ROUTER_NODE_TOKEN: NODE_TOKEN,
            // The default of 50 ms would make the tests depend on the speed of the machine.
            ROUTER_NODE_TIMEOUT_MS: '60000',
            ...environment,
          },
        });
      };
      await this.start();
      this.node.wantsScore = false;
      await eventually('the first ranking', async () => (await this.chat()).reason === 'ranked');
    });
    beforeEach(() => {
      this.node = defaultNode();
      this.behaviours = {};
      this.rankRequests = [];
      this.provider.calls.length = 0;
    });
    afterAll(async () => {
      await this.litellm?.process.stop();
      this.provider?.close();
      server.close();
      server.closeAllConnections();
      rmSync(folder, { recursive: true, force: true });
    });
  }

  /** Calls `best` with the master key, unless the arguments name another model or key. */
  call(path: string, body: object, headers: Readonly<Record<string, string>> = {}) {
    const authorization = `Bearer ${MASTER_KEY}`;
    return callLitellm(this.litellm, path, { model: 'best', ...body }, { authorization, ...headers });
  }

  chat(body: object = {}, headers?: Readonly<Record<string, string>>) {
    return this.call(
      '/v1/chat/completions',
      { ...promptFor('/v1/chat/completions', 'Write a poem.'), ...body },
      headers,
    );
  }

  /** The models that the provider has been asked for during this test. */
  get calledModels(): string[] {
    return this.provider.calls.map(({ model }) => model);
  }

  /** Waits until `count` rows carry the tag. */
  async waitForRows(tag: string, count = 1): Promise<Row[]> {
    const find = () => this.rows.filter((row) => row.request_tags?.includes(tag));
    await eventually(`${count} reports with the tag ${tag}`, () => find().length >= count);
    return find();
  }

  private async rank(request: RankRequest): Promise<[status: number, body: RankReply | Problem]> {
    const { preferred, state, wantsScore, rankDelayMs, rankStatus } = this.node;
    this.rankRequests.push(request);
    await pause(rankDelayMs, undefined, { ref: false });
    const { candidates, task = 'writing' } = request;
    if (task.includes(':')) return [422, {}];
    const order = [...new Set([...preferred.filter((model) => candidates.includes(model)), ...candidates])];
    const ranking = order.map((model) => ({ model, state }));
    const answer = { best: order[0], task, task_origin: request.task ? 'given' : 'found', ranking, ranking_id: 'id-1' };
    return [rankStatus, { ...answer, reason: 'ranked', score_requested: wantsScore && request.can_score === true }];
  }

  private async ingest(
    path: string | undefined,
    body: unknown,
  ): Promise<[status: number, body: Record<string, never>]> {
    if (path === '/v1/warnings') {
      this.warnings.push(...(body as Pick<LitellmRig, 'warnings'>).warnings);
      return [204, {}];
    }
    await pause(this.node.ingestDelayMs);
    if (this.node.ingestStatus < 300) (path === '/v1/scores' ? this.scores : this.rows).push(...(body as never[]));
    return [this.node.ingestStatus, {}];
  }
}
