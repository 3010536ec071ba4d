/** Tests that the secrets of a finished epoch remain neither in a member's files nor in its memory. */
import { atRest } from '@secagg/crypto';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { openViews } from '@secagg/protocol/internal/core/member/check-views';
import { type MemberIndex } from '@secagg/schema';
import { decodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { canReadMemory, findInMemory } from '@secagg/testbed/process-memory';
import { eventually } from '@secagg/test-support/wait';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';
import { storedSecret } from '../support/stored-secret';

const MEMBER = 0 as MemberIndex;
let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[] = [];

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

const start = async (id: string): Promise<TestNode> => {
  const settings = { SECAGG_EPOCH_GRACE_MS: '1000', SECAGG_POLL_WAIT_MS: '300' };
  const node = await TestNode.spawn(fleet.environment(id, coordinator.port, settings));
  nodes.push(node);
  return node;
};

const startFleet = async (): Promise<void> => {
  fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  nodes = [];
};

const dataDir = () => join(fleet.folder, 'router-0-data');

/** Recovers the secrets, as an attacker with the store key and that day's files could. */
function secretsOfFirstEpoch() {
  const sealed = storedSecret(dataDir(), 1);
  const storeKey = atRest(readFileSync(fleet.storeKeyFile('router-0')), randomBytes);
  const { kem, vote } = decodeCanonical(storeKey.open(sealed, 'epoch-secrets/router-0/1')) as Record<string, Buffer>;
  return { sealed, kem, vote };
}

const named = (secrets: ReadonlyMap<string, Uint8Array>, isThere: readonly boolean[]): string[] =>
  [...secrets.keys()].filter((_, i) => isThere[i]);

const inMemory = ({ pid }: TestNode, secrets: ReadonlyMap<string, Uint8Array>): string[] =>
  named(
    secrets,
    findInMemory(pid, [...secrets.values()]).map((count) => count > 0),
  );

function inFiles(secrets: ReadonlyMap<string, Uint8Array>): string[] {
  const files = readdirSync(dataDir()).map((file) => readFileSync(join(dataDir(), file)));
  return named(
    secrets,
    [...secrets.values()].map((secret) => files.some((file) => file.includes(Buffer.from(secret)))),
  );
}

const untilErased = (member: TestNode): Promise<unknown> =>
  eventually('its end', () => member.log.some(({ msg }) => msg === 'epoch secrets erased'));

it('erases keys, seeds and their sealed forms when the epoch ends', async () => {
  await startFleet();
  const member = await start('router-0');
  const router = await start('router-1');
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await router.client.postObservations([{ model: 'm1', task: 't1', success: true, latency_s: 1 }]);
  const key = await coordinator.publishRound([member, router]);

  const { sealed, kem, vote } = secretsOfFirstEpoch();
  const { verified } = roundOf(coordinator.local.state, key);
  const { views } = memberViewsMessage.decode(coordinator.local.views(key, MEMBER));
  const seeds = openViews(verified, MEMBER, kem, views).seeds.flatMap((each) => [...(each?.values() ?? [])]);
  // Omit the last base64 character, because it depends on the bytes that follow.
  const toText = (secret: Uint8Array) => Buffer.from(Buffer.from(secret).toString('base64url').slice(0, 42));
  const secrets = new Map<string, Uint8Array>([
    ['sealed keys', sealed],
    ['KEM key', kem],
    ['vote key', vote],
    ['KEM key as text', toText(kem)],
    ['vote key as text', toText(vote)],
    ...seeds.map((seed, i) => [`seed ${i}`, seed] as const),
  ]);
  expect(secrets.size).toBe(7);
  expect(inFiles(secrets)).toEqual(['sealed keys']);
  // Confirm that the memory search can find secrets that are present.
  if (canReadMemory) expect(inMemory(member, secrets)).toEqual(expect.arrayContaining(['KEM key', 'vote key']));

  const { epoch: first } = coordinator.local.state;
  coordinator.startEpoch();
  await eventually('the next epoch', () => coordinator.local.state.epoch !== first);
  // A member retains its secrets until the deadline of the epoch's last round.
  coordinator.expireRound(key);
  await untilErased(member);
  expect(inFiles(secrets)).toEqual([]);
  if (canReadMemory) expect(inMemory(member, secrets)).toEqual([]);
});

it('erases the secrets even if no later epoch overwrites them', async () => {
  await startFleet();
  const member = await start('router-0');
  coordinator.startEpoch(15_000);
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  const { sealed, kem, vote } = secretsOfFirstEpoch();
  const secrets = new Map([
    ['sealed keys', sealed],
    ['KEM key', kem],
    ['vote key', vote],
  ]);
  expect(inFiles(secrets)).toEqual(['sealed keys']);
  await untilErased(member);
  expect(inFiles(secrets)).toEqual([]);
  if (canReadMemory) expect(inMemory(member, secrets)).toEqual([]);
});
