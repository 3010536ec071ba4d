/**
 * Parties can rotate their keys while rounds continue, because each signs with the key from the round's own documents.
 */
import { generateIdentityKey } from '@secagg/crypto';
import { type Identity } from '../src/core/wire/documents';
import { type LocalFleet } from '../src/local/local-fleet';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, now, quietFleet, random, Scenario } from './support/scenario';

const openMs = now + 24 * 3_600_000;
const HOUR_MS = 3_600_000;

/**
 * Generates the next key of each party, as it would shortly before its certificate expires, and returns the changes for
 * the roster.
 */
function makeNextKeys(identities: readonly Identity[]) {
  let serial = 1000;
  return Object.fromEntries(
    identities.map((identity) => {
      const { publicKey, secretKey } = generateIdentityKey(random);
      Object.assign(identity, { nextKey: secretKey });
      return [identity.id, { public_key: publicKey, serial: serial++ }];
    }),
  );
}

const listIdentities = ({ coordinator, routers }: LocalFleet): Record<string, Identity[]> => ({
  'the coordinator': [coordinator.context.identity],
  'a router': [routers[4].identity],
  'a member': [routers[1].identity],
  everybody: [coordinator.context.identity, ...routers.map(({ identity }) => identity)],
});

it.each(['the coordinator', 'a router', 'a member', 'everybody'])('misses no round when %s rotates keys', (who) => {
  const fleet = quietFleet(4, 2, 5);
  const { coordinator, routers } = fleet;
  const certificates = makeNextKeys(listIdentities(fleet)[who]);
  const scenario = new Scenario(fleet, {}, openMs);
  const built = routers.map((router) => scenario.build(router));
  const send = (from: number, to: number): void => {
    for (let i = from; i < to; i++) routers[i].send(coordinator, scenario.key, built[i]);
  };
  send(0, 2);
  distribute(fleet, nextDocuments(fleet, { certificates }), openMs + 500);
  send(2, 5);
  scenario.finish().expectExactly(routers);

  const laterMs = openMs + HOUR_MS;
  fleet.startEpoch(laterMs);
  expect(coordinator.state.epoch?.body.epoch).toBe(2);
  new Scenario(fleet, {}, laterMs).contribute().finish().expectExactly(routers);
});

it('does not announce a round whose committee no longer verifies', () => {
  const fleet = quietFleet(4, 2, 5);
  fleet.startEpoch(openMs);
  distribute(fleet, nextDocuments(fleet, { certificates: makeNextKeys([fleet.routers[1].identity]) }), openMs);
  expect(catchCode(() => new Scenario(fleet, {}, openMs + 1))).toBe('committee_unavailable');
});

it('rejects the old key once the roster has the new one', () => {
  const fleet = quietFleet(4, 2, 5);
  const router = fleet.routers[4];
  const { secretKey } = router.identity;
  distribute(fleet, nextDocuments(fleet, { certificates: makeNextKeys([router.identity]) }), openMs);
  const scenario = new Scenario(fleet, {}, openMs + HOUR_MS);
  Object.assign(router.identity, { secretKey, nextKey: undefined });
  expect(catchCode(() => scenario.contribute([router]))).toBe('bad_signature');
});
