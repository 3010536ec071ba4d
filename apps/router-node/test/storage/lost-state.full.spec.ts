/** Checks a node's ledger, account and advice after a rollback, and with a second copy. */
import { cpSync, rmSync } from 'node:fs';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const REQUESTS = 30;
const LIMITS = { SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '1', SECAGG_MAX_ROUND_RHO: '0.1' };
const plan = { privacy: { unit: 'request' as const, rho: 0.05, deltaInverse: 1_000_000 } };

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let started: TestNode[];
/** These nodes lose nothing, so their ledgers show the true cost. */
let others: TestNode[];
let node: TestNode;

async function start(id: string, overrides: Record<string, string> = {}): Promise<TestNode> {
  const environment = fleet.environment(id, coordinator.port, { ...LIMITS, ...overrides });
  const running = await TestNode[overrides.SECAGG_UNSAFE_CRASH_AT ? 'spawn' : 'start'](environment);
  started.push(running);
  return running;
}

const getData = (): string => fleet.at('router-3-data');
const readSpent = async ({ client }: TestNode) => (await client.status()).privacy?.spent_rho;
const readLastPeriod = async ({ client }: TestNode) => (await client.status()).account?.periods[0];
const findProblem = async ({ client }: TestNode, reason: string): Promise<Due | undefined> =>
  (await client.status()).due?.find((problem) => problem.reason === reason);

async function waitForResult(round: number, ...nodes: TestNode[]): Promise<void> {
  for (const each of nodes)
    await eventually(`round ${round}`, async () => (await each.client.status()).signal_round === round, 60_000);
}

async function expectForgottenRound(subject: TestNode): Promise<void> {
  await waitForResult(1, subject, others[0]);
  expect(await readSpent(others[0])).toBeGreaterThan(0);
  expect(await readSpent(subject)).toBe(await readSpent(others[0]));
  const [latest] = (await subject.client.budgetHistory()).entries;
  expect(latest).toMatchObject({ round: 1, kind: 'corrected', rho: await readSpent(subject) });
  await eventually('the account', async () => (await readLastPeriod(subject))?.round === 1);
  expect((await readLastPeriod(subject))?.outcomes).toEqual({ other_copy: REQUESTS });
  expect(await findProblem(subject, 'round_forgotten')).toMatchObject({ severity: 'due' });
  expect(await findProblem(subject, 'requests_lost')).toBeUndefined();
}

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 4, committee: { size: 1, threshold: 1 } });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  started = [];
  others = await Promise.all([0, 1, 2].map((index) => start(`router-${index}`)));
  node = await start('router-3');
  await eventually('the documents', async () => (await node.client.status()).fleet !== null);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await node.client.postObservations(
    Array.from({ length: REQUESTS }, () => ({ model: 'm1', task: 't1', success: true, latency_s: 1 })),
  );
  await node.stop();
  cpSync(getData(), fleet.at('snapshot'), { recursive: true });
  node = await start('router-3');
});
afterEach(async () => {
  await Promise.all(started.map((each) => each.stop()));
  await coordinator.close();
  fleet.remove();
});

it('charges a round once after a rollback, despite kills', async () => {
  await coordinator.publishRound([...others, node], plan);
  await node.stop();
  rmSync(getData(), { recursive: true });
  cpSync(fleet.at('snapshot'), getData(), { recursive: true });
  for (const point of ['in-durable', 'after-durable']) {
    const victim = await start('router-3', { SECAGG_UNSAFE_CRASH_AT: `${point}:forgotten-round-charged` });
    await eventually('the crash', () => victim.exit !== undefined, 60_000);
    expect(victim.exit?.signal).toBe('SIGKILL');
  }
  node = await start('router-3');
  await expectForgottenRound(node);

  await coordinator.publishRound([...others, node], plan);
  await waitForResult(2, node, others[0]);
  expect(await readSpent(node)).toBe(await readSpent(others[0]));
  expect(await findProblem(node, 'round_forgotten')).toMatchObject({ severity: 'note' });
}, 240_000);

it('charges the copy whose contribution was rejected as a duplicate', async () => {
  const copy = await start('router-3', { SECAGG_DATA_DIR: fleet.at('snapshot') });
  const key = coordinator.startRound({ ...plan, maxParticipants: 5 });
  await coordinator.releaseSlots(key, [...others, node, copy], 3000);
  await eventually('the duplicate', () => coordinator.refused.some(({ code }) => code === 'duplicate'));
  await coordinator.closeRound(key, 4);
  await waitForResult(1, node, copy);
  const hasCopyLost = (await copy.client.status()).participations[0].state === 'left_out';
  await expectForgottenRound(hasCopyLost ? copy : node);
  expect(await findProblem(hasCopyLost ? node : copy, 'round_forgotten')).toBeUndefined();
}, 240_000);

it('charges nothing for a missed round, and needs no transcript', async () => {
  await node.stop();
  await coordinator.publishRound(others, plan);
  await waitForResult(1, ...others);
  const paths: string[] = [];
  coordinator.intercept = ({ url = '' }) => paths.push(url) < 0;
  node = await start('router-3');
  await waitForResult(1, node);
  expect(await readSpent(node)).toBe(0);
  expect(paths.filter((path) => path.includes('/transcript'))).toEqual([]);
  await eventually('the account', async () => (await readLastPeriod(node))?.round === 1);
  expect((await findProblem(node, 'requests_lost'))?.detail).toContain('lost 30 requests that missed a round;');
}, 240_000);
