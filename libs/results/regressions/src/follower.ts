/** Updates a service's report as rounds arrive, in any order, so that every party reaches the same result. */
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { buildRegressionReport } from './report';
import { sortRounds } from './series';
import { type RoundSummary, summariseRound, summariseUnusedRound } from './summary';
import { type RegressionState, RETAINED_ROUNDS, trackRegressions } from './track';
import { LOOKBACK_ROUNDS } from './windows';

/** Testing a larger catalogue would block a service's thread for too long. */
export const MAX_TESTED_KEYS = 2048;

/** A round that arrives up to this many rounds late still counts as if it had arrived in order. */
const REPLAYED_ROUNDS = RETAINED_ROUNDS - LOOKBACK_ROUNDS;

export interface FollowedReport extends RegressionReport {
  /** The numbers of the retained rounds, in ascending order. */
  rounds: number[];
}

export interface FollowerUpdate {
  readonly report: FollowedReport;
  /** Present if the checkpoint has advanced. Store it, and pass it to the next follower after a restart. */
  readonly checkpoint?: RegressionState;
}

/** Summarises a round, or records it as unused if its catalogue is too large. */
export const summariseWithinLimit: typeof summariseRound = (evidence) =>
  evidence.layout.keys.length > MAX_TESTED_KEYS
    ? summariseUnusedRound(evidence, 'too_large')
    : summariseRound(evidence);

export class RegressionFollower {
  /** The state after each round that follows the checkpoint. */
  private states: RegressionState[] = [];

  /** @param checkpoint contains the frozen baselines of regressions that began before the retained rounds */
  constructor(private checkpoint?: RegressionState) {}

  /** Applies the rule from the first round that is new, and yields after each round so that other work can run. */
  *update(summaries: readonly RoundSummary[]): Generator<void, FollowerUpdate, void> {
    const rounds = sortRounds(summaries);
    const previousLatest = this.states.at(-1)?.round;
    const states: RegressionState[] = [];
    // A previous state can be reused until the first round that differs from the previous update.
    let isUnchanged = true;
    for (const [index, { round }] of rounds.entries()) {
      if (this.checkpoint && round <= this.checkpoint.round) continue;
      isUnchanged &&= this.states.at(states.length)?.round === round;
      if (isUnchanged) states.push(this.states[states.length]);
      else {
        states.push(trackRegressions(rounds.slice(0, index + 1), states.at(-1) ?? this.checkpoint));
        yield;
      }
    }
    const report = {
      ...buildRegressionReport(rounds, states.at(-1) ?? this.checkpoint),
      rounds: rounds.slice(-RETAINED_ROUNDS).map(({ round }) => round),
    };
    this.states = states;
    // A node fetches missed rounds latest first, so the checkpoint must wait until the gap is closed.
    if (states.length <= REPLAYED_ROUNDS || states.at(-1)?.round === previousLatest) return { report };
    this.checkpoint = states.splice(0, states.length - REPLAYED_ROUNDS).at(-1);
    return { report, checkpoint: this.checkpoint };
  }
}
