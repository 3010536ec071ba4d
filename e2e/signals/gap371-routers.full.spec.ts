/** Six unmodified GAP-371 routers send signals to a fleet with default privacy. One node is behind a faulty proxy. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type PublishedSignal, type RouterNodeStatus } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { Fleet } from '../support/fleet';

const ids = Array.from({ length: 6 }, (_, i) => `router-${i}`);
const [BEHIND_PROXY, KILLED, ROUNDING] = [0, 1, 5];
const fleet = new Fleet(ids);
const joined: Record<string, unknown>[] = [];
const urls: string[] = [];
/** The number of attempts of each upload through the proxy. */
const uploads = new Map<string, number>();
let proxy: TestProxy;

const get = async <T>(url: string, path: string) => (await (await fleet.fetch(url + path)).json()) as T;

async function startNode(i: number): Promise<void> {
  const settings: Record<string, string> = i === BEHIND_PROXY ? { SECAGG_COORDINATOR_URL: proxy.origin } : {};
  urls[i] = (await fleet.startNode(ids[i], settings, i === KILLED ? findShippedProgram : undefined)).url;
}

beforeAll(async () => {
  await fleet.initialise({
    policy: '--cluster eu --owners one --dev --input signals --measures success --models gpt-4 --tasks chat,code',
  });
  const { url: origin } = await fleet.startCoordinator();
  proxy = await TestProxy.start(async (request) => {
    if (request.method !== 'POST' || !request.path.endsWith('/contributions')) return forwardRequest(request, origin);
    const attempt = (uploads.get(request.path) ?? 0) + 1;
    uploads.set(request.path, attempt);
    if (attempt === 1) return once(request.gone, 'abort').then(() => undefined);
    return attempt === 2 ? { status: 502, body: Buffer.from('bad gateway') } : forwardRequest(request, origin);
  });
  for (const [i, id] of ids.entries()) {
    const options = '--signal-cluster-hash production_cluster_EU --signal-periods-disjoint';
    joined.push(...(await fleet.enrol([id], options + (i === ROUNDING ? ' --signal-rate-decimals 2' : ''))));
  }
  await Promise.all(ids.map((_, i) => startNode(i)));
  await fleet.waitForNodes();
});

afterAll(async () => {
  await fleet.close();
  await proxy?.stop();
});

/** Returns a router's successes and requests by pair. They differ between routers and between periods. */
const countRequests = (i: number, period: number): Record<string, number[]> => ({
  'gpt-4:chat': i === ROUNDING ? [143 - 15 * period, 150] : [2700 + 50 * i - 300 * period, 3001],
  'gpt-4:code': i === ROUNDING ? [31 + 10 * period, 103] : [500 + 40 * i + 200 * period, 2003],
  'gpt-3:chat': [7, 10],
});

/**
 * The weight of the rounding router's 150 and 103 requests (docs/design/privacy-analysis.md, "Rounded rates"), which is
 * about 99. Each entry first gets the weight that limits a request's effect to 1.7 successes. With quotas and only the
 * measure `success`, the sensitivity is one success and a request's count weighs sqrt(3)/2, so the round scales further.
 */
const weighRounded = (requests: number): number => (requests * 1.7) / (1 + requests * 0.01);
const ROUNDED_REQUESTS = Math.round((weighRounded(150) + weighRounded(103)) / Math.hypot(Math.sqrt(3) / 2, 1.7));

async function sendSignal(i: number, period: number): Promise<string> {
  const args = [urls[i], String(period), JSON.stringify(countRequests(i, period)), ...(i === ROUNDING ? ['2'] : [])];
  const env = { ...process.env, NODE_TOKENS: fleet.readNodeToken(ids[i]) };
  return (
    await promisify(execFile)('python3', [join(__dirname, '../support/gap371_router.py'), ...args], { env })
  ).stdout.trim();
}

it.each([1, 2])('gives every node the true success rates of period %i', async (period) => {
  for (const i of ids.keys()) expect(await sendSignal(i, period)).toBe('204 signal_not_in_catalogue');
  if (period === 1) {
    await fleet.stopNode(ids[KILLED]);
    await startNode(KILLED);
  }
  await fleet.runRound();
  for (const [i, url] of urls.entries()) {
    const { signal, without_latency, details, privacy, local_signal } = await get<PublishedSignal>(url, '/v1/signal');
    expect(signal.participant_count).toBe(6);
    expect(privacy.epsilon).toBeLessThanOrEqual(0.5);
    expect(local_signal?.counted).toBe(i === ROUNDING ? ROUNDED_REQUESTS : 5004);
    for (const key of ['gpt-4:chat', 'gpt-4:code']) {
      const sum = (column: number) => ids.reduce((total, _, r) => total + countRequests(r, period)[key][column], 0);
      const error = details[key].standard_errors.success_rate;
      expect(error).toBeLessThan(0.005);
      expect(
        Math.abs({ ...without_latency, ...signal.reward_signals }[key].success_rate - sum(0) / sum(1)),
      ).toBeLessThan(5 * error);
    }
  }
  expect([...uploads.values()].filter((attempts) => attempts >= 3).length).toBeGreaterThanOrEqual(period);
});

it('names the pair that the catalogue lacks', async () => {
  const { keys } = await fleet.operate('names', ...fleet.selectNode(ids[0]));
  expect(keys).toMatchObject([{ key: 'gpt-3:chat', waiting: 20 }]);
});

it('states in join and the status that routed requests are not covered', async () => {
  const { due } = await get<RouterNodeStatus>(urls[0], '/v1/status');
  for (const text of [joined[0].signals, due]) expect(JSON.stringify(text)).toContain('routes by its own results');
});

it('needs attention only for the unlisted pair', async () => {
  const { due = [] } = await get<RouterNodeStatus>(urls[2], '/v1/status');
  expect(due.filter(({ severity }) => severity !== 'note')).toMatchObject([{ reason: 'signal_not_in_catalogue' }]);
});

it('derives no latency for routing in a fleet that does not collect it', async () => {
  const { priors } = await get<{ priors: { latency_s: unknown }[] }>(urls[0], '/v1/priors');
  expect(new Set(priors.map(({ latency_s }) => latency_s))).toEqual(new Set([null]));
});

it('shows a rejected signal in the status', async () => {
  await expect(sendSignal(0, 2)).rejects.toThrow('409');
  const { warnings } = await get<RouterNodeStatus>(urls[0], '/v1/status');
  expect(warnings?.find(({ code }) => code === 'signal_rejected')?.detail).toContain('aggregation_round 2');
});
