/** Tests `secagg doctor --litellm` against a real LiteLLM proxy and a real node, with faults injected between them. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { forwardRequest, type ProxiedAnswer, type ProxiedRequest, TestProxy } from '@secagg/fixtures/proxy';
import { deployment, HOOK_CALLBACK, type Litellm, litellmProgram, startLitellm } from '@secagg/sandbox/litellm';
import { freePort } from '@secagg/test-support/ports';
import { type Behaviour, type Provider, startProvider } from '@secagg/mock-services/provider';
import { eventually } from '@secagg/test-support/wait';
import { type Finding } from '../../apps/cli/src/doctor/finding';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { setUpManually } from '../support/manual-setup';

if (litellmProgram === undefined) process.stderr.write('SKIPPED: LiteLLM is not installed (.ci/install-programs)\n');

const KEY = 'sk-secret-1234';
const TOKEN = 'secret-token-of-the-node';
const originalEnvironment = { ...process.env };

describe('secagg doctor --litellm', () => {
  it.each([
    [['--litellm', 'localhost:PORT'], {}, 'http:// or https://'],
    [['--litellm', 'http://user:secret@127.0.0.1:PORT'], {}, 'must not contain credentials'],
    [['--litellm', 'http://127.0.0.1:PORT'], { LITELLM_KEY: 'secret\nsecret' }, 'LITELLM_KEY must contain one key'],
    [['--node', 'http://127.0.0.1:PORT'], {}, 'need --litellm'],
  ])('rejects %j without printing a secret', async (args, environment, message) => {
    process.env = { ...originalEnvironment, ...environment };
    const port = String(await freePort());
    const { status, err } = await secagg('doctor', ...args.map((arg) => arg.replace('PORT', port)));
    expect([status, err]).toEqual([2, expect.stringContaining(message)]);
    expect(err).not.toContain('secret');
  });
});

(litellmProgram === undefined ? describe.skip : describe)('with a real proxy and node', () => {
  let fleet: Fleet;
  let litellm: Litellm;
  let provider: Provider;
  let link: TestProxy;
  let nodeUrl: string;
  let behaviour: Behaviour;
  /** Handles the hook's requests to the node. */
  let intercept: (request: ProxiedRequest) => Promise<ProxiedAnswer | undefined>;
  const forwarded: Promise<ProxiedAnswer>[] = [];
  const forward = (request: ProxiedRequest) => {
    const response = forwardRequest(request, nodeUrl);
    forwarded.push(response);
    return response;
  };
  const interceptPath = (path: string, handle: typeof intercept) => {
    intercept = (request) => (request.path === path ? handle(request) : forward(request));
  };
  const reply = (status: number): ProxiedAnswer => ({ status, body: Buffer.from('{}') });

  /** Runs the doctor, checks the rules that apply to every run, and returns the findings after `versions`. */
  async function doctor(args: readonly string[] = [], environment: Readonly<Record<string, string>> = {}) {
    // The doctor compares counters, so it would mistake an earlier call's report for its own.
    await Promise.allSettled(forwarded.splice(0));
    const defaults = { LITELLM_KEY: KEY, ROUTER_NODE_URL: nodeUrl, ROUTER_NODE_TOKEN: TOKEN };
    process.env = { ...originalEnvironment, ...defaults, ...environment };
    const { status, out, err } = await secagg('doctor', '--json', '--litellm', litellm.url, ...args);
    expect(err).toBe('');
    expect(out).not.toContain('secret');
    const findings = (JSON.parse(out) as { findings: Finding[] }).findings.slice(1);
    const faults = findings.filter(({ state }) => state === 'fault');
    expect(status).toBe(faults.length === 0 ? 0 : 1);
    return { checks: findings.filter(({ severity }) => !severity).map(({ check }) => check), faults };
  }
  const faultWith = (check: string, action: string) => [{ check, action: expect.stringContaining(action) as string }];

  beforeAll(async () => {
    fleet = new Fleet(['r1', 'r2', 'r3', 'r4']);
    provider = await startProvider(() => behaviour);
    link = await TestProxy.start((request) => intercept(request));
    await setUpManually(fleet, ['--committee', '4', '--threshold', '2']);
    writeFileSync(fleet.at('token'), TOKEN, { mode: 0o600 });
    await fleet.startNode('r1', {
      SECAGG_TOKEN_FILE: fleet.at('token'),
      SECAGG_COORDINATOR_URL: `http://127.0.0.1:${await freePort()}`,
    });
    nodeUrl = fleet.node('r1').url;
    litellm = await startLitellm({
      folder: fleet.at('litellm'),
      config: {
        model_list: [deployment('small', provider.url), deployment('large', provider.url)],
        general_settings: { master_key: KEY },
        litellm_settings: { callbacks: [HOOK_CALLBACK] },
        router_settings: { model_group_alias: { best: 'small' }, num_retries: 0, disable_cooldowns: true },
      },
      modules: [resolve(__dirname, '../../deploy/litellm/secagg_router.py')],
      // The default of 50 ms would make the tests depend on the speed of the machine.
      environment: { ROUTER_NODE_URL: link.origin, ROUTER_NODE_TOKEN: TOKEN, ROUTER_NODE_TIMEOUT_MS: '10000' },
    });
  });
  beforeEach(async () => {
    behaviour = 'OK';
    intercept = forward;
    // After a failed ranking, the hook leaves the node alone for a second.
    await eventually('a healthy setup', async () => (await doctor()).faults.length === 0);
    provider.calls.length = 0;
  });
  afterAll(async () => {
    process.env = originalEnvironment;
    await litellm?.process.stop();
    provider?.close();
    await link?.stop();
    await fleet.close();
  });

  it('follows one small call from the proxy to the node', async () => {
    expect(await doctor()).toEqual({
      checks: ['litellm', 'node', 'litellm_hook', 'litellm_routing', 'litellm_report'],
      faults: [],
    });
    expect(provider.calls).toMatchObject([{ max_tokens: 16 }]);
  });

  it('reads the key and token from files, and accepts a /v1 URL', async () => {
    writeFileSync(fleet.at('key'), `\ufeff${KEY}\r\n`, { mode: 0o600 });
    const files = ['--litellm-key-file', fleet.at('key'), '--token-file', fleet.at('token')];
    const args = ['--litellm', `${litellm.url}/v1/`, '--node', nodeUrl, ...files];
    expect((await doctor(args, { LITELLM_KEY: 'sk-other' })).faults).toEqual([]);
  });

  it("finds the node and its token in the node's own settings", async () => {
    const settings = {
      SECAGG_ID: 'r1',
      SECAGG_CLUSTER: fleet.cluster,
      SECAGG_PORT: new URL(nodeUrl).port,
      SECAGG_TOKEN_FILE: fleet.at('token'),
    };
    expect((await doctor([], { ...settings, ROUTER_NODE_URL: '', ROUTER_NODE_TOKEN: '' })).faults).toEqual([]);
  });

  it.each<[string, () => Promise<string[]> | string[], string]>([
    ['litellm_unreachable', async () => ['--litellm', `http://127.0.0.1:${await freePort()}`], 'start the proxy'],
    ['litellm_not_a_proxy', () => ['--litellm', nodeUrl], 'base URL'],
    ['node_unreachable', async () => ['--node', `http://127.0.0.1:${await freePort()}`], 'start the node'],
    // ROUTER_NODE_TOKEN must not be sent to a URL from the command line.
    ['node_token', () => ['--node', nodeUrl], '--token-file'],
    ['litellm_hook_missing', () => ['--litellm-model', 'unknown'], 'secagg litellm init'],
  ])('reports %s without a paid call', async (check, getArgs, action) => {
    expect((await doctor(await getArgs())).faults).toMatchObject(faultWith(check, action));
    expect(provider.calls).toEqual([]);
  });

  it.each(['', 'sk-wrong-secret', 'wrong-secret'])('reports that the proxy rejects the key %j', async (key) => {
    const { faults } = await doctor([], { LITELLM_KEY: key });
    expect(faults).toMatchObject(faultWith('litellm_key_rejected', 'LITELLM_KEY'));
  });

  it('reports a model that the proxy answers without the hook', async () => {
    const { faults } = await doctor(['--litellm-model', 'small']);
    expect(faults).toMatchObject(faultWith('litellm_hook_missing', 'secagg litellm init'));
  });

  it("reports a provider's error without quoting it", async () => {
    behaviour = { status: 401, message: 'Incorrect API key: provider-secret' };
    expect((await doctor()).faults).toMatchObject(faultWith('litellm_call_failed', "proxy's log"));
  });

  it('reports a hook that cannot reach the node', async () => {
    interceptPath('/v1/rank', () => Promise.resolve(undefined));
    expect((await doctor()).faults).toMatchObject(faultWith('litellm_not_routed', 'ROUTER_NODE_URL'));
  });

  it('reports a ranking that does not reach the hook', async () => {
    interceptPath('/v1/rank', (request) => forward(request).then(() => reply(504)));
    expect((await doctor()).faults).toMatchObject(faultWith('litellm_ranking_late', 'ROUTER_NODE_TIMEOUT_MS'));
  });

  it('reports a report that does not arrive', async () => {
    interceptPath('/v1/ingest/litellm', () => Promise.resolve(reply(202)));
    const { faults } = await doctor(['--wait-s', '1']);
    expect(faults).toMatchObject(faultWith('litellm_report_missing', '/v1/ingest/litellm'));
  });

  it('reports a report that the node does not store', async () => {
    interceptPath('/v1/ingest/litellm', (request) =>
      forward({ ...request, body: Buffer.from('[{}]'.padEnd(request.body.length)) }),
    );
    expect((await doctor(['--wait-s', '5'])).faults).toMatchObject(faultWith('litellm_report_discarded', '--force'));
  });
});
