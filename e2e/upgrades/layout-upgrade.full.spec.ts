/** Takes a fleet of 0.18.0 through both signed layouts. It has published round 1, and 3,000 requests wait at each node. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type PublishedSignal } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { StoredFleet } from '../support/stored-fleet';

const IDS = ['router-0', 'router-1', 'router-2'];
const PAIR = 'gpt-4:chat';
/** Quotas would delete the waiting requests, and periods would make each round wait for six hours. */
const TERMS = '--owners one --quotas off --dev --readers anyone';
const publishedRounds: number[] = [1];
let fleet: StoredFleet;

const exec = async (command: string, ...args: string[]) =>
  (await promisify(execFile)(command, args, { env: { ...process.env, ...fleet.clock.environment } })).stdout;
const run = (line: string) => fleet.operate(line);
const runEventually = (line: string) => eventually(line, () => run(line).then(Boolean, () => false), 120_000);
const call = (id: string, path: string, init?: RequestInit) => fetch(`${fleet.node(id).url}${path}`, init);
const sendSignal = async (id: string) =>
  exec(
    'python3',
    join(__dirname, '../support/gap371_router.py'),
    fleet.node(id).url,
    '1',
    JSON.stringify({ [PAIR]: [8100, 9000] }),
  );

async function publishRound(): Promise<PublishedSignal> {
  const round = await fleet.runRound();
  publishedRounds.push(round);
  const read = async (id: string) => (await (await call(id, '/v1/signal')).json()) as PublishedSignal;
  for (const id of IDS)
    await eventually(`round ${round}`, async () => (await read(id)).signal?.aggregation_round === round, 120_000);
  return read(IDS[0]);
}

beforeAll(async () => {
  fleet = await StoredFleet.open('waiting-requests');
});
afterAll(() => fleet?.close());

it('publishes the waiting requests as histograms in the next round', async () => {
  await runEventually(`fleet upgrade ${TERMS}`);
  await fleet.acceptPolicy();
  const { signal, details } = await publishRound();
  expect(signal.reward_signals[PAIR].total_samples / 9000).toBeCloseTo(1, 1);
  expect(signal.reward_signals[PAIR].avg_latency / 400).toBeCloseTo(1, 0.5);
  expect(details[PAIR].latency_p95).toBeGreaterThan(256);
});

it('retains the earlier transcript and the regression history', async () => {
  const [first, second] = publishedRounds;
  expect(await run(`round result --round ${first}`)).toMatchObject({ signal: { aggregation_round: first } });
  const readRounds = async () =>
    ((await (await call(IDS[0], '/v1/regressions')).json()) as { rounds: number[] }).rounds;
  await eventually('both rounds', async () => (await readRounds()).join() === `${first},${second}`);
});

it('rejects signals while the input is requests', async () => {
  const response = await call(IDS[0], '/v1/signal', {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  expect(await response.text()).toContain('--input signals');
});

it('publishes all four measures from unmodified GAP-371 signals', async () => {
  await run('fleet upgrade --input signals --max-latency-s 20 --max-usd-per-million-tokens 5000');
  await fleet.acceptPolicy();
  for (const id of IDS) {
    await run(
      `join ${fleet.url} @${id}.txt --dir ${id} --signal-measures all --signal-cluster-hash production_cluster_EU`,
    );
    await fleet.stopNode(id);
    await fleet.startNode(id);
    await eventually('the new policy', () => sendSignal(id).then(Boolean, () => false));
  }
  const { signal, details } = await publishRound();
  expect(signal.cluster_hash).toBe('production_cluster_EU');
  const truth = { success_rate: 0.9, avg_latency: 4, quality_score: 0.8, cost_efficiency: 0.002 };
  for (const name of Object.keys(truth) as (keyof typeof truth)[]) {
    const error = Number(details[PAIR].standard_errors[name]);
    expect(error).toBeLessThan(truth[name] / 100);
    expect(Math.abs(Number(signal.reward_signals[PAIR][name]) - truth[name])).toBeLessThan(6 * error);
  }
});
