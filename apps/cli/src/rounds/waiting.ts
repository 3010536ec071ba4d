/** Finds a round and waits for it to finish. */
import { type CoordinatorClient, pause } from '@secagg/client';
import { type ClusterHash, type RoundStatus, SecaggError } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal';
import { CommandError } from '../output';

const POLL_INTERVAL_MS = 1000;
const MAX_LONG_POLL_MS = 25_000;

/** @throws SecaggError `no_round` if no round has started yet */
export async function fetchLatestRound(
  client: CoordinatorClient,
  cluster: ClusterHash,
): Promise<{ round: number; phase: string }> {
  const latest = await client.latestRound(cluster);
  if (!latest) throw new SecaggError('no_round', 'no round has started in this cluster yet');
  return latest;
}

/** Returns the given round number, or that of {@link fetchLatestRound}. */
export const resolveRound = async (client: CoordinatorClient, cluster: ClusterHash, round?: number): Promise<number> =>
  round ?? (await fetchLatestRound(client, cluster)).round;

/**
 * Waits for a round to start and to finish, and returns its status.
 * @param round defaults to the latest round, or to the first if none has started
 * @throws SecaggError `no_round` if the round has not started in time
 * @throws CommandError if the round has not finished in time
 */
export async function waitForRound(
  client: CoordinatorClient,
  cluster: ClusterHash,
  round: number | undefined,
  waitS: number,
): Promise<RoundStatus> {
  const endMs = performance.now() + waitS * 1000;
  const getRemainingMs = (): number => Math.max(0, Math.ceil(endMs - performance.now()));
  let latest = await client.latestRound(cluster);
  while (!latest || latest.round < (round ?? 0)) {
    if (getRemainingMs() === 0) {
      const subject = round === undefined ? 'the first round' : `round ${round}`;
      throw new SecaggError('no_round', `${subject} has not started after ${waitS} s`);
    }
    await pause(Math.min(POLL_INTERVAL_MS, getRemainingMs()));
    latest = await client.latestRound(cluster);
  }
  const number = round ?? latest.round;
  for (;;) {
    const found = await client.roundStatus(cluster, number, { waitMs: Math.min(MAX_LONG_POLL_MS, getRemainingMs()) });
    if (found && isFinalPhase(found.phase)) return found;
    if (getRemainingMs() === 0)
      throw new CommandError(`round ${number} has not finished after ${waitS} s${found ? `: ${found.phase}` : ''}`);
  }
}
