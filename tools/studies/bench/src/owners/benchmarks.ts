/** The benchmarks of a round of 300 routers under `--owners several`. */
import { type Bench } from '../bench';
import { type Benchmark } from '../benchmark';
import { OwnersFleet } from './fleet';
import { type FleetCost, measureRounds } from './rounds';

type Limits = Partial<Record<keyof FleetCost, readonly [target: number, stretch: number]>>;

/** Defines a benchmark for each limit. They share one run. */
function defineBenchmarks({ pairs, rounds }: { pairs: number; rounds: number }, limits: Limits): Benchmark[] {
  let cost: Promise<FleetCost> | undefined;
  const run = ({ scripts }: Bench): Promise<FleetCost> =>
    (cost ??= new OwnersFleet(scripts, pairs).use((fleet) => measureRounds(fleet, rounds)));
  return Object.entries(limits).map(([metric, [target, stretch]]) => ({
    name: `owners_round_p${pairs}_${metric}`,
    target,
    stretch,
    measure: async (bench) => (await run(bench))[metric as keyof FleetCost],
  }));
}

export const ownersRoundBenchmarks: readonly Benchmark[] = [
  ...defineBenchmarks(
    { pairs: 12, rounds: 1 },
    {
      coordinator_peak_mb: [300, 200],
      member_peak_mb: [300, 200],
      coordinator_cpu_s: [5, 2],
      member_cpu_s: [5, 2],
      transcript_mb: [15, 12],
    },
  ),
  // Later rounds show whether a process retains the memory of earlier ones.
  ...defineBenchmarks(
    { pairs: 84, rounds: 3 },
    {
      coordinator_peak_mb: [400, 300],
      member_peak_mb: [400, 300],
      coordinator_cpu_s: [10, 4],
      member_cpu_s: [10, 4],
      transcript_mb: [65, 55],
    },
  ),
  ...defineBenchmarks(
    { pairs: 400, rounds: 1 },
    { coordinator_peak_mb: [1024, 400], member_peak_mb: [1024, 600], transcript_mb: [280, 240] },
  ),
];
