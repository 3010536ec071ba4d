/**
 * A committee candidate dies and never returns, in a fleet with the policy and the plan that
 * `secagg fleet init --owners several` generates. No operator intervenes, and the scheduled rounds must continue
 * through several daily epochs.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type PartyId } from '@secagg/schema';
import { findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { retryUntil } from '@secagg/testbed/crashes/fixture';
import { createRecommendedFleet } from './recommended-fleet';
import { type Stage } from './stage';

const NODES = ['eu-0', 'eu-1', 'us-0', 'us-1', 'asia-0', 'asia-1'] as PartyId[];
const DAYS = 4;
/** Far below the interval, so a round that is deferred fails the test. */
const ROUND_LIMIT_MS = 1_200_000;
/** How long random faults disturb the first epoch before the node dies. */
const FAULTS_MS = 45_000;
const REQUESTS_PER_DAY = 300;

/** Returns the number of days, each of which had a new epoch and a published round. */
export async function runDeadNode(stage: Stage): Promise<number> {
  const { machines, chaos, fail } = stage;
  const { fleet, reader } = createRecommendedFleet(stage, { nodes: NODES, models: ['a'] });
  const { candidates } = fleet.view.policy.committee;
  const dead = new UnsafeDraw(`${stage.seed}/dead`).pick(candidates);
  const nodes = NODES.filter((id) => id !== dead).map((id) => new RouterNodeClient({ url: stage.urlOf(id) }));
  const signRead = createReadSigner(fleet.authority.publicKey, reader);
  const coordinator = new CoordinatorClient({ url: stage.urlOf('coordinator'), signRead });
  await Promise.all([...machines.values()].map((machine) => machine.start()));
  await pause(FAULTS_MS);
  chaos.calm();
  await machines.get(dead)?.kill();
  machines.delete(dead);
  await Promise.all([...machines.values()].map((machine) => machine.start()));
  await pause(200_000);

  const observation = { model: 'a', task: 'general', success: true, latency_s: 1 };
  const observations = Array.from({ length: REQUESTS_PER_DAY }, () => observation);
  for (let day = 1; day <= DAYS; day++) {
    const { round: before = 0 } = (await coordinator.overview()).clusters[0].latest ?? {};
    for (const node of nodes) await node.postObservations(observations);
    // Skip the idle hours, whose polls would take minutes to simulate.
    for (const name of machines.keys()) chaos.setClock(name, day * DAY_MS);
    const served = await retryUntil(`a verified round on day ${day}`, ROUND_LIMIT_MS, async () => {
      const result = await nodes[0].signal();
      return result && result.signal.aggregation_round > before ? result : undefined;
    });
    const count = findEntry(served, 'a:general')?.total_samples ?? 0;
    const expected = nodes.length * REQUESTS_PER_DAY;
    if (Math.abs(count - expected) > 8 * (served.details['a:general']?.standard_errors.total_samples ?? 0))
      fail(`expected about ${expected} requests on day ${day}, got ${count}`);
    const { body } = await retryUntil('the epoch', ROUND_LIMIT_MS, () => coordinator.currentEpoch());
    if (epochMessage.decode(body).members.some(({ id }) => id === dead)) fail(`${dead} still has a seat on day ${day}`);
    await pause(30_000);
  }
  return DAYS;
}
