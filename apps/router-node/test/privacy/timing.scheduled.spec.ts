/** Runs a busy node and an idle node in the same rounds, and tests that their observable timing is the same. */
import { randomInt } from 'node:crypto';
import { type RewardObservation } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { readConfig } from '../support/read-config';
import { preparationMs } from '../../src/rounds/slot';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';
import { Stopwatch } from '../support/stopwatch';
import { areDistinguishable, CONFIRMATION_ROUNDS } from '../support/rank-test';

const STORED = 20_000;
const TAKEN = 5000;
const ROUNDS = 8;
const MEMBER = 'router-0';
const CANDIDATES = ['router-1', 'router-2'];
// Choose the busy router at random, so that neither its name nor its start order can hide or fake a difference.
const [BUSY, IDLE] = randomInt(2) === 0 ? CANDIDATES : CANDIDATES.toReversed();

/** Only a fleet without periods retains a backlog. `adversary/timing-leaks` tests the recommended policy. */
const fleet = new NodeFleet({
  preset: 'basic',
  pairs: { maxRequests: 100_000 },
  routers: 3,
  committee: { size: 1, threshold: 1 },
  minParticipants: 1,
});
const coordinator = new CoordinatorDouble(fleet);
const stopwatch = new Stopwatch();
const nodes = new Map<string, TestNode>();
const settings = { SECAGG_MAX_REQUESTS_PER_ROUND: String(TAKEN), SECAGG_PREPARE_MS: '2000' };
const environment = (id: string) => fleet.environment(id, coordinator.port, settings);

beforeAll(async () => {
  await coordinator.listen();
  coordinator.intercept = (request, response) => {
    stopwatch.see(request, response);
    return false;
  };
  for (const id of [MEMBER, ...CANDIDATES]) nodes.set(id, await TestNode.spawn(environment(id)));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterAll(async () => {
  await Promise.all([...nodes.values()].map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

/** Reports observations until at least this many are waiting. */
async function fill(id: string, observations: number): Promise<void> {
  const { client } = nodes.get(id) as TestNode;
  const rows: RewardObservation[] = Array.from({ length: TAKEN }, (_, i) => ({
    model: 'm1',
    task: 't1',
    success: i % 2 === 0,
    latency_s: 0.5,
  }));
  while ((await client.status()).observations.waiting < observations) await client.postObservations(rows);
}

interface Times {
  readonly gaps: Map<string, number[]>;
  readonly contributions: Map<string, number[]>;
}

/** Times both nodes in the same rounds, so that background load affects both equally. */
async function time(rounds: number): Promise<Times> {
  const times: Times = { gaps: new Map(), contributions: new Map() };
  const note = (kind: Map<string, number[]>, id: string, ms: number) => kind.set(id, [...(kind.get(id) ?? []), ms]);
  for (let measured = 0, tried = 0; measured < rounds && tried < 3 * rounds; tried++) {
    await fill(BUSY, STORED);
    stopwatch.reset();
    const key = coordinator.startRound({
      minParticipantsPerGroup: 1,
      durationMs: 60_000,
    });
    const { accepted, verified: round } = coordinator.round(key);
    const missed = (id: string) =>
      nodes.get(id)?.log.some((line) => line.code === 'slot_missed' && line.round === round.config.round) === true;
    for (const id of [MEMBER, BUSY, IDLE])
      await eventually(`the end of ${id}'s part`, () => accepted.has(id as never) || missed(id));
    await eventually('the next polls', () => [BUSY, IDLE].every((id) => stopwatch.gap(id) !== undefined));
    if ([MEMBER, BUSY, IDLE].some(missed)) {
      coordinator.local.commit({ events: [{ type: 'round-undecided', key }], reply: undefined });
      continue;
    }
    measured += 1;
    for (const id of [BUSY, IDLE]) {
      const sent = coordinator.received.filter(({ router }) => router === id).at(-1)?.atMs ?? NaN;
      note(times.gaps, id, stopwatch.gap(id) as number);
      note(times.contributions, id, sent - (stopwatch.announced(id) as number));
    }
    await eventually('publication', () => coordinator.round(key).phase === 'published');
  }
  return times;
}

it('does not reveal the busy node through poll or contribution timing', async () => {
  let before = [true, true];
  for (const rounds of [ROUNDS, CONFIRMATION_ROUNDS]) {
    const { gaps, contributions } = await time(rounds);
    expect([gaps.get(BUSY)?.length, contributions.get(IDLE)?.length]).toEqual([rounds, rounds]);
    const distinguishable = [gaps, contributions].map((kind) =>
      areDistinguishable(kind.get(BUSY) ?? [], kind.get(IDLE) ?? []),
    );
    before = before.map((earlier, i) => earlier && distinguishable[i]);
    // No node contributes before its slot, which depends only on the announcement.
    const { config } = coordinator.round([...coordinator.local.state.rounds.keys()].at(-1) as string).verified;
    const leastMs = preparationMs(config, readConfig(environment(IDLE)));
    for (const ms of [...contributions.values()].flat()) expect(ms).toBeGreaterThan(leastMs - 50);
    if (!before.includes(true)) return;
    if (rounds === CONFIRMATION_ROUNDS)
      expect({ busy: BUSY, gaps: [...gaps], contributions: [...contributions] }).toBe('alike');
  }
  // A second trial and missed slots can take ten times as many rounds.
}, 1_200_000);
