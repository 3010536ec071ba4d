/** Submits observations to the nodes as a gateway would, retrying until they are acknowledged. */
import { setTimeout as pause } from 'node:timers/promises';
import { signalFromObservations } from '@secagg/schema';
import { fleetTerms } from './terms';
import { retryUntil, fetchStatus, type Fixture } from './fixture';
import { type Batch } from './backlog';

const POST_LIMIT_MS = 60_000;
const SETTLE_LIMIT_MS = 1500;

/** Submits a batch to every node that has a free slot, and resolves once all are acknowledged. */
export async function postBatches(fixture: Fixture): Promise<void> {
  const { fleet, draw, backlog } = fixture;
  const { batch: sizes } = fleetTerms(fleet.kind);
  const batches = fleet.routers.flatMap((router) => backlog.draw(draw, router, sizes) ?? []);
  await Promise.all(batches.map((batch) => post(fixture, batch)));
}

/** Uploads a signal to each node that has none pending. A second signal would replace the first. */
export async function putSignals(fixture: Fixture): Promise<void> {
  const { fleet, draw, backlog } = fixture;
  const { batch: sizes } = fleetTerms(fleet.kind);
  const without = fleet.routers.filter((router) => !backlog.waiting(router).some(({ isSignal }) => isSignal));
  await Promise.all(
    without.map(async (router) => {
      const batch = backlog.draw(draw, router, sizes, true);
      if (!batch) return;
      const header = { aggregation_round: 1, cluster_hash: fleet.cluster, timestamp: new Date().toISOString() };
      const signal = signalFromObservations(batch.observations, header);
      await retryUntil(`${router} to accept a signal`, POST_LIMIT_MS, async () => {
        await fixture.node(router)?.putSignal(signal);
        return fixture.node(router) ? true : undefined;
      });
      batch.acknowledged = true;
    }),
  );
}

async function post(fixture: Fixture, batch: Batch): Promise<void> {
  await retryUntil(
    `batch ${batch.id} to be accepted`,
    POST_LIMIT_MS,
    () =>
      fixture.node(batch.router)?.postObservations(batch.observations, { idempotencyKey: batch.id }) ??
      Promise.resolve(undefined),
  );
  batch.acknowledged = true;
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
        if (
          status?.observations.taken !== 0 ||
          status.participations.some(({ state }) => state === 'prepared' || state === 'sent')
        )
          continue;
        backlog.settled(router, participations.get(router) ?? new Map());
        if (!late.has(router)) for (const batch of backlog.waiting(router)) batch.mayBeHeld = false;
        return;
      }
    }),
  );
  return late;
}
