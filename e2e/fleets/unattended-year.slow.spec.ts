/** Runs the recommended fleet for 400 days, in which no operator intervenes. */
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type PublishedResult } from '@secagg/protocol';
import { DAY_MS } from '@secagg/schema/internal';
import { pollUntil } from '@secagg/test-support/wait';
import { UnattendedFleet } from '../support/unattended-fleet';

jest.setTimeout(1_200_000);

const NODES = ['eu-0', 'eu-1', 'us-0', 'us-1', 'asia-0', 'asia-1'];
/** The workers differ, so a lost signal changes the published rate as well as the count. */
const WORKER_SUCCESS_RATES = [0.9, 0.6, 0.3, 0.2];
const REQUESTS_PER_WORKER = 300;
/** A freshness statement is valid for a week. */
const STEP_DAYS = 5;

const directory = mkdtempSync(join(tmpdir(), 'secagg-year-'));
let fleet: UnattendedFleet;
let day = 0;

beforeAll(async () => {
  fleet = new UnattendedFleet(directory);
  await fleet.start(NODES, '--models a,b --tasks chat --input signals', '--several-senders --signal-measures latency');
});
afterAll(async () => {
  await fleet.stop();
  rmSync(directory, { recursive: true, force: true });
});

async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
  if (await pollUntil(condition, 180_000)) return;
  const logs = [fleet.coordinator.lastWords(8), ...[...fleet.nodes.values()].map((node) => node.log().slice(-2000))];
  throw new Error(
    `timed out on day ${day} waiting for ${what}\n${(await fleet.run('status')).output}${logs.join('\n\n')}`,
  );
}

const callNodes = (path: string, createRequest?: () => RequestInit): Promise<Response[]> =>
  Promise.all([...fleet.nodes.values()].map((node) => fetch(`${node.url}${path}`, createRequest?.())));

async function sendSignals(): Promise<void> {
  const [{ cluster }] = (await fleet.overview()).clusters;
  const header = { schema_version: 1, aggregation_round: 1, participant_count: 1, cluster_hash: cluster };
  const send = (success_rate: number) =>
    callNodes('/v1/signal', () => ({
      method: 'PUT',
      headers: { 'content-type': 'application/json', 'idempotency-key': randomUUID() },
      body: JSON.stringify({
        ...header,
        period_start: new Date(fleet.nowMs - 60_000).toISOString(),
        timestamp: new Date(fleet.nowMs).toISOString(),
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
    const { epoch, routers, clusters } = await fleet.overview();
    const [{ latest, next }] = clusters;
    if (latest?.phase === 'collecting') await fleet.closeRound(latest.round);
    if (epoch === null || routers < NODES.length || latest?.finished_at === null) return false;
    const dueInMs = Date.parse(next ?? '') - fleet.nowMs;
    if (dueInMs > 0 && dueInMs <= 60_000 && fleet.nodes.size < NODES.length) fleet.advance(dueInMs);
    return dueInMs > 60_000;
  });

/** Sends signals, lets days pass, and checks the result of the next scheduled round at every node. */
async function expectResultAfter(days: number): Promise<void> {
  await finishRounds();
  await sendSignals();
  fleet.advance(days * DAY_MS);
  day += days;
  const startMs = fleet.nowMs;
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
  await fleet.nodes.get('eu-0')?.stop();
  fleet.nodes.delete('eu-0');
  await expectResultAfter(STEP_DAYS);
  expect(await fleet.run('status')).toEqual({ status: 2, output: expect.stringMatching(/seat_empty.*eu-0/) });
});

it('publishes after 200 and 400 days, when the original documents have expired', async () => {
  const originalEndMs = Date.parse((await fleet.overview()).documents.ends);
  for (const resultDay of [200, 400]) {
    await fleet.maintain();
    for (; day < resultDay - STEP_DAYS; day += STEP_DAYS) {
      fleet.advance(STEP_DAYS * DAY_MS);
      await fleet.maintain();
    }
    await expectResultAfter(STEP_DAYS);
  }
  expect(fleet.nowMs).toBeGreaterThan(originalEndMs);
  const { due } = await fleet.overview();
  expect(due.filter(({ severity }) => severity !== 'note').map(({ reason }) => reason)).toEqual(['seat_empty']);
});
