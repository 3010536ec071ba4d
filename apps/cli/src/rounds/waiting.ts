/** Finds a round and waits for it to finish. */
import { type CoordinatorClient, pause } from '@secagg/client';
import { type ClusterHash, SecaggError } from '@secagg/schema';
import { CommandError } from '../output';

const FINAL = ['published', 'aborted', 'undecided'];

/**
 * Returns the given round number, or the latest.
 * @throws SecaggError `no_round` if no round has started yet
 */
export async function resolveRound(client: CoordinatorClient, cluster: ClusterHash, round?: number): Promise<number> {
  if (round !== undefined) return round;
  const latest = await client.latestRound(cluster);
  if (!latest) throw new SecaggError('no_round', 'no round has started in this cluster yet');
  return latest.round;
}

export async function waitForRound(
  client: CoordinatorClient,
  cluster: ClusterHash,
  round: number | undefined,
  waitS: number,
) {
  const endMs = Date.now() + waitS * 1000;
  while (round === undefined && Date.now() < endMs && !(await client.latestRound(cluster))) await pause(1000);
  await waitForFinalStatus(client, cluster, await resolveRound(client, cluster, round), (endMs - Date.now()) / 1000);
}

export async function waitForFinalStatus(
  client: CoordinatorClient,
  cluster: ClusterHash,
  round: number,
  waitS: number,
) {
  const deadline = Date.now() + waitS * 1000;
  for (;;) {
    const found = await client.roundStatus(cluster, round, {
      waitMs: Math.max(0, Math.min(25_000, deadline - Date.now())),
    });
    if (found && FINAL.includes(found.phase)) return found;
    if (Date.now() >= deadline)
      throw new CommandError(`round ${round} has not finished after ${waitS} s${found ? `: ${found.phase}` : ''}`);
  }
}
