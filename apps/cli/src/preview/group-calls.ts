/** Sorts the calls of one log by their listed pair and their round. */
import { foldName } from '@secagg/gateway-formats/normalise-name';
import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { keyIndex } from '@secagg/schema/internal/layout/layout';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { type LoggedNames } from './call-table';
import { type FleetPlan } from './fleet-plan';
import { type RouterLog } from './read-logs';
import { findRound, type Week } from './timeline';

export class GroupedCalls {
  /** The number of the week's calls to each model that the policy does not list. */
  readonly unlisted = new Map<string, number>();
  /** The tasks that count as `general`, because the policy does not list them. */
  readonly unlistedTasks: readonly string[];
  /** The number of calls before or after the logged rounds. */
  outside = 0;
  private readonly rows: Uint32Array;
  /** The position in `rows` at which each group starts, and the end of the last group. */
  private readonly starts: Uint32Array;

  constructor(
    readonly log: RouterLog,
    { pairs, rounds: { layout } }: FleetPlan,
    private readonly week: Week,
  ) {
    const { calls } = log;
    const matcher = new PairMatcher(pairs);
    const pairOfName = Int32Array.from(calls.names, ({ key }) => keyIndex(layout, matcher.matchKey(key)));
    const isMerged = ({ task }: LoggedNames, name: number): boolean =>
      pairOfName[name] >= 0 &&
      splitKey(layout.keys[pairOfName[name]]).task === GENERAL_TASK &&
      foldName(task) !== GENERAL_TASK;
    this.unlistedTasks = calls.names.filter(isMerged).map(({ task }) => task);

    const starts = new Uint32Array(layout.keys.length * week.loggedRounds + 1);
    for (let row = 0; row < calls.length; row++) {
      const round = findRound(week, log, row);
      const name = calls.getNameIndex(row);
      if (round < 0) this.outside++;
      else if (pairOfName[name] >= 0) starts[pairOfName[name] * week.loggedRounds + round + 1]++;
      else if (round < week.rounds)
        this.unlisted.set(calls.names[name].model, (this.unlisted.get(calls.names[name].model) ?? 0) + 1);
    }
    for (let group = 1; group < starts.length; group++) starts[group] += starts[group - 1];

    this.starts = starts;
    this.rows = new Uint32Array(starts[starts.length - 1]);
    const next = starts.slice();
    for (let row = 0; row < calls.length; row++) {
      const round = findRound(week, log, row);
      const pair = pairOfName[calls.getNameIndex(row)];
      if (round >= 0 && pair >= 0) this.rows[next[pair * week.loggedRounds + round]++] = row;
    }
  }

  /** Returns the rows of a pair in the rounds from `from` to before `to`, or in the whole week. */
  list(pair: number, from = 0, to: number = this.week.rounds): Uint32Array {
    const first = pair * this.week.loggedRounds;
    return this.rows.subarray(this.starts[first + from], this.starts[first + to]);
  }
}
