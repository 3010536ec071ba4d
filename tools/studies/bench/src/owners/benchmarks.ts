/** The benchmarks of large rounds under `--owners several`. */
import { type Bench } from '../bench';
import { withPostgres } from '../postgres/server';
import { type Benchmark, shareRun } from '../benchmark';
import { type FleetOptions, OwnersFleet } from './fleet';
import { type FleetCost, measureRounds } from './rounds';

type Limits = Partial<Record<keyof FleetCost, readonly [target: number, stretch: number]>>;

interface Run extends Omit<FleetOptions, 'databaseUrl'> {
  readonly rounds: number;
  readonly postgres?: boolean;
}

type SharedRun = (bench: Bench) => Promise<FleetCost>;

const defineRun = ({ rounds, postgres, ...options }: Run): SharedRun =>
  shareRun(({ scripts }) => {
    const measure = (databaseUrl?: string): Promise<FleetCost> =>
      new OwnersFleet(scripts, { ...options, databaseUrl }).use((fleet) => measureRounds(fleet, rounds));
    return postgres ? withPostgres((server) => measure(server.createDatabase())) : measure();
  });

/** Defines a benchmark for each limit. They share one run. */
function defineBenchmarks(name: string, run: SharedRun, limits: Limits): Benchmark[] {
  return Object.entries(limits).map(([metric, [target, stretch]]) => ({
    name: `owners_round_${name}_${metric}`,
    target,
    stretch,
    measure: async (bench) => (await run(bench))[metric as keyof FleetCost],
  }));
}

// Later rounds show whether a process retains the memory of earlier ones.
const withoutMinimum = defineRun({ pairs: 84, rounds: 3 });
const withMinimum = defineRun({ pairs: 84, rounds: 3, hasMinimum: true });

async function compareMemberCpu(bench: Bench): Promise<number> {
  const [before, after] = [await withoutMinimum(bench), await withMinimum(bench)];
  for (const [metric, value] of Object.entries(before))
    bench.note(`owners_round_without_minimum_${metric}`, value as number);
  return after.member_cpu_s / before.member_cpu_s;
}

export const ownersRoundBenchmarks: readonly Benchmark[] = [
  ...defineBenchmarks('p12', defineRun({ pairs: 12, rounds: 1 }), {
    coordinator_peak_mb: [300, 200],
    member_peak_mb: [300, 200],
    coordinator_cpu_s: [5, 2],
    member_cpu_s: [5, 2],
    transcript_mb: [15, 12],
  }),
  ...defineBenchmarks('p84', withoutMinimum, {
    coordinator_peak_mb: [400, 300],
    member_peak_mb: [400, 300],
    coordinator_cpu_s: [10, 4],
    member_cpu_s: [10, 4],
    transcript_mb: [65, 55],
  }),
  ...defineBenchmarks('minimum_p84', withMinimum, {
    coordinator_peak_mb: [400, 300],
    member_peak_mb: [400, 300],
    coordinator_cpu_s: [16, 6],
    member_cpu_s: [16, 6],
    transcript_mb: [90, 80],
  }),
  { name: 'owners_round_minimum_p84_member_cpu_ratio', target: 1.6, stretch: 1.4, measure: compareMemberCpu },
  ...defineBenchmarks('p400', defineRun({ pairs: 400, rounds: 1 }), {
    coordinator_peak_mb: [1024, 400],
    member_peak_mb: [1024, 600],
    transcript_mb: [280, 240],
  }),
  ...defineBenchmarks('postgres_p84', defineRun({ pairs: 84, rounds: 3, postgres: true }), {
    coordinator_peak_mb: [400, 300],
  }),
  ...defineBenchmarks('n1200_p12', defineRun({ routers: 1200, pairs: 12, rounds: 1, followsRoster: true }), {
    coordinator_peak_mb: [400, 300],
    member_peak_mb: [400, 300],
  }),
];
