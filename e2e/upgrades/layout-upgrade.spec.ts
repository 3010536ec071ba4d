/** Takes a fleet that release d4c6b0b7 created through both signed layouts, with default privacy. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type PublishedSignal, type RouterNodeStatus } from '@secagg/client';
import { Launcher } from '@secagg/sandbox/launcher';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { bundled } from '@secagg/testbed/bundles';
import { isSettled } from '@secagg/testbed/crashes/fixture';
import { extractRelease } from '@secagg/testbed/last-release';
import { TrialFleet } from '../support/trial-fleet';

const IDS = ['router-0', 'router-1', 'router-2'];
const PAIR = 'gpt-4:chat';
const fleet = new TrialFleet(IDS);
const launcher = new Launcher();
const released = extractRelease('d4c6b0b7');
const coordinatorConfig = fleet.at('fleet/parties/coordinator/coordinator.json');
const publishedRounds: number[] = [];
let joinCommands: string[];

const exec = async (command: string, ...args: string[]) =>
  (await promisify(execFile)(command, args, { cwd: fleet.at('.') })).stdout;
const runReleased = async (line: string) =>
  JSON.parse(await exec(process.execPath, released('cli'), ...line.split(' '), '--json'));
const run = (line: string) => fleet.secagg(...line.split(' '), '--json');
const runEventually = (line: string) => eventually(line, () => run(line).then(Boolean, () => false), 120_000);
const call = async (id: string, path: string, init?: RequestInit) =>
  fetch(`${await launcher.get(id).url}${path}`, init);
const sendSignal = async (id: string) =>
  exec(
    'python3',
    join(__dirname, '../support/gap371_router.py'),
    await launcher.get(id).url,
    '1',
    JSON.stringify({ [PAIR]: [8100, 9000] }),
  );

async function start(id: string, findProgram: typeof released | typeof bundled = bundled): Promise<void> {
  await launcher.processes.get(id)?.stop();
  if (id === 'coordinator') await launcher.start(id, await findProgram(id), coordinatorConfig).url;
  else {
    const environment = { SECAGG_PORT: '0', SECAGG_PREPARE_MS: '4000' };
    await launcher.start(id, await findProgram('router-node'), fleet.at(`${id}/router-node.json`), { environment }).url;
  }
}

async function observe(): Promise<void> {
  const body = JSON.stringify(Array(3000).fill({ model: 'gpt-4', task: 'chat', success: true, latency_s: 400 }));
  for (const id of IDS)
    expect(
      (await call(id, '/v1/observations', { method: 'POST', headers: { 'content-type': 'application/json' }, body }))
        .ok,
    ).toBe(true);
}

/** Repeats a round that a busy machine has aborted. */
async function publishRound(): Promise<PublishedSignal> {
  // The data of an aborted round is available again only after the node has verified the abort.
  for (const id of IDS)
    await eventually(`${id} to settle its rounds`, async () =>
      isSettled((await (await call(id, '/v1/status')).json()) as RouterNodeStatus),
    );
  await runEventually('round start --max-participants 3');
  const { round, phase } = (await run('round status --wait-s 120')) as { round: number; phase: string };
  if (phase === 'aborted') return publishRound();
  publishedRounds.push(round);
  const read = async (id: string) => (await (await call(id, '/v1/signal')).json()) as PublishedSignal;
  for (const id of IDS)
    await eventually(`round ${round}`, async () => (await read(id)).signal?.aggregation_round === round, 120_000);
  return read(IDS[0]);
}

beforeAll(async () => {
  const policy = '--committee 3 --assumed-colluders 0 --min-participants 3';
  await runReleased(
    `fleet init acme --cluster eu --coordinator http://127.0.0.1:${await freePort()} --models gpt-4 --tasks chat ${policy}`,
  );
  const config = JSON.parse(readFileSync(coordinatorConfig, 'utf8'));
  config.clusters[0].trigger = { kind: 'manual' };
  writeFileSync(coordinatorConfig, JSON.stringify(config));
  await start('coordinator', released);
  const { invitations } = await runReleased(`routers invite ${IDS.join(' ')}`);
  joinCommands = invitations.map((invitation: { join: string }) => invitation.join.replace(/^.*?secagg /, ''));
  for (const line of joinCommands) await runReleased(line);
  await runReleased('routers approve --all');
  await Promise.all(IDS.map((id) => start(id, released)));
  await observe();
  await publishRound();
  await observe();
});
afterAll(async () => {
  await launcher.killAll();
  await fleet.remove();
});

it('names the parties that are too old', async () => {
  const upgrade = () => run('fleet upgrade --input requests').then(() => 'upgraded', String);
  expect(await upgrade()).toContain('the coordinator is too old');
  for (const id of ['coordinator', 'router-0', 'router-1']) await start(id);
  await eventually('only the old node', async () => (await upgrade()).includes('started: router-2;'));
});

it('publishes the waiting requests as histograms in the next round', async () => {
  await start('router-2');
  await runEventually('fleet upgrade --input requests');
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
  for (const [i, id] of IDS.entries()) {
    await run(`${joinCommands[i]} --signal-measures all --signal-cluster-hash production_cluster_EU`);
    await start(id);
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
