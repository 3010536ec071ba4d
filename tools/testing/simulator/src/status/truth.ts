/**
 * Derives what happened to each request from two sources: the batches that the test sent, and the audited transcripts.
 * This module must never read a node's status or import the node's code, or it would share the node's mistakes.
 * The backlog of the other fault tests is unsuitable, because it treats a request as expired only once a later round
 * has included its node.
 */
import { count, type Counts } from '@secagg/sandbox/report';

/** Requests that a node has acknowledged. */
interface Batch {
  readonly model: string;
  readonly requests: number;
  /** The true time of arrival, whatever the node's clock showed. */
  readonly atMs: number;
}

export interface NodeHistory {
  /** When the node first started with its current disk. */
  readonly createdAtMs: number;
  readonly batches: Batch[];
}

export interface PublishedRound {
  readonly round: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly participants: readonly string[];
  /** The listed models whose sums stayed encrypted. */
  readonly closedModels: readonly string[];
}

export interface FleetHistory {
  readonly listedModels: readonly string[];
  /** The most requests per model that a round counts for one node. */
  readonly limit: number;
  /** In the order of publication. */
  readonly rounds: PublishedRound[];
}

/** The requests of one node between two published rounds. */
export interface TruePeriod {
  readonly round: number;
  readonly isIncluded: boolean;
  /** Uses the names of the outcomes in a node's account. */
  readonly outcomes: Counts;
}

export interface Truth {
  readonly periods: readonly TruePeriod[];
  /** The outcomes of the requests since the last published round. */
  readonly current: Counts;
}

export function deriveTruth(fleet: FleetHistory, id: string, node: NodeHistory): Truth {
  const countOutcomes = (previous: PublishedRound | undefined, round: PublishedRound | undefined): Counts => {
    const outcomes: Counts = {};
    /** The requests to which the limit applies, by outcome and model. */
    const eligible: Record<string, Counts> = {};
    for (const { model, requests, atMs } of node.batches) {
      if (atMs < (previous?.endMs ?? -Infinity) || atMs >= (round?.endMs ?? Infinity)) continue;
      if (!fleet.listedModels.includes(model)) count(outcomes, 'unlisted', requests);
      else if (!round || (atMs >= round.startMs && round.participants.includes(id)))
        count((eligible[getOutcome(model, round)] ??= {}), model, requests);
      else if (node.createdAtMs > round.startMs || atMs < fleet.rounds[0].startMs)
        count(outcomes, 'before_first_period', requests);
      else count((eligible[atMs < round.startMs ? 'period_restarted' : 'missed_round'] ??= {}), model, requests);
    }
    for (const [outcome, byModel] of Object.entries(eligible))
      for (const requests of Object.values(byModel)) {
        count(outcomes, outcome, Math.min(requests, fleet.limit));
        if (requests > fleet.limit) count(outcomes, 'unsampled', requests - fleet.limit);
      }
    return outcomes;
  };
  const rounds = fleet.rounds.filter(({ endMs }) => endMs > node.createdAtMs);
  return {
    periods: rounds.map((round, index) => ({
      round: round.round,
      isIncluded: round.participants.includes(id),
      outcomes: countOutcomes(rounds[index - 1], round),
    })),
    current: countOutcomes(rounds.at(-1), undefined),
  };
}

/** No scene outlasts a node's retention or leaves a round undecided, which are the other two causes of a loss. */
export const countLost = (outcomes: Counts): number => (outcomes.missed_round ?? 0) + (outcomes.period_restarted ?? 0);

function getOutcome(model: string, round: PublishedRound | undefined): string {
  if (!round) return 'waiting';
  return round.closedModels.includes(model) ? 'encrypted' : 'published';
}
