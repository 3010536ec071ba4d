/** Runs a test fleet with signed pairs, proofs, periods and members-only readers. */
import { CoordinatorClient } from '@secagg/client';
import { type Identity } from '@secagg/protocol';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { createReadSigner } from '@secagg/testbed/signed-reads';
import { type CoordinatorFleet, type CoordinatorFleetOptions } from './fleet';

/** Rounds can follow each other without a pause. */
const PERIOD_MS = 1;
const CREATED_AT_MS = Date.now();

export const RECOMMENDED: Pick<CoordinatorFleetOptions, 'policy' | 'fleetPolicy'> = {
  policy: createRecommendedTerms({ models: ['m1'], tasks: ['t1'] }, PERIOD_MS),
  fleetPolicy: RECOMMENDED_FLEET_TERMS,
};

export const connectAs = (fleet: CoordinatorFleet, party: Identity, url: string): CoordinatorClient =>
  new CoordinatorClient({ url, connections: 64, signRead: createReadSigner(fleet.authority.publicKey, party) });

/** Polls once as a router, because a round with a period starts only if enough routers are connected. */
export async function pollAs(fleet: CoordinatorFleet, router: Identity, url: string): Promise<void> {
  const client = connectAs(fleet, router, url);
  const query = { after: 0, router: router.id, waitMs: 0, mark_ms: CREATED_AT_MS };
  await client.openRound(fleet.cluster, query).finally(() => client.close());
}
