/** Upgrades a fleet that release 0.12.0 created and runs, and then switches it to quotas. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type PublishedSignal } from '@secagg/client';
import { type FieldSpec } from '@secagg/schema';
import { buildSignedFields, coversExchange, roundConfigMessage, type SignedLayout } from '@secagg/schema/internal';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { extractRelease } from '@secagg/testbed/last-release';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { Fleet, type Program } from '../support/fleet';

jest.setTimeout(300_000);

const IDS = ['router-0', 'router-1', 'router-2'];
const PAIR = 'm:chat';
const REQUESTS = 2000;
const SWITCH = 'fleet policy --cluster default --quotas on';
const fleet = new Fleet(IDS);
const released = extractRelease('e66573f6');
/** The rounds of release 0.12.0, with and without noise. */
const earlier = { noisy: 0, exact: 0 };

async function runReleased(line: string, ...args: string[]): Promise<Record<string, unknown>> {
  const command = [released('cli'), ...line.split(' '), ...args, '--json'];
  return JSON.parse((await promisify(execFile)(process.execPath, command, { cwd: fleet.root })).stdout);
}

async function restart(id: string, program: Program = findShippedProgram): Promise<void> {
  await fleet.nodes.get(id)?.stop();
  await fleet.startNode(id, { SECAGG_UNSAFE_NO_NOISE: 'true' }, program);
}

/** Only rounds without noise can show that two releases send equal vectors. */
async function restartCoordinator(hasNoise: boolean, program: Program = findShippedProgram): Promise<void> {
  await fleet.coordinator?.stop();
  fleet.configure({ privacy: hasNoise ? { epsilon: 0.5 } : { unit: 'request', rho: 'unsafe-none' } });
  await fleet.startCoordinator({}, program);
  await fleet.waitForNodes();
}

async function report(requests: number): Promise<void> {
  const rows = Array.from({ length: requests }, (_, i) => ({
    model: 'm',
    task: 'chat',
    success: i % 10 > 0,
    latency_s: 1 + (i % 7),
    ...(i % 10 === 1 && { quality: 0.75, cost_usd: 0.002, tokens: 1000 }),
  }));
  for (const id of IDS) await fleet.node(id).client.postObservations(rows);
}

async function publishRound(): Promise<number> {
  await report(REQUESTS);
  return fleet.runRound();
}

async function readFields(round: number): Promise<readonly FieldSpec[]> {
  const { announcement } = await fleet.client.transcript(fleet.cluster, round);
  return roundConfigMessage.decode(announcement.body).layout.fields;
}

async function read<Reply>(path: string): Promise<Reply> {
  const { url } = fleet.node(IDS[0]);
  return (await (await fetch(url + path)).json()) as Reply;
}

const readLayout = (): SignedLayout => fleet.directory.policy().clusters[0].layout as SignedLayout;
const readSpentRho = async (): Promise<number> => Number((await fleet.status(IDS[0])).privacy?.spent_rho);
const trySwitch = (options = ''): Promise<string> => fleet.operate(`${SWITCH} ${options}`).then(JSON.stringify, String);

beforeAll(async () => {
  fleet.url = `http://127.0.0.1:${await freePort()}`;
  const terms = `--owners several --nodes ${IDS.join()} --models m --tasks chat --every-s 60 --unsafe-no-noise`;
  fleet.cluster = String((await runReleased(`fleet init acme --coordinator ${fleet.url} ${terms}`)).cluster);
  fleet.configure({ durationMs: HELD_ROUND_MS, trigger: { kind: 'manual' } });
  await restartCoordinator(true, released);
  for (const id of IDS) await runReleased(`join ${fleet.url} @fleet/invitations/${id}.txt --dir ${id}`);
  await runReleased('routers approve --all');
  await Promise.all(IDS.map((id) => restart(id, released)));
  await fleet.waitForNodes();
  earlier.noisy = await publishRound();
  await restartCoordinator(false, released);
  earlier.exact = await publishRound();
});
afterAll(() => fleet.close());

describe('during the upgrade', () => {
  it('rejects quotas while the coordinator is old', async () => {
    expect(await trySwitch()).toContain('the coordinator is too old; upgrade it to 0.13.0');
  });

  it('rejects quotas while a node is old', async () => {
    await restartCoordinator(false);
    await Promise.all(IDS.slice(0, 2).map((id) => restart(id)));
    await eventually('only the old node', async () => (await trySwitch('--dry-run')).includes('connecting: router-2"'));
    expect(await trySwitch()).toContain('connecting: router-2; upgrade');
    expect(readLayout().pairs?.quota).toBeUndefined();
  });
});

describe('after the upgrade', () => {
  it('publishes the fields and the sums of release 0.12.0', async () => {
    await restart('router-2');
    await fleet.waitForNodes();
    const round = await publishRound();
    expect(await readFields(round)).toEqual(await readFields(earlier.exact));
    const [before, after] = [await fleet.readResult(earlier.exact), await fleet.readResult(round)];
    expect(after.details[PAIR].unclamped.total_samples).toBe(IDS.length * REQUESTS);
    expect(after.details).toEqual(before.details);
  });

  it('does not gain quotas through --owners', async () => {
    const { recommendation } = await fleet.operate('fleet upgrade --owners several');
    expect([readLayout().pairs?.quota, recommendation]).toEqual([undefined, expect.stringContaining(SWITCH)]);
  });
});

describe('after the switch to quotas', () => {
  let spentBefore: number;
  let round: number;

  beforeAll(async () => {
    spentBefore = await readSpentRho();
    // The switch discards these requests.
    await report(REQUESTS / 4);
    await fleet.operate(SWITCH);
    await fleet.operate('fleet publish');
    await fleet.waitForPolicy(IDS);
    // The restart also ends the nodes' long polls, whose marks precede the switch.
    await restartCoordinator(true);
    round = await publishRound();
  });

  it('publishes a verified round with the new fields', async () => {
    const fields = await readFields(round);
    expect([fields, coversExchange(fields)]).toEqual([buildSignedFields(readLayout()), true]);
  });

  it('counts only the requests since the switch', async () => {
    const { unclamped, standard_errors: errors } = (await fleet.readResult(round)).details[PAIR];
    expect(Math.abs(unclamped.total_samples - IDS.length * REQUESTS)).toBeLessThan(6 * errors.total_samples);
  });

  it('adds the cost of the round to the earlier ledger', async () => {
    expect(spentBefore).toBeGreaterThan(0);
    expect((await readSpentRho()) / spentBefore).toBeCloseTo(2, 1);
  });

  it('pools the round with that of release 0.12.0', async () => {
    const readPooled = () => read<PublishedSignal>('/v1/signal?rounds=10');
    await eventually('the result', async () => (await readPooled()).signal.aggregation_round === round);
    const { pooled, signal } = await readPooled();
    expect(pooled?.rounds).toEqual([round, earlier.noisy]);
    expect(signal.reward_signals[PAIR].total_samples / (2 * IDS.length * REQUESTS)).toBeCloseTo(1, 1);
  });

  it('retains the baselines of regressions', async () => {
    const readReport = () => read<{ rounds: number[]; unused_rounds: unknown[] }>('/v1/regressions');
    await eventually('the report', async () => (await readReport()).rounds.includes(round));
    expect(await readReport()).toMatchObject({ rounds: expect.arrayContaining([earlier.noisy]), unused_rounds: [] });
  });

  it('rejects a model for which the quotas have no space', async () => {
    await fleet.operate('fleet policy --cluster default --requests-per-pair 400000');
    await expect(fleet.operate('cluster add-model n')).rejects.toThrow(
      'first run secagg fleet policy --cluster default --requests-per-pair 320000 or less',
    );
  });

  it('signs the quota again for a new model', async () => {
    await fleet.operate('fleet policy --cluster default --requests-per-pair 100000');
    expect(readLayout().pairs?.quota).toBe(250_000);
    await fleet.operate('cluster add-model n');
    expect(readLayout().pairs?.quota).toBe(125_000);
  });
});
