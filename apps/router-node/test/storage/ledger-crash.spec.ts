/**
 * Kills nodes at every step of a charge, its correction and its release. A node must never be charged less than it
 * sent, or twice for one round.
 */
import { roundCost, worstCaseRho } from '@secagg/protocol/internal/core/round/privacy';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const STEPS = ['prepare', 'send', 'settle'] as const;
type Step = (typeof STEPS)[number];

/** The points at which each router crashes during a published round. It recovers from one and continues to the next. */
const victims: Readonly<Record<string, Partial<Record<Step, string>>>> = {
  'router-1': {
    prepare: 'before-durable:contribution-prepared',
    send: 'before-send:contribution',
    settle: 'before-durable:round-settled',
  },
  'router-2': {
    prepare: 'in-durable:contribution-prepared',
    send: 'after-send:contribution',
    settle: 'in-durable:round-settled',
  },
  'router-3': { prepare: 'after-durable:contribution-prepared', settle: 'after-durable:round-settled' },
  'router-4': { send: 'in-durable:receipt-received' },
};
const ids = Object.keys(victims);
const listVictims = (step: Step): string[] => ids.filter((id) => victims[id][step]);

// The last router never starts, so a round stays open until the test closes it.
const fleet = new NodeFleet({ routers: ids.length + 2, committee: { size: 1, threshold: 1 } });
const coordinator = new CoordinatorDouble(fleet, {
  reportGraceMs: 60_000,
  answerGraceMs: 60_000,
  proposalTimeoutMs: 60_000,
  undecidedTimeoutMs: 60_000,
});
const nodes = new Map<string, TestNode>();
const noisy = {
  privacy: { unit: 'request' as const, rho: 0.05, deltaInverse: 1_000_000 },
  // Long enough for all restarts on a busy machine.
  durationMs: 600_000,
};

/** Starts a node. It is a process only if it has a crash point. */
async function start(id: string, crashAt?: string): Promise<void> {
  const limits = { SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '1', SECAGG_MAX_ROUND_RHO: '0.06' };
  const environment = fleet.environment(id, coordinator.port, limits);
  const starting = crashAt
    ? TestNode.spawn({ ...environment, SECAGG_UNSAFE_CRASH_AT: crashAt })
    : TestNode.start(environment);
  nodes.set(id, await starting);
}
const getNode = (id: string): TestNode => nodes.get(id) as TestNode;
const findPoint = (id: string, steps: readonly Step[]) => steps.map((step) => victims[id][step]).find(Boolean);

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

/** Restarts a node after its crash in a step, and checks its ledger immediately. */
async function survive(id: string, key: string, step: Step): Promise<void> {
  const { config } = coordinator.round(key).verified;
  await eventually(`the crash of ${id}`, () => getNode(id).exit !== undefined, 60_000);
  expect(getNode(id).exit?.signal).toBe('SIGKILL');
  const sent = coordinator.received.some(({ router }) => router === id);
  await start(id, findPoint(id, STEPS.slice(STEPS.indexOf(step) + 1)));
  const charges = (await getHistory(id, config.round)).filter(({ kind }) => kind === 'charged');
  if (sent) expect(charges).toEqual([{ kind: 'charged', rho: worstCaseRho(config) }]);
  else expect(charges.length).toBeLessThanOrEqual(1);
}

const surviveStep = (key: string, step: Step) => Promise.all(listVictims(step).map((id) => survive(id, key, step)));

it('charges, corrects and refunds exactly once despite crashes', async () => {
  await start('router-0');
  await Promise.all(ids.map((id) => start(id, findPoint(id, STEPS))));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);

  const opened = coordinator.startRound(noisy);
  await surviveStep(opened, 'prepare');
  await coordinator.releaseSlots(opened, [...nodes.values()]);
  await surviveStep(opened, 'send');
  await coordinator.closeRound(opened, nodes.size);
  await surviveStep(opened, 'settle');
  await eventually('publication', () => coordinator.round(opened).phase === 'published');
  const { verified: round, accepted } = coordinator.round(opened);
  const cost = roundCost(round.config, [accepted.size]).rho;
  expect(accepted.size).toBe(ids.length + 1);
  for (const id of ids) {
    await eventually(`${id} has settled`, async () => (await getHistory(id, 1)).length === 2);
    expect(await getHistory(id, 1)).toEqual([
      { kind: 'charged', rho: worstCaseRho(round.config) },
      { kind: 'corrected', rho: cost },
    ]);
    expect(await getLedger(id)).toMatchObject({ spent_rho: cost, open_rho: 0 });
  }

  const releasing = listVictims('settle');
  await Promise.all(ids.map((id) => getNode(id).stop()));
  await Promise.all(releasing.map((id) => start(id, victims[id].settle)));
  const aborted = coordinator.startRound(noisy);
  await eventually('all nodes to be charged', async () =>
    (await Promise.all(releasing.map((id) => getHistory(id, 2)))).every((history) => history.length === 1),
  );
  for (const id of releasing)
    expect((await getLedger(id)).open_rho).toBe(worstCaseRho(coordinator.round(aborted).verified.config));
  await coordinator.releaseSlots(aborted, releasing.map(getNode), 0);
  await eventually('the abort', () => coordinator.round(aborted).phase === 'aborted');

  await surviveStep(aborted, 'settle');
  for (const id of releasing) {
    await eventually(`${id} has settled`, async () => (await getHistory(id, 2)).length === 2);
    expect(await getHistory(id, 2)).toEqual([
      { kind: 'charged', rho: worstCaseRho(coordinator.round(aborted).verified.config) },
      { kind: 'released', rho: null },
    ]);
    expect(await getLedger(id)).toMatchObject({ spent_rho: cost, open_rho: 0 });
  }
});
