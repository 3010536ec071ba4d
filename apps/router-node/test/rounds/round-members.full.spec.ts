/** Tests that a node learns the changes of the members from attested outcomes, which list no routers. */
import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type PartyId } from '@secagg/schema';
import { inclusionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { eventually } from '@secagg/test-support/wait';
import { routerMigrations } from '../../src/store/router/router-migrations';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const PLAN = { minParticipantsPerGroup: 1 };

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: Map<number, TestNode>;
let isForging: boolean;

async function start(index: number): Promise<void> {
  nodes.set(index, await TestNode.start(fleet.environment(`router-${index}`, coordinator.port)));
}

async function stop(index: number): Promise<void> {
  await nodes.get(index)?.stop();
  nodes.delete(index);
}

async function publish(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const key = await coordinator.publishRound([...nodes.values()], PLAN);
    const { round } = coordinator.round(key).verified.config;
    for (const node of nodes.values())
      await eventually('the settlement', async () =>
        (await node.client.status()).participations.some(
          (entry) => entry.round === round && entry.state === 'included',
        ),
      );
  }
}

async function readHistory(): Promise<PairHistory> {
  const response = await fetch(`${nodes.get(0)?.url}/v1/signal/history?pair=m1:t1`);
  return (await response.json()) as PairHistory;
}

const readMembers = async (): Promise<PairHistory['members']> => (await readHistory()).members;

/** Changes the stored rounds while the node is stopped. */
async function restartAfter(sql: string): Promise<void> {
  await stop(0);
  const { SECAGG_DATA_DIR: directory = '' } = fleet.environment('router-0', coordinator.port);
  const database = Database.open(join(directory, 'router.db'), routerMigrations);
  database.run(sql);
  database.close();
  await start(0);
}

beforeEach(async () => {
  // With periods, a new node would skip its first round.
  fleet = new NodeFleet({
    preset: 'basic',
    routers: 3,
    committee: { size: 1, threshold: 1 },
    minParticipants: 1,
  });
  coordinator = new CoordinatorDouble(fleet);
  [nodes, isForging] = [new Map(), false];
  // A forged proof is the valid proof of `router-0` under another name.
  const prove = coordinator.inclusion.bind(coordinator);
  coordinator.inclusion = (key, router) => {
    const isAbsent = !nodes.has(Number(router.at(-1)));
    if (!isForging || !isAbsent) return prove(key, router);
    return inclusionProofMessage.encode({ ...inclusionProofMessage.decode(prove(key, 'router-0' as PartyId)), router });
  };
  await coordinator.listen();
  await start(0);
  await start(1);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterEach(async () => {
  await Promise.all([...nodes.values()].map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

it('finds a replacement without a transcript, and retains it after a restart', async () => {
  await publish(2);
  await stop(1);
  await start(2);
  await publish(2);
  const expected = { changes: [{ time: expect.any(String), began: 1, stopped: 1 }], unknown: [] };
  await eventually('the replacement', async () => (await readMembers())?.changes[0]?.stopped === 1);
  expect(nodes.get(0)?.log.filter(({ msg }) => msg === 'round verified')).toEqual([]);
  await stop(0);
  await start(0);
  expect(await readMembers()).toEqual(expected);
});

it('updates a history that was read during the search', async () => {
  const held: (() => void)[] = [];
  coordinator.intercept = (request, response) => {
    const isHeld = String(request.url).includes('router=router-2');
    if (isHeld) held.push(() => coordinator.answerTo(request, response));
    return isHeld;
  };
  await publish(1);
  await eventually('the unknown round', async () => (await readMembers())?.unknown.length === 1);
  coordinator.intercept = () => false;
  for (const release of held) release();
  await eventually('the known members', async () => (await readMembers())?.unknown.length === 0);
});

it('requests no proofs if every router is included', async () => {
  await start(2);
  const inclusion = jest.spyOn(coordinator, 'inclusion');
  await publish(1);
  expect(await readMembers()).toEqual({ changes: [], unknown: [] });
  expect(inclusion).toHaveBeenCalledTimes(3);
});

it('leaves the members unknown if a proof is forged', async () => {
  isForging = true;
  await publish(1);
  const { log } = nodes.get(0) as TestNode;
  await eventually('the failure', () => log.some(({ msg }) => msg === "failed to learn the round's participants"));
  expect((await readMembers())?.unknown).toHaveLength(1);
});

it("treats the members of an earlier release's rounds as unknown", async () => {
  await start(2);
  await publish(2);
  await restartAfter("UPDATE round_history SET body = json_remove(body, '$.routers')");
  await publish(1);
  const { retained, members } = await readHistory();
  expect(members).toEqual({ changes: [], unknown: [{ from: retained?.from, to: retained?.to }] });
});

it.each(["body = '{'", "body = '{}'", "sums = x'00'"])('omits only the damaged round with %s', async (damage) => {
  await start(2);
  await publish(2);
  await restartAfter(`UPDATE round_history SET ${damage} WHERE round = 1`);
  expect(await readHistory()).toMatchObject({
    retained: { rounds: 1 },
    unreadable_rounds: 1,
    members: { changes: [] },
  });
});
