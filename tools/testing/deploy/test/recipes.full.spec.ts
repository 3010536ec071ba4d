/** Checks the recipes' settings for routing, and runs the nodes that replicas share. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { findContainers, getEnvironment, helm, releasedValues, renderChart, sharedValues, values } from '../src/chart';
import { sharedCompose } from '../src/compose';
import { CLI, workspace } from '../src/files';
import { getImageEnvironment } from '../src/image-environment';

type Environment = Readonly<Record<string, string>>;

const TOKEN = 'the-token-of-all-replicas';
const root = mkdtempSync(join(tmpdir(), 'secagg-recipes-'));
const launcher = new Launcher();
let composeNode: ServiceProcess;

/** Starts a node with the paths of its container moved into a new directory. */
function startNode(name: string, environment: Environment, wrap: (run: readonly string[]) => string[]) {
  const cwd = join(root, name, 'var/lib/secagg');
  mkdirSync(cwd, { recursive: true, mode: 0o700 });
  const relocated = Object.entries(environment).map(
    ([key, value]) => [key, value.replace(/^\//, `${root}/${name}/`)] as const,
  );
  const ports = { SECAGG_PORT: '0', SECAGG_MONITOR_PORT: '' };
  return launcher.spawn({
    name,
    script: CLI,
    cwd,
    wrap,
    environment: { ...Object.fromEntries(relocated), ...ports },
  });
}

/** Returns the HTTP statuses that a proxy gets with the right token and with a wrong one. */
async function callAsProxy(node: ServiceProcess, proxy: Environment = {}): Promise<unknown[]> {
  // A node that listens only on 127.0.0.1 does not respond at this address.
  const url = `http://127.0.0.2:${await node.port}/v1/rank/usage`;
  const call = (token: string) =>
    new Promise((resolve, reject) => {
      const headers = { host: new URL(proxy.ROUTER_NODE_URL).host, authorization: `Bearer ${token}` };
      get(url, { headers, agent: false }, (response) => resolve(response.resume().statusCode)).on('error', reject);
    });
  return [await call(TOKEN), await call('another-token-of-some-length')];
}

beforeAll(async () => {
  const { environment, command = [] } = sharedCompose.services.node;
  const wrap = (run: readonly string[]) => [...run, ...command];
  composeNode = startNode('compose', { ...environment, SECAGG_TOKEN: TOKEN }, wrap);
  await composeNode.port;
}, 120_000);
afterAll(async () => {
  await launcher.stopAll();
  rmSync(root, { recursive: true, force: true });
});

it.each([
  'docs/guide/use-the-libraries.md',
  'docs/reference/connect-your-router.md',
  'examples/embedded-node/main.mjs',
])('sends what the ceiling needs in the rankings of %s', (file) => {
  const text = readFileSync(join(workspace, file), 'utf8');
  const requests = text.match(/node\.rank\(.*?\);|"candidates":.*?\}'?\n(?=```| {4}\w)/gs) ?? [];
  expect(requests).not.toEqual([]);
  for (const request of requests) expect(request).toMatch(/default_model.*prices/s);
});

describe('the shared node in Compose', () => {
  it.each(['proxy-0', 'proxy-1'])('accepts %s only with the token', async (name) =>
    expect(await callAsProxy(composeNode, sharedCompose.services[name].environment)).toEqual([200, 401]),
  );

  it('reports its status with --token-file', async () => {
    const token = join(root, 'token');
    writeFileSync(token, TOKEN, { mode: 0o600 });
    const args = [CLI, 'status', `http://127.0.0.1:${await composeNode.port}`, '--token-file', token];
    expect(execFileSync(process.execPath, args, { encoding: 'utf8' })).toMatch(/^node standalone: well/);
  });
});

(helm === undefined ? describe.skip : describe)('the Helm chart', () => {
  const findNodes = (...args: string[]) => findContainers(renderChart(...args), 'router-node');

  it('gives every node a ceiling and a veto', () => {
    const variables = { SECAGG_MAX_COST_RATIO: '2', SECAGG_FLEET_ADVICE: 'verify' };
    const nodes = [...findNodes(...values), ...findNodes(...sharedValues)];
    expect(nodes.map(getEnvironment)).toMatchObject(Array.from({ length: 5 }, () => variables));
  });

  it.each([
    ['nodes[0].env.SECAGG_MAX_COST_RATIO=1', ['1']],
    ['nodes[0].env.SECAGG_CONFIG=/etc/own.json', []],
    ['node.maxCostRatio=null', ['']],
  ])("respects the operator's choice of %s", (choice, expected) => {
    const [{ env = [] }] = findNodes(...releasedValues, '--set', choice);
    expect(env.filter(({ name }) => name === 'SECAGG_MAX_COST_RATIO').map(({ value }) => value)).toEqual(expected);
  });

  it.each([
    ['sidecar', values, { subPath: 'judge' }],
    ['shared node', sharedValues, {}],
  ])("puts the judge's spend file on a writable volume with a %s", (_, args, options) => {
    const [proxy] = findContainers(renderChart(...args), 'litellm');
    const mountPath = dirname(getEnvironment(proxy).ROUTER_NODE_JUDGE_SPEND_FILE);
    expect(proxy.volumeMounts).toContainEqual({ name: 'data', mountPath, ...options });
  });

  it.each(['shared.tokenSecret=', 'shared=true'])('rejects a shared node with %s', (choice) =>
    expect(() => renderChart(...sharedValues, '--set', `nodes[0].${choice}`)).toThrow('tokenSecret is required'),
  );

  it.each([
    ['without a fleet', 'nodes[0].standalone=true'],
    [
      'in a fleet',
      `nodes[0].standalone=false,nodes[0].cluster=${'ab'.repeat(32)},node.coordinatorUrl=unix:${root}/down`,
    ],
  ])('runs a shared node %s that requires the token', async (name, choice) => {
    const resources = renderChart(...sharedValues, '--set', choice);
    const [node, proxy] = ['router-node', 'litellm'].map((kind) => getEnvironment(findContainers(resources, kind)[0]));
    for (const [variable, path] of Object.entries(node).filter(([key]) => key.endsWith('_FILE'))) {
      mkdirSync(dirname(join(root, name, path)), { recursive: true });
      const content = variable === 'SECAGG_TOKEN_FILE' ? TOKEN : randomBytes(32).toString('hex');
      writeFileSync(join(root, name, path), `${content}\n`, { mode: 0o440 });
    }
    const service = startNode(name, { ...getImageEnvironment('router-node'), ...node }, (run) => [
      ...run,
      'router-node',
    ]);
    expect(await callAsProxy(service, proxy)).toEqual([200, 401]);
    const { hostname, port } = new URL(proxy.ROUTER_NODE_URL);
    const target = resources.find(({ kind, metadata }) => kind === 'Service' && metadata.name === hostname);
    expect(target?.spec).toMatchObject({ ports: [{ name: 'monitor' }, { port: Number(port) }] });
  });
});
