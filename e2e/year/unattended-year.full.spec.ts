/** Runs the recommended fleet for 400 days, in which no operator intervenes. */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { type PublishedResult } from '@secagg/protocol';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { freePort } from '@secagg/test-support/ports';
import { pollUntil } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, type RoundNode, sendContributions } from '@secagg/testbed/held-round';
import { readJson } from '../../apps/cli/src/base/files';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

jest.setTimeout(1_200_000);

const NODES = ['eu-0', 'eu-1', 'us-0', 'us-1', 'asia-0', 'asia-1'];
/** The workers differ, so a lost signal changes the published rate as well as the count. */
const WORKER_SUCCESS_RATES = [0.9, 0.6, 0.3, 0.2];
const REQUESTS_PER_WORKER = 300;
/** A freshness statement is valid for a week. */
const STEP_DAYS = 5;
/** Short steps cannot overshoot the deadline by enough to expire the timeouts of the next phase. */
const SKIP_MS = 15_000;
const INSTALL = join(__dirname, '../../tools/build/packages/src/install.mjs');

const fleet = new Fleet(NODES);
let day = 0;

/** Starts the coordinator and the maintainer with `fleet up`, from the installed package. */
async function startInstalledFleet(): Promise<void> {
  execFileSync(process.execPath, [INSTALL, fleet.root, 'secagg']);
  fleet.url = `http://127.0.0.1:${await freePort()}`;
  fleet.token = String((await fleet.operate('login add reader --file logins')).token);
  const policy = `--owners several --nodes ${NODES.join()} --models a,b --tasks chat --input signals`;
  fleet.coordinator = await fleet.services.spawn({
    name: 'fleet up',
    script: fleet.at('node_modules/secagg/dist/tools/cli/main.js'),
    cwd: fleet.root,
    environment: { ...fleet.clock.environment, SECAGG_LOGINS_FILE: fleet.at('logins') },
    args: ['fleet', 'up', fleet.name, '--coordinator', fleet.url, ...policy.split(' ')],
  });
}

async function lengthenRounds(): Promise<void> {
  const { clusters } = readJson(fleet.coordinatorFile) as { clusters: object[] };
  writeFileSync(fleet.at('held.json'), JSON.stringify({ clusters: [{ ...clusters[0], durationMs: HELD_ROUND_MS }] }));
  await fleet.operate('cluster apply held.json');
}

beforeAll(checkPackagedPrograms);

beforeAll(async () => {
  await startInstalledFleet();
  await lengthenRounds();
  // The nodes run with the settings that `join` has written, and with no others.
  fleet.getNodeSetup = (id) => ({ file: fleet.at(id, 'router-node.json') });
  for (const id of NODES) {
    const options = `--port ${await freePort()} --several-senders --signal-measures latency`;
    await fleet.operate(`join ${fleet.url} @fleet/invitations/${id}.txt ${options}`);
    await fleet.startNode(id);
  }
});
afterAll(() => fleet.close());

function advance(ms: number): void {
  // A node cannot settle a round that the clock skips until its slot has passed.
  fleet.clock.releasePendingSlots();
  fleet.clock.advance(ms);
}

/** Makes the pass that the running maintainer would make within five seconds. */
const maintain = (): Promise<unknown> => fleet.operate('fleet maintain --once');

async function runStatus(): Promise<{ status: number; output: string }> {
  const { status, out, err } = await secagg('status');
  return { status, output: out + err };
}

/**
 * Lets the nodes contribute to a held round, and skips the rest of its duration. Does nothing until every node has
 * joined or rejected the round. A node may reject a round that was announced while the clock was skipping days.
 */
async function closeRound(round: number): Promise<void> {
  const senders: RoundNode[] = [];
  for (const { client } of fleet.nodes.values()) {
    const status = await client.status();
    if (status.participations.some((participation) => participation.round === round)) senders.push(client);
    else if (status.last_refusal?.round !== round) return;
  }
  await sendContributions(fleet.clock, senders, round);
  fleet.clock.advance(SKIP_MS);
}

async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
  if (await pollUntil(condition, 180_000)) return;
  const logs = [
    fleet.coordinator?.process.readLogTail(8),
    ...[...fleet.nodes.values()].map((node) => node.log().slice(-2000)),
  ];
  throw new Error(`timed out on day ${day} waiting for ${what}\n${(await runStatus()).output}${logs.join('\n\n')}`);
}

const callNodes = (path: string, createRequest?: () => RequestInit): Promise<Response[]> =>
  Promise.all([...fleet.nodes.values()].map((node) => fleet.fetch(`${node.url}${path}`, createRequest?.())));

async function sendSignals(): Promise<void> {
  const [{ cluster }] = (await fleet.client.overview()).clusters;
  const header = { schema_version: 1, aggregation_round: 1, participant_count: 1, cluster_hash: cluster };
  const send = (success_rate: number) =>
    callNodes('/v1/signal', () => ({
      method: 'PUT',
      headers: { 'content-type': 'application/json', 'idempotency-key': randomUUID() },
      body: JSON.stringify({
        ...header,
        period_start: new Date(fleet.clock.nowMs - 60_000).toISOString(),
        timestamp: new Date(fleet.clock.nowMs).toISOString(),
        reward_signals: { 'a:chat': { total_samples: REQUESTS_PER_WORKER, success_rate, avg_latency: 2 } },
      }),
    }));
  for (const response of (await Promise.all(WORKER_SUCCESS_RATES.map(send))).flat())
    expect([response.status, await response.text()]).toEqual([204, '']);
}

/**
 * Waits until no round is due or in progress. Skips the wait for a dead node, and the rest of a round's duration once
 * every node has contributed.
 */
const finishRounds = (): Promise<void> =>
  waitFor('the rounds to finish', async () => {
    const { epoch, routers, clusters } = await fleet.client.overview();
    const [{ latest, next }] = clusters;
    if (latest?.phase === 'collecting') await closeRound(latest.round);
    if (epoch === null || routers < NODES.length || latest?.finished_at === null) return false;
    const dueInMs = Date.parse(next ?? '') - fleet.clock.nowMs;
    if (dueInMs > 0 && dueInMs <= 60_000 && fleet.nodes.size < NODES.length) advance(dueInMs);
    return dueInMs > 60_000;
  });

/** Sends signals, lets days pass, and checks the result of the next scheduled round at every node. */
async function expectResultAfter(days: number): Promise<void> {
  await finishRounds();
  await sendSignals();
  advance(days * DAY_MS);
  day += days;
  const startMs = fleet.clock.nowMs;
  await finishRounds();
  let results: Partial<PublishedResult>[] = [];
  await waitFor('a verified result', async () => {
    results = await Promise.all(
      (await callNodes('/v1/signal')).map((response) => response.json() as Promise<PublishedResult>),
    );
    return results.every(({ signal }) => Date.parse(signal?.timestamp ?? '') >= startMs);
  });
  for (const { signal } of results) {
    expect(signal?.participant_count).toBe(fleet.nodes.size);
    const requests = fleet.nodes.size * WORKER_SUCCESS_RATES.length * REQUESTS_PER_WORKER;
    const { total_samples: count = 0, success_rate: rate } = signal?.reward_signals['a:chat'] ?? {};
    // The tolerance is about seven standard errors, and less than one worker's requests.
    expect(Math.abs(count - requests)).toBeLessThan(250);
    expect(rate).toBeCloseTo(0.5, 1);
  }
}

it('publishes the signals of four workers per node', () => expectResultAfter(1));

it('publishes after a committee member has failed permanently', async () => {
  await fleet.stopNode('eu-0');
  await expectResultAfter(STEP_DAYS);
  expect(await runStatus()).toEqual({ status: 2, output: expect.stringMatching(/seat_empty:.*\n +- .*eu-0/) });
});

it('publishes after 200 and 400 days, when the original documents have expired', async () => {
  const originalEndMs = Date.parse((await fleet.client.overview()).documents.ends);
  for (const resultDay of [200, 400]) {
    await maintain();
    for (; day < resultDay - STEP_DAYS; day += STEP_DAYS) {
      advance(STEP_DAYS * DAY_MS);
      await maintain();
    }
    await expectResultAfter(STEP_DAYS);
  }
  expect(fleet.clock.nowMs).toBeGreaterThan(originalEndMs);
  const { due } = await fleet.client.overview();
  expect(due.filter(({ severity }) => severity !== 'note').map(({ reason }) => reason)).toEqual([
    'seat_empty',
    'routers_missing',
  ]);
});
