/** The benchmarks of large rounds under `--owners several`. */
import { withPostgres } from '../postgres/server';
import { type Benchmark, shareRun } from '../benchmark';
import { type FleetOptions, OwnersFleet } from './fleet';
import { type FleetCost, measureRounds } from './rounds';

type Limits = Partial<Record<keyof FleetCost, readonly [target: number, stretch: number]>>;

interface Run extends Omit<FleetOptions, 'databaseUrl'> {
  readonly rounds: number;
  readonly postgres?: boolean;
}

/** Defines a benchmark for each limit. They share one run. */
function defineBenchmarks(name: string, { rounds, postgres, ...options }: Run, limits: Limits): Benchmark[] {
  const run = shareRun(({ scripts }) => {
    const measure = (databaseUrl?: string): Promise<FleetCost> =>
      new OwnersFleet(scripts, { ...options, databaseUrl }).use((fleet) => measureRounds(fleet, rounds));
    return postgres ? withPostgres((server) => measure(server.createDatabase())) : measure();
  });
  return Object.entries(limits).map(([metric, [target, stretch]]) => ({
    name: `owners_round_${name}_${metric}`,
    target,
    stretch,
    measure: async (bench) => (await run(bench))[metric as keyof FleetCost],
  }));
}

export const ownersRoundBenchmarks: readonly Benchmark[] = [
  ...defineBenchmarks(
    'p12',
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
    'p84',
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
    'p400',
    { pairs: 400, rounds: 1 },
    { coordinator_peak_mb: [1024, 400], member_peak_mb: [1024, 600], transcript_mb: [280, 240] },
  ),
  ...defineBenchmarks('postgres_p84', { pairs: 84, rounds: 3, postgres: true }, { coordinator_peak_mb: [400, 300] }),
  ...defineBenchmarks(
    'n1200_p12',
    { routers: 1200, pairs: 12, rounds: 1, followsRoster: true },
    { coordinator_peak_mb: [400, 300], member_peak_mb: [400, 300] },
  ),
];
