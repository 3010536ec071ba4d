/**
 * Starts each kind of service with a new user's settings, and requests every operation of its OpenAPI document on both
 * ports without credentials. Traffic and a round must not change any response, so a new route is covered too.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { RouterNodeClient } from '@secagg/client';
import { listRoutes, type OpenApiDocument } from '@secagg/fixtures/operations';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { freePort } from '@secagg/test-support/ports';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { setUpStandalone } from '../../apps/cli/src/features/standalone';
import { Fleet } from '../support/fleet';
import { type Environment, type Running } from '../support/services';

jest.setTimeout(300_000);

type Headers = Record<string, string>;

interface Described {
  readonly parameters: readonly { readonly name: string; readonly in: string; readonly required: boolean }[];
  readonly requestBody?: { readonly content: object };
}

interface Service {
  readonly origins: { readonly main: string; readonly monitor: string };
  readonly routes: readonly (Described & { readonly method: string; readonly path: string })[];
  /** The credential of the service's owner on the main port. */
  readonly owner: Headers;
  readonly scraper: Headers;
}

/** The responses by service, port and operation. */
type Responses = Record<string, { readonly status: number; readonly headers: Headers; readonly body: string }>;

const MODEL = 'confidential-model';
const TASK = 'chat';
const KINDS = ['coordinator', 'node', 'standalone', 'parent'] as const;
const SETTLE_MS = 30_000;

const fleet = new Fleet(['a', 'b', 'c']);
const services = new Map<string, Service>();
let initial: Responses;

const getService = (kind: string): Service => services.get(kind) as Service;
const readToken = (file: string): string => readFileSync(fleet.at(file), 'utf8').trim();
const authorise = (file: string): Headers => ({ authorization: `Bearer ${readToken(file)}` });

/** Starts a service with a monitor port, which is the only setting that differs from a new user's. */
async function addService(
  kind: string,
  tokenFiles: { readonly owner: string; readonly scraper: string },
  start: (environment: Environment) => Promise<Running>,
): Promise<void> {
  const port = await freePort();
  const { url } = await start({ SECAGG_MONITOR_HOST: '127.0.0.1', SECAGG_MONITOR_PORT: String(port) });
  const owner = authorise(tokenFiles.owner);
  const document = (await (
    await fetch(`${url}/openapi.json`, { headers: owner })
  ).json()) as OpenApiDocument<Described>;
  const origins = { main: url, monitor: `http://127.0.0.1:${port}` };
  services.set(kind, { origins, routes: listRoutes(document), owner, scraper: authorise(tokenFiles.scraper) });
}

/** Follows "Set up a parent" in docs/features/cohorts.md. */
async function startParent(monitor: Environment): Promise<Running> {
  await fleet.operate('identity create parent.key');
  writeFileSync(fleet.at('parent-token.key'), 'the-token-of-the-parent', { mode: 0o600 });
  const cohort = {
    fleet: fleet.name,
    cluster: fleet.cluster,
    coordinatorUrl: fleet.url,
    authorityKey: readToken('fleet/authority.pub'),
    tokenFile: fleet.at('login.key'),
  };
  const settings = { port: 0, dataDir: 'totals', identityKeyFile: 'parent.key', tokenFile: 'parent-token.key' };
  writeFileSync(fleet.at('parent.json'), JSON.stringify({ ...settings, cohorts: [cohort] }));
  const environment = { ...fleet.clock.environment, ...monitor, SECAGG_CONFIG: 'parent.json' };
  return fleet.services.spawn({ name: 'parent', script: findShippedProgram('parent'), cwd: fleet.root, environment });
}

/** Fills in the parameters with values that exist, so that a route without access control would respond with data. */
function formatTarget({ path, parameters }: Service['routes'][number]): string {
  const { cluster, name } = fleet;
  const known: Headers = {
    cluster,
    fleet: name,
    router: 'a',
    model: MODEL,
    task: TASK,
    pair: `${MODEL}:${TASK}`,
    wait_ms: '0',
  };
  const getValue = (parameter: string): string => known[parameter] ?? '1';
  const query = parameters
    .filter(({ name: parameter, in: where, required }) => where === 'query' && (required || parameter === 'wait_ms'))
    .map(({ name: parameter }) => `${parameter}=${getValue(parameter)}`);
  return `${path.replace(/\{(\w+)\}/g, (_, parameter: string) => getValue(parameter))}?${query.join('&')}`;
}

/**
 * The coordinator looks up the round of a signed message before it reads the message, so a stranger can learn that a
 * round exists, as the privacy reference states. Every other response of these operations is still compared.
 */
function hideRoundLookup(name: string, response: Responses[string]): Responses[string] {
  const isWrite = name.startsWith('coordinator main POST /v1/clusters/{cluster}/rounds/{round}/');
  const isLookup = /"detail":"(round 1 does not exist|invalid CBOR: unexpected end of input)"/.test(response.body);
  return isWrite && isLookup ? { status: 400, headers: {}, body: '' } : response;
}

async function requestEverything(getHeaders: (service: Service) => Headers = () => ({})): Promise<Responses> {
  const responses: Responses = {};
  for (const [kind, service] of services)
    for (const [port, origin] of Object.entries(service.origins))
      for (const route of service.routes) {
        const [type] = Object.keys(route.requestBody?.content ?? {});
        const response = await fetch(origin + formatTarget(route), {
          method: route.method,
          redirect: 'manual',
          headers: { ...getHeaders(service), ...(type && { 'content-type': type }) },
          body: type && '{}',
        });
        const { date: _, ...headers } = Object.fromEntries(response.headers);
        const name = `${kind} ${port} ${route.method} ${route.path}`;
        responses[name] = hideRoundLookup(name, { status: response.status, headers, body: await response.text() });
      }
  return responses;
}

/** Readiness can change briefly, for example after a skip of the clock, whereas a leak would last. */
async function expectInitialResponses(): Promise<void> {
  let latest: Responses = {};
  await pollUntil(async () => isDeepStrictEqual((latest = await requestEverything()), initial), SETTLE_MS);
  expect(latest).toEqual(initial);
}

beforeAll(async () => {
  await fleet.initialise({ options: `--models ${MODEL} --tasks ${TASK}` });
  const { token } = await fleet.operate('login add reader --file', fleet.at('logins'));
  writeFileSync(fleet.at('login.key'), String(token), { mode: 0o600 });
  await addService('coordinator', { owner: 'login.key', scraper: 'fleet/parties/coordinator/monitor.key' }, (monitor) =>
    fleet.startCoordinator({ ...monitor, SECAGG_LOGINS_FILE: fleet.at('logins') }),
  );
  await fleet.enrol();
  await addService('node', { owner: 'a/token.key', scraper: 'a/monitor.key' }, (monitor) =>
    fleet.startNode('a', monitor),
  );
  await setUpStandalone(fleet.at('alone'), undefined, {});
  await addService('standalone', { owner: 'alone/token.key', scraper: 'alone/monitor.key' }, (monitor) =>
    fleet.services.embed('router-node', fleet.at('alone', 'router-node.json'), { ...monitor, SECAGG_PORT: '0' }),
  );
  await addService('parent', { owner: 'parent-token.key', scraper: 'totals/monitor.key' }, startParent);
  await fleet.startNodes();
  await eventually('a committee', async () => (await fleet.client.currentEpoch()) !== undefined);
  for (const [kind, { origins }] of services)
    await eventually(`the ${kind} to be ready`, async () => (await fetch(`${origins.main}/readyz`)).ok);
  initial = await requestEverything();
});
afterAll(() => fleet.close());

describe('before any traffic', () => {
  it('receives no rejection of its parameters, which could hide a leak', () => {
    const reads = Object.entries(initial).filter(([name]) => name.includes(' GET '));
    expect(reads.length).toBeGreaterThan(100);
    expect(reads.filter(([, { status }]) => [400, 422, 429].includes(status))).toEqual([]);
  });

  it('names no model', () =>
    expect(Object.keys(initial).filter((name) => initial[name].body.includes(MODEL))).toEqual([]));

  it.each(KINDS)('rejects a scrape of the %s, but not its health checks', (kind) => {
    for (const port of ['main', 'monitor']) {
      const statuses = ['/metrics', '/healthz', '/readyz/store'].map(
        (path) => initial[`${kind} ${port} GET ${path}`].status,
      );
      expect([port, ...statuses]).toEqual([port, 401, 200, 200]);
    }
  });
});

describe('after traffic', () => {
  beforeAll(async () => {
    const rows = Array.from({ length: 1000 }, (_, i) => ({
      model: MODEL,
      task: TASK,
      success: i % 5 > 0,
      latency_s: 1,
    }));
    const alone = new RouterNodeClient({
      url: getService('standalone').origins.main,
      token: readToken('alone/token.key'),
    });
    fleet.services.onClose(() => alone.close());
    for (const client of [alone, ...[...fleet.nodes.values()].map((node) => node.client)]) {
      await client.rank({ task: TASK, candidates: [MODEL] });
      await client.postObservations(rows);
    }
  });

  it('changes no response', expectInitialResponses);
});

describe('after a round', () => {
  beforeAll(async () => {
    await fleet.runRound();
    const { origins, scraper } = getService('parent');
    await eventually('the parent to store the round', async () =>
      /^federation_last_round_timestamp_seconds\{/m.test(await scrapeMetrics(origins.monitor, scraper)),
    );
  });

  it('changes no response', expectInitialResponses);

  it('opens only the metrics with the monitor token', async () => {
    const responses = await requestEverything(({ scraper }) => scraper);
    const opened = Object.keys(responses).filter((name) => responses[name].status !== initial[name].status);
    expect(opened).toEqual(KINDS.flatMap((kind) => [`${kind} main GET /metrics`, `${kind} monitor GET /metrics`]));
    expect(responses['node monitor GET /metrics'].body).toContain(`model="${MODEL}"`);
  });

  it('gives each service its own monitor token', () =>
    expect(new Set(KINDS.map((kind) => getService(kind).scraper.authorization)).size).toBe(KINDS.length));

  it.each(KINDS)("accepts the token of the %s's owner only on the main port", async (kind) => {
    const { origins, owner } = getService(kind);
    expect(await scrapeMetrics(origins.main, owner)).toContain('secure_agg_build_info');
    await expect(scrapeMetrics(origins.monitor, owner)).rejects.toThrow('status 401');
  });

  it('explains in a note how to restore a scraper', async () => {
    for (const { due } of [await fleet.status('a'), await fleet.client.overview()]) {
      const note = due?.find(({ reason }) => reason === 'scrape_rejected');
      expect(note?.severity).toBe('note');
      expect(note?.action).toMatch(/copy of .*monitor\.key.*credentials_file/);
    }
  });
});
