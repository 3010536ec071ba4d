/** Checks that each way of reporting carries the ranking id. Half of the requests are in the trial. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { eventually } from '@secagg/test-support/wait';
import { freePort } from '@secagg/test-support/ports';
import { type Ranking, type RouterNode } from '../../../src/handle';
import { startRouterNode } from '../../../src/service';
import { NodeFleet } from '../../support/fleet';
import { findWorkerScript } from '../../support/test-node';

jest.setTimeout(120_000);

const REQUEST = { task: 'chat', candidates: ['vendor/a', 'vendor/b'], can_score: true };
/** The probability that none or all of these requests are drawn is below 10^-8. */
const REQUESTS = 30;
const fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
const aliasesFile = join(mkdtempSync(join(tmpdir(), 'secagg-ranking-ids-')), 'aliases.json');
writeFileSync(aliasesFile, JSON.stringify({ models: { 'region-*': 'vendor/a' } }));
let node: RouterNode;
let calls = 0;

async function start(): Promise<void> {
  const environment = fleet.environment('router-0', await freePort(), {
    SECAGG_SCORED_SHARE: '1',
    SECAGG_LOG_LEVEL: 'fatal',
  });
  node = await startRouterNode({ aliasesFile }, { environment, workerScript: findWorkerScript() });
  const before = (await node.status()).trial?.eligible ?? 0;
  await eventually('the trial', async () => {
    await node.rank(REQUEST);
    return Number((await node.status()).trial?.eligible) > before;
  });
}
beforeAll(start);
afterAll(async () => {
  await node.close();
  fleet.remove();
  rmSync(dirname(aliasesFile), { recursive: true });
});

const rankAll = (): Promise<Ranking[]> => Promise.all(Array.from({ length: REQUESTS }, () => node.rank(REQUEST)));
const listWarnings = async () => (await node.status()).warnings?.map(({ code }) => code);

/** Returns how many of the reports wait for a round. */
async function countStored(rankings: readonly Ranking[], report: (ranking: Ranking) => Promise<unknown>) {
  const before = await node.status();
  await Promise.all(rankings.map(report));
  const after = await node.status();
  expect(Number(after.reports?.accepted) - Number(before.reports?.accepted)).toBe(rankings.length);
  return after.observations.waiting - before.observations.waiting;
}

function sendPayload({ best }: Ranking, fields: object): Promise<unknown> {
  const startTime = Date.now() / 1000;
  const call = { id: `call-${++calls}`, model_group: best, status: 'success', startTime, endTime: startTime };
  return node.reportLitellm({ ...call, ...fields });
}

async function sendSpan({ best }: Ranking, key: string, stringValue: string | undefined): Promise<unknown> {
  const time = `${Date.now()}000000`;
  const attributes = Object.entries({
    'gen_ai.operation.name': 'chat',
    'gen_ai.request.model': best,
    [key]: stringValue,
  });
  const span = {
    ...{
      traceId: String(++calls).padStart(32, '0'),
      spanId: '1'.repeat(16),
      startTimeUnixNano: time,
      endTimeUnixNano: time,
    },
    attributes: attributes.map(([name, text]) => ({ key: name, value: { stringValue: text } })),
  };
  const body = JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] });
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  return (await fetch(`${node.url}/v1/traces`, init)).text();
}

const observe = (ranking: Ranking) => ranking.observe({ success: true, latency_s: 1 });

describe('a gateway that omits the ranking id', () => {
  it('is counted as before, with a warning', async () => {
    const rankings = await rankAll();
    expect(await listWarnings()).not.toContain('routed_without_ranking_id');
    expect(await countStored(rankings, (ranking) => sendPayload(ranking, {}))).toBe(REQUESTS);
    expect(await listWarnings()).toContain('routed_without_ranking_id');
  });
});

describe('a gateway that repeats the ranking id', () => {
  it.each<[string, (ranking: Ranking) => Promise<unknown>]>([
    ["the ranking's own method", observe],
    ['a row of the hook', (ranking) => sendPayload(ranking, { secagg: { ranking_id: ranking.ranking_id } })],
    [
      "LiteLLM's metadata",
      (ranking) =>
        sendPayload(ranking, { metadata: { spend_logs_metadata: { secagg_ranking_id: ranking.ranking_id } } }),
    ],
    ['a span', (ranking) => sendSpan(ranking, 'secagg.ranking_id', ranking.ranking_id)],
    [
      "LiteLLM's span",
      (ranking) => sendSpan(ranking, 'metadata.spend_logs_metadata', `{'secagg_ranking_id': '${ranking.ranking_id}'}`),
    ],
  ])('contributes only trial requests through %s', async (_, report) => {
    const stored = await countStored(await rankAll(), report);
    expect(stored).toBeGreaterThan(0);
    expect(stored).toBeLessThan(REQUESTS);
  });

  it('contributes no fallback that has the same alias as the drawn model', async () => {
    const request = { ...REQUEST, candidates: ['region-1', 'region-2'] };
    const rankings = await Promise.all(Array.from({ length: REQUESTS }, () => node.rank(request)));
    const report = (ranking: Ranking) =>
      ranking.observe({ model: ranking.fallbacks?.[0], success: true, latency_s: 1 });
    expect(await countStored(rankings, report)).toBe(0);
  });

  it('clears the warning', async () => {
    expect(await listWarnings()).not.toContain('routed_without_ranking_id');
  });

  it.each([[42], [{}], [''], ['x'.repeat(5000)]])('contributes nothing if the id is unusable (%#)', async (id) => {
    const rankings = (await rankAll()).slice(0, 1);
    expect(await countStored(rankings, (ranking) => sendPayload(ranking, { secagg: { ranking_id: id } }))).toBe(0);
  });

  it('can use each id once after a restart', async () => {
    const rankings = await rankAll();
    await node.close();
    await start();
    const report = ({ best: model, ranking_id }: Ranking) =>
      node.observe({ model, task: 'chat', success: true, latency_s: 1, ranking_id });
    expect(await countStored(rankings, report)).toBeGreaterThan(0);
    expect(await countStored(rankings, report)).toBe(0);
  });
});

describe("a proxy with both the hook and LiteLLM's log", () => {
  const price = { input_usd_per_token: 1e-6, output_usd_per_token: 1e-6 };
  const priced = { ...REQUEST, default_model: 'vendor/a', prices: { 'vendor/a': price, 'vendor/b': price } };
  const rankPriced = () => Promise.all(Array.from({ length: REQUESTS }, () => node.rank(priced)));

  const reportFrom = (sources: readonly string[]) => async (ranking: Ranking) => {
    const time = Date.now() / 1000;
    const call = { id: `both-${++calls}`, startTime: time, endTime: time, response_cost: 0.001 };
    const hook = { ...call, secagg: { ranking_id: ranking.ranking_id } };
    const log = { ...call, metadata: { spend_logs_metadata: { secagg_ranking_id: 'reported-by-hook' } } };
    for (const source of sources) await sendPayload(ranking, source === 'hook' ? hook : log);
  };

  async function readBilledUsd(): Promise<number> {
    const { cost } = (await (await fetch(`${node.url}/v1/rank/usage`)).json()) as { cost?: Record<string, number> };
    return cost ? cost.chosen_usd - cost.unbilled_usd + cost.uncompared_usd : 0;
  }

  it("contributes nothing if the hook's reports are lost", async () => {
    expect(await countStored(await rankAll(), reportFrom(['log']))).toBe(0);
  });

  describe.each([
    ['hook', 'log'],
    ['log', 'hook'],
  ])('if the %s reports before the %s', (...sources) => {
    it('contributes only trial requests', async () => {
      const stored = await countStored(await rankAll(), reportFrom(sources));
      expect(stored).toBeGreaterThan(0);
      expect(stored).toBeLessThan(REQUESTS);
    });

    it('bills each call once', async () => {
      const rankings = await rankPriced();
      const before = await readBilledUsd();
      await Promise.all(rankings.map(reportFrom(sources)));
      expect((await readBilledUsd()) - before).toBeCloseTo(REQUESTS * 0.001, 6);
    });
  });
});

it('reports the calls that an imitated comparison mark excludes', async () => {
  const fields = { litellm_call_id: `secagg-${'0'.repeat(16)}-${'0'.repeat(24)}` };
  expect(await countStored([await node.rank(REQUEST)], (ranking) => sendPayload(ranking, fields))).toBe(0);
  const { reports, due } = await node.status();
  expect(reports?.unverified_marks).toBe(1);
  expect(due).toContainEqual(expect.objectContaining({ reason: 'unverified_marks', severity: 'note' }));
});

describe('a request with a session and messages', () => {
  it.each([
    [['user'], 1],
    [['user', 'assistant', 'user'], 0],
  ])('is eligible only on its first turn (%j)', async (roles, added) => {
    const before = Number((await node.status()).trial?.eligible);
    const messages = roles.map((role) => ({ role, content: 'Hello' }));
    await node.rank({ ...REQUEST, messages, conversation: { session: 'chat-1' } });
    expect((await node.status()).trial?.eligible).toBe(before + added);
  });
});
