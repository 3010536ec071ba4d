/** Submits observations to the nodes as a gateway would, retrying until they are acknowledged. */
import { setTimeout as pause } from 'node:timers/promises';
import { signalFromObservations } from '@secagg/schema';
import { fleetTerms, getPairMinimum, LATENCY_BOUND_S } from './terms';
import { retryUntil, fetchStatus, isSettled, type Fixture } from './fixture';
import { type Batch } from './backlog';

const POST_LIMIT_MS = 60_000;
const SETTLE_LIMIT_MS = 1500;

/**
 * Submits a batch to every node that has a free slot, and resolves once all are acknowledged.
 * @param asSignals uploads signals instead
 */
export async function postBatches(fixture: Fixture, asSignals = false): Promise<void> {
  const { fleet, draw, backlog } = fixture;
  const options = { isSignal: asSignals, shared: getPairMinimum(fleet.kind)?.requests };
  const batches = fleet.routers.flatMap(
    (router) => backlog.draw(draw, router, fleetTerms(fleet.kind).batch, options) ?? [],
  );
  await Promise.all(batches.map((batch) => post(fixture, batch)));
}

async function post({ fleet, node }: Fixture, batch: Batch): Promise<void> {
  const { id, router, observations, isSignal } = batch;
  const header = { aggregation_round: 1, cluster_hash: fleet.cluster, timestamp: new Date().toISOString() };
  const createSignal = () => ({
    ...signalFromObservations(observations, header),
    request_bounds: { latency_s: LATENCY_BOUND_S },
  });
  await retryUntil(`batch ${id} to be accepted`, POST_LIMIT_MS, async () => {
    const client = node(router);
    if (isSignal) await client?.submitSignal(createSignal(), { idempotencyKey: id });
    else await client?.postObservations(observations, { idempotencyKey: id });
    return client && true;
  });
  batch.acknowledgedAtMs = Date.now();
}

/**
 * Waits briefly for the nodes to settle earlier rounds. A node that has settled holds no data back from the next round.
 * @returns the nodes that may still reserve data for the last round, because its announcement may be in transit
 */
export async function awaitSettled(fixture: Fixture): Promise<ReadonlySet<string>> {
  const { fleet, backlog, rounds, participations } = fixture;
  const last = Math.max(0, ...rounds.keys());
  const late = new Set<string>(last > 0 ? fleet.routers : []);
  await Promise.all(
    fleet.routers.map(async (router) => {
      for (const deadline = Date.now() + SETTLE_LIMIT_MS; Date.now() < deadline; await pause(200)) {
        const status = await fetchStatus(fixture, router).catch(() => undefined);
        if (status?.participations.some(({ round }) => round === last)) late.delete(router);
        if (!isSettled(status)) continue;
        backlog.settled(router, participations.get(router) ?? new Map());
        if (!late.has(router)) for (const batch of backlog.waiting(router)) batch.mayBeHeld = false;
        return;
      }
    }),
  );
  return late;
}
