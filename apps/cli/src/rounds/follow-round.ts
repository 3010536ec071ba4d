/** The waiting that `round start --wait` does before and after the announcement. */
import { type CoordinatorClient } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type RoundConfig, SecaggError } from '@secagg/schema';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { CommandError, pluralise } from '../base/output';
import { PollRetries } from './poll-retries';

const POLL_INTERVAL_MS = 500;
const COMMITTEE_WAIT_S = 60;
/** The coordinator's default `undecidedTimeoutMs`. */
const DECISION_MS = 5 * MINUTE_MS;

type Progress = (text: string) => void;

/** Retries while the committee is forming. No other error is retried, because the round may have started. */
export async function startWhenReady<Round>(start: () => Promise<Round>, report: Progress): Promise<Round> {
  const endMs = performance.now() + COMMITTEE_WAIT_S * 1000;
  for (let attempt = 0; ; attempt++) {
    try {
      return await start();
    } catch (error) {
      const isForming = error instanceof SecaggError && error.code === 'committee_unavailable';
      if (!isForming || performance.now() > endMs) throw error;
      if (attempt === 0) report(`waiting up to ${COMMITTEE_WAIT_S} s for the committee to form`);
      await pause(POLL_INTERVAL_MS);
    }
  }
}

/**
 * Reports each change of a round that has just started, until it is published.
 * @throws CommandError if the round finishes without a result
 * @throws SecaggError if a poll fails permanently, or more than five minutes after the round's deadline
 */
export async function followRound(
  client: CoordinatorClient,
  { cluster, round, round_time_ms, deadline_ms }: RoundConfig,
  { report, warn }: { readonly report: Progress; readonly warn: Progress },
): Promise<void> {
  const polls = new PollRetries(deadline_ms - round_time_ms + DECISION_MS, warn);
  for (let previous = ''; ; await pause(POLL_INTERVAL_MS)) {
    const status = await polls.send((call) => client.roundStatus(cluster, round, {}, call));
    if (!status) continue;
    const { phase, contributions, decision } = status;
    if (phase === 'published') return;
    const count = pluralise(contributions, 'contribution');
    if (phase === 'aborted' || phase === 'undecided') {
      const vote = decision && voteBodyMessage.decode(decision.body);
      const reason = vote?.kind === 'abort' ? ` (${vote.reason})` : '';
      throw new CommandError(`round ${round} is ${phase}${reason} with ${count}; run secagg status to find the cause`);
    }
    const line = `round ${round}: ${phase}, ${count}`;
    if (line !== previous) report(line);
    previous = line;
  }
}
