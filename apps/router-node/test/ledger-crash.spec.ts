/**
 * Kills nodes at every step of a charge, its correction and its release. A node must never be charged less than it
 * sent, or twice for one round.
 */
import { roundCost, worstCaseRho } from '@secagg/protocol';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from './support/coordinator-double';
import { TestFleet } from './support/fleet';
import { NodeProcess } from './support/node-process';

const around = (event: string): string[] => [
  `before-durable:${event}`,
  `in-durable:${event}`,
  `after-durable:${event}`,
];
const points = [
  ...around('contribution-prepared'),
  'before-send:contribution',
  'after-send:contribution',
  'in-durable:receipt-received',
  ...around('round-settled'),
];
const ids = points.map((_, i) => `router-${i + 1}`);

const fleet = new TestFleet({ routers: points.length + 1, committee: { size: 1, threshold: 1 } });
const coordinator = new CoordinatorDouble(fleet, {
  reportGraceMs: 60_000,
  answerGraceMs: 60_000,
  proposalTimeoutMs: 60_000,
  undecidedTimeoutMs: 60_000,
});
const nodes = new Map<string, NodeProcess>();
const noisy = {
  privacy: { unit: 'request' as const, rho: 0.05, deltaInverse: 1_000_000 },
  // Long enough for all restarts on a busy machine.
  durationMs: 600_000,
};

const start = async (id: string, crashAt = ''): Promise<void> => {
  const limits = {
    SECAGG_UNSAFE_NO_NOISE: 'false',
    SECAGG_BUDGET_RHO: '1',
    SECAGG_MAX_ROUND_RHO: '0.06',
    SECAGG_UNSAFE_CRASH_AT: crashAt,
  };
  nodes.set(id, await NodeProcess.start(fleet.environment(id, coordinator.port, limits)));
};
const getNode = (id: string): NodeProcess => nodes.get(id) as NodeProcess;

beforeAll(() => coordinator.listen());
afterAll(async () => {
  await Promise.all([...nodes.values()].map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

/** Returns the ledger entries for a round, oldest first. */
const getHistory = async (id: string, round: number) =>
  (await getNode(id).client.budgetHistory()).entries
    .filter((entry) => entry.round === round)
    .map(({ kind, rho }) => ({ kind, rho }))
    .reverse();

const getLedger = async (id: string) => {
  const { privacy } = await getNode(id).client.status();
  if (!privacy) throw new Error('no ledger');
  return privacy;
};

/** Restarts a node after its crash and checks its ledger immediately. */
async function survive(id: string, key: string): Promise<void> {
  const { config } = coordinator.round(key).verified;
  await eventually(`the crash of ${id}`, () => getNode(id).exit !== undefined, 60_000);
  expect(getNode(id).exit?.signal).toBe('SIGKILL');
  const sent = coordinator.received.some(({ router }) => router === id);
  await start(id);
  const charges = (await getHistory(id, config.round)).filter(({ kind }) => kind === 'charged');
  if (sent) expect(charges).toEqual([{ kind: 'charged', rho: worstCaseRho(config) }]);
  else expect(charges.length).toBeLessThanOrEqual(1);
}

it('charges, corrects and refunds exactly once despite crashes', async () => {
  await start('router-0');
  await Promise.all(ids.map((id, i) => start(id, points[i])));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);

  // The round closes once all nodes have contributed, including those that crashed before any write and rejoined.
  const opened = coordinator.startRound(noisy);
  const beforeSlot = around('contribution-prepared').length;
  await Promise.all(ids.slice(0, beforeSlot).map((id) => survive(id, opened)));
  await coordinator.releaseSlots(opened, [...nodes.values()]);
  await Promise.all(ids.slice(beforeSlot).map((id) => survive(id, opened)));
  await eventually('publication', () => coordinator.round(opened).phase === 'published');
  const { verified: round, accepted } = coordinator.round(opened);
  const cost = roundCost(round.config, [accepted.size]).rho;
  expect(accepted.size).toBe(points.length + 1);
  for (const id of ids) {
    await eventually(`${id} has settled`, async () => (await getHistory(id, 1)).length === 2);
    expect(await getHistory(id, 1)).toEqual([
      { kind: 'charged', rho: worstCaseRho(round.config) },
      { kind: 'corrected', rho: cost },
    ]);
    expect(await getLedger(id)).toMatchObject({ spent_rho: cost, open_rho: 0 });
  }

  const releasing = ids.slice(0, 3);
  await Promise.all(ids.map((id) => getNode(id).stop('SIGKILL')));
  await Promise.all(releasing.map((id, i) => start(id, around('round-settled')[i])));
  const aborted = coordinator.startRound(noisy);
  await eventually('all nodes to be charged', async () =>
    (await Promise.all(releasing.map((id) => getHistory(id, 2)))).every((history) => history.length === 1),
  );
  for (const id of releasing)
    expect((await getLedger(id)).open_rho).toBe(worstCaseRho(coordinator.round(aborted).verified.config));
  await coordinator.releaseSlots(aborted, releasing.map(getNode), 0);
  await eventually('the abort', () => coordinator.round(aborted).phase === 'aborted');

  await Promise.all(releasing.map((id) => survive(id, aborted)));
  for (const id of releasing) {
    await eventually(`${id} has settled`, async () => (await getHistory(id, 2)).length === 2);
    expect(await getHistory(id, 2)).toEqual([
      { kind: 'charged', rho: worstCaseRho(coordinator.round(aborted).verified.config) },
      { kind: 'released', rho: null },
    ]);
    expect(await getLedger(id)).toMatchObject({ spent_rho: cost, open_rho: 0 });
  }
});
