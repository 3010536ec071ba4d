/** Finds a round and waits for it to finish. */
import { type CoordinatorClient } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type ClusterHash, type RoundStatus, SecaggError } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { CommandError } from '../base/output';
import { PollRetries } from './poll-retries';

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
 * @param warn receives the cause while polls fail and are retried
 * @throws SecaggError `no_round` if the round has not started in time
 * @throws CommandError if the round has not finished in time
 */
export async function waitForRound(
  client: CoordinatorClient,
  cluster: ClusterHash,
  round: number | undefined,
  waitS: number,
  warn: (text: string) => void,
): Promise<RoundStatus> {
  const polls = new PollRetries(waitS * 1000, warn);
  const pollLatest = () => polls.send((call) => client.latestRound(cluster, call));
  let latest = await pollLatest();
  while (!latest || latest.round < (round ?? 0)) {
    if (polls.remainingMs === 0) {
      const subject = round === undefined ? 'the first round' : `round ${round}`;
      throw new SecaggError('no_round', `${subject} has not started after ${waitS} s`);
    }
    await pause(Math.min(POLL_INTERVAL_MS, polls.remainingMs));
    latest = await pollLatest();
  }
  const number = round ?? latest.round;
  for (;;) {
    const found = await polls.send((call) =>
      client.roundStatus(cluster, number, { waitMs: Math.min(MAX_LONG_POLL_MS, polls.remainingMs) }, call),
    );
    if (found && isFinalPhase(found.phase)) return found;
    if (polls.remainingMs === 0)
      throw new CommandError(`round ${number} has not finished after ${waitS} s${found ? `: ${found.phase}` : ''}`);
  }
}
