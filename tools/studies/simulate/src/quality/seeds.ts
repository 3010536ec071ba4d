/** Repeats a policy with several seeds, and reports means with standard errors. */
import { type FleetResult } from './run-fleet';
import { getMean, getStandardError } from '@secagg/sandbox/statistics';

export interface MeanResult extends FleetResult {
  readonly net_by_seed: readonly number[];
  /** The standard error of `net`. Like `gain_se`, it needs at least two seeds. */
  readonly net_se?: number;
  /** `net` minus the net of learning alone, if that policy was simulated too. */
  readonly gain?: number;
  readonly gain_se?: number;
  /** The standard errors of the differences in `traffic`. Its `peak_cost_ratio` is the highest of all seeds. */
  readonly traffic_se: { readonly correct_gain?: number; readonly net_gain?: number };
}

/** Counts up from a numeric seed, so that each run can be repeated on its own. */
export const listSeeds = (first: string, length: number): string[] =>
  Array.from({ length }, (_, i) =>
    i === 0 ? first : /^\d+$/.test(first) ? String(BigInt(first) + BigInt(i)) : `${first}-${i}`,
  );

/** @param alone the runs of learning alone, with the same seeds */
export function averageRuns(runs: readonly FleetResult[], alone?: readonly FleetResult[]): MeanResult {
  const average = (read: (run: FleetResult) => number): number => getMean(runs.map(read));
  const nets = runs.map(({ net }) => net);
  const gains = alone?.map(({ net }, i) => nets[i] - net);
  return {
    correct: average((run) => run.correct),
    usd_per_1000: average((run) => run.usd_per_1000),
    net: getMean(nets),
    net_se: getStandardError(nets),
    gain: gains && getMean(gains),
    gain_se: gains && getStandardError(gains),
    shares: Object.fromEntries(
      Object.keys(runs[0].shares).map((model) => [model, average((run) => run.shares[model])]),
    ),
    net_by_round: runs[0].net_by_round.map((_, i) => average((run) => run.net_by_round[i])),
    net_by_seed: nets,
    traffic: {
      correct_gain: average(({ traffic }) => traffic.correct_gain),
      net_gain: average(({ traffic }) => traffic.net_gain),
      cost_ratio: average(({ traffic }) => traffic.cost_ratio),
      peak_cost_ratio: Math.max(...runs.map(({ traffic }) => traffic.peak_cost_ratio)),
    },
    traffic_se: {
      correct_gain: getStandardError(runs.map(({ traffic }) => traffic.correct_gain)),
      net_gain: getStandardError(runs.map(({ traffic }) => traffic.net_gain)),
    },
  };
}
