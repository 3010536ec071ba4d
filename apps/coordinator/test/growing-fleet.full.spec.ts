/** Tests the size and the deadline of rounds in a fleet that has outgrown its first configuration. */
import { rmSync } from 'node:fs';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type RoundOverrides } from '@secagg/schema/internal/messages/operator';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { operatorRequest } from './support/parties';

let fleet: CoordinatorFleet;
let running: TestCoordinator;

/**
 * Starts a coordinator for four routers, and then admits the others. The policy has no periods, because they would
 * forbid a round that is limited to fewer than three quarters of the routers.
 */
async function grow(routers: number, plan: object = {}, policy: Partial<ClusterPolicy> = {}): Promise<void> {
  fleet = new CoordinatorFleet({
    preset: 'basic',
    routers: 4,
    committee: { size: 1, threshold: 1 },
    policy,
  });
  const config = fleet.config({ autoEpochs: false }, { maxParticipants: undefined, ...plan });
  running = await TestCoordinator.start(fleet, config);
  for (let i = 4; i < routers; i++) fleet.certify(`router-${i}`, ['router']);
  await running.client.putFleet(fleet.sign());
  running.startCommittee(1);
  await running.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
  await running.waitForEpoch();
}

async function announce(overrides: RoundOverrides = {}): Promise<RoundConfig> {
  const { cluster, operator } = fleet;
  const request = operatorRequest(fleet, operator, { action: 'start-round', cluster, overrides });
  return roundConfigMessage.decode((await running.client.startRound(cluster, request)).announcement.body);
}

const findProblem = async (): Promise<Due | undefined> =>
  (await running.client.overview()).due.find(({ reason }) => reason === 'round_too_small');

afterEach(async () => {
  await running.stop();
  rmSync(fleet.folder, { recursive: true });
});

describe('without maxParticipants', () => {
  it('announces a longer round for all of 1,200 routers', async () => {
    await grow(1200, { durationMs: 20_000 });
    const round = await announce();
    expect(round.max_participants).toBe(1200);
    expect(round.deadline_ms - round.round_time_ms).toBeGreaterThan(22_000);
    expect(await findProblem()).toBeUndefined();
  });

  it('continues with fewer routers if the transcript is full, and reports it', async () => {
    const models = Array.from({ length: 500 }, (_, i) => `m${i}`);
    const layout = createSignedLayout({ pairs: { models, tasks: ['general'], maxRequests: 100_000, proofs: true } });
    await grow(1000, { privacy: { epsilon: 0.5 } }, { layout, privacy_units: ['request'] });
    const { max_participants: limit } = await announce();
    expect(await findProblem()).toMatchObject({
      severity: 'due',
      detail: expect.stringContaining(`only ${limit} of the cluster's 1000 routers`),
    });
  });

  it("honours the limit of an operator's round", async () => {
    await grow(6);
    expect((await announce({ max_participants: 3 })).max_participants).toBe(3);
  });
});

describe('with signed pairs', () => {
  /** The slots are those of docs/design/protocol.md, "The slot", for a new member's settings. */
  it.each([
    { pairs: 12, quotas: false, slotMs: 26_000 },
    { pairs: 12, quotas: true, slotMs: 24_200 },
    { pairs: 84, quotas: true, slotMs: 95_700 },
    { pairs: 512, quotas: true, slotMs: 389_600 },
  ])('sets the deadline shortly after the slot for %j', async ({ pairs, quotas, slotMs }) => {
    const models = Array.from({ length: pairs }, (_, i) => `m${i}`);
    const signed = { models, maxRequests: 2500, proofs: false, quotas };
    const layout = createSignedLayout({ measures: ['success'], pairs: signed });
    await grow(4, { durationMs: 30_000, privacy: { epsilon: 0.5 } }, { layout, privacy_units: ['request'] });
    const round = await announce();
    const marginMs = round.deadline_ms - round.round_time_ms - slotMs;
    expect(marginMs).toBeGreaterThan(15_000);
    expect(marginMs).toBeLessThan(30_000);
  });
});

it('honours and reports a configured limit below the roster', async () => {
  await grow(6, { maxParticipants: 4 });
  expect((await announce()).max_participants).toBe(4);
  expect(await findProblem()).toMatchObject({
    detail: expect.stringContaining("only 4 of the cluster's 6 routers"),
    action: expect.stringContaining('remove `maxParticipants`'),
  });
});
