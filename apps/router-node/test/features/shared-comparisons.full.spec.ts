/** Shares comparisons from real node processes that have no private candidates. */
import { writeFileSync } from 'node:fs';
import { RouterNodeClient } from '@secagg/client';
import { auditTranscript } from '@secagg/protocol';
import { eventually } from '@secagg/test-support/wait';
import { splitSignalKey, transcriptMessage } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { createPayload, MOCK_KEY, type MockGateway, startMockGateway } from '@secagg/test-support/mock-gateway';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { checkConfig, TestNode } from '../support/test-node';

jest.setTimeout(300_000);

const TOKEN = 'a-token-for-this-test-0123456789abcdef';
const [PAIR] = buildWatchKeys(['better', 'usual']);
const fleet = new NodeFleet({
  preset: 'recommended-exact',
  pairs: { models: ['usual'], tasks: [] },
  routers: 2,
  committee: { size: 1, threshold: 1 },
});
const coordinator = new CoordinatorDouble(fleet);
const nodes: TestNode[] = [];
let mock: MockGateway;

const getEnvironment = (change: Record<string, string> = {}) =>
  fleet.environment('router-1', coordinator.port, {
    SECAGG_TOKEN_FILE: fleet.at('token'),
    SECAGG_COMPARE_TRAFFIC: 'all',
    SECAGG_COMPARE_GATEWAY_URL: mock.url,
    SECAGG_COMPARE_KEY_FILE: fleet.at('gateway.key'),
    SECAGG_COMPARE_JUDGE: 'judge',
    SECAGG_COMPARE_MAX_USD: '0',
    SECAGG_SHARE_MODELS: 'usual,better',
    SECAGG_SHARE_DAILY_REQUESTS: '50',
    ...change,
  });

async function send(path: string, body?: object) {
  const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
  const init = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`http://127.0.0.1:${nodes[1].port}${path}`, { headers, ...init });
  return (await response.json()) as { shared_comparisons?: Record<string, unknown>; warnings: { code: string }[] };
}

const waitFor = (field: string, value: number | string) =>
  eventually(`${value} ${field}`, async () => (await send('/v1/status')).shared_comparisons?.[field] === value);

async function publishRound() {
  const plan = { keys: buildWatchKeys(['better', 'usual', 'worse'], 'worse') };
  const client = new RouterNodeClient({ url: `http://127.0.0.1:${nodes[1].port}`, token: TOKEN });
  const key = await coordinator.publishRound([nodes[0], { client }], plan).finally(() => client.close());
  const { layout } = coordinator.round(key).verified.config;
  const audited = auditTranscript(fleet.view.authorityKey, transcriptMessage.decode(coordinator.local.publish(key)));
  return { layout, sums: 'sums' in audited ? Array.from(audited.sums[0].values) : [] };
}

beforeAll(async () => {
  mock = await startMockGateway();
  await coordinator.listen();
  writeFileSync(fleet.at('token'), TOKEN, { mode: 0o600 });
  writeFileSync(fleet.at('gateway.key'), MOCK_KEY, { mode: 0o600 });
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  mock.close();
  fleet.remove();
});

describe('with private candidates', () => {
  const candidates = { SECAGG_COMPARE_CANDIDATES: 'better' };

  it('requires a second key file', () => {
    expect(checkConfig(getEnvironment(candidates))).toContain('so that tests cannot exhaust the key');
  });

  it('rejects the key of the private tests', async () => {
    const node = await TestNode.spawn(
      getEnvironment({ ...candidates, SECAGG_SHARE_KEY_FILE: fleet.at('gateway.key') }),
    );
    await (node.port === undefined ? node.untilEnded() : node.stop());
    expect(JSON.stringify([node.log, node.stderr])).toContain('create a second key');
  });
});

describe('if the node is killed during the fourth comparison', () => {
  let round: Awaited<ReturnType<typeof publishRound>>;

  beforeAll(async () => {
    for (const environment of [fleet.environment('router-0', coordinator.port), getEnvironment()])
      nodes.push(await TestNode.spawn(environment));
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    await publishRound();
    await waitFor('state', 'drawing');
    // A period lasts a millisecond here, so a report would expire unless its end is still ahead on arrival.
    const endTime = Date.now() / 1000 + 600;
    const calls = [0, 5, 6, 7].map((index) => ({ ...createPayload(index), startTime: endTime - 1, endTime }));
    await send('/v1/ingest/litellm', calls.slice(0, 3));
    await waitFor('completed', 3);
    mock.override = () => new Promise(() => undefined);
    await send('/v1/ingest/litellm', calls);
    await nodes[1].stop('SIGKILL');
    nodes[1] = await TestNode.spawn(getEnvironment());
    await send('/v1/ingest/litellm', calls);
    round = await publishRound();
    await waitFor('contributed', 3);
  });

  it('publishes three verdicts and no ordinary row', () => {
    const rows = [0.5, 1, 1].map((quality) => ({ ...splitSignalKey(PAIR), success: true, latency_s: 0, quality }));
    expect(round.sums).toEqual([...accumulate(round.layout, rows).vector]);
  });

  it("calls only the owner's models, whatever the fleet names", () => {
    expect(new Set(mock.calls.map(({ body }) => body.model))).toEqual(new Set(['better', 'usual', 'judge']));
  });

  it("reports the counts, the cost and the fleet's judge", async () => {
    const { shared_comparisons: status, warnings } = await send('/v1/status');
    const spent = expect.closeTo(mock.billedUsd + 0.5, 8);
    expect(status).toMatchObject({ state: 'drawing', drawn: 4, failed: { interrupted: 1 }, spent_usd: spent });
    expect(warnings.map(({ code }) => code)).toContain('sharing_judge');
  });
});
