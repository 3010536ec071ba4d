/** The benchmarks of large rounds under `--owners several`. */
import { type Bench } from '../bench';
import { withPostgres } from '../postgres/server';
import { type Benchmark, shareRun, timesFloor } from '../benchmark';
import { BenchFleet } from '../fleet';
import { inSeconds, longRoundFloor, memberFloor } from '../floors';
import { type Targets } from '../targets';
import { type OwnersOptions, startOwnersFleet } from './fleet';
import { type FleetCost, measureRounds } from './rounds';

type Limits = Partial<Record<keyof FleetCost, Targets>>;

interface Run extends OwnersOptions {
  readonly routers?: number;
  readonly rounds: number;
  readonly postgres?: boolean;
}

/** `verifyMs` is the time to verify one signature during the run. */
type SharedRun = (bench: Bench) => Promise<{ readonly cost: FleetCost; readonly verifyMs: number }>;

const defineRun = ({ routers = 300, rounds, postgres, ...options }: Run): SharedRun =>
  shareRun(async (bench) => {
    const measure = (databaseUrl?: string): Promise<FleetCost> =>
      new BenchFleet(bench.scripts, { routers, databaseUrl }).use(async (fleet) => {
        const createdAtMs = Date.now();
        await startOwnersFleet(fleet, options);
        return measureRounds(fleet, rounds, createdAtMs);
      });
    const cost = await bench.sampleSpeed(() =>
      postgres ? withPostgres((server) => measure(server.createDatabase())) : measure(),
    );
    return { cost, verifyMs: bench.verifyMs as number };
  });

const inMegabytes = (target: number, stretch: number): Targets => ({ target, stretch });

/** Limits the CPU times of a round of 300 routers, in floors. A word of an upload has six bytes. */
const limitCpu = (uploadBytes: number): Limits => ({
  coordinator_cpu_s: timesFloor(100, 40, inSeconds(longRoundFloor(300, uploadBytes))),
  member_cpu_s: timesFloor(15, 5, inSeconds(memberFloor(300, uploadBytes / 6))),
});

/** Defines a benchmark for each limit. They share one run. */
function defineBenchmarks(name: string, run: SharedRun, limits: Limits): Benchmark[] {
  return Object.entries(limits).map(([metric, targets]) => ({
    name: `owners_round_${name}_${metric}`,
    ...targets,
    async measure(bench: Bench): Promise<number> {
      const { cost, verifyMs } = await run(bench);
      bench.verifyMs = verifyMs;
      return cost[metric as keyof FleetCost];
    },
  }));
}

// Later rounds show whether a process retains the memory of earlier ones.
const withoutMinimum = defineRun({ pairs: 84, rounds: 3 });
const withMinimum = defineRun({ pairs: 84, rounds: 3, hasMinimum: true });

async function compareMemberCpu(bench: Bench): Promise<number> {
  const before = await withoutMinimum(bench);
  const after = await withMinimum(bench);
  for (const [metric, value] of Object.entries(before.cost))
    bench.note(`owners_round_without_minimum_${metric}`, value as number);
  return after.cost.member_cpu_s / before.cost.member_cpu_s;
}

export const ownersRoundBenchmarks: readonly Benchmark[] = [
  ...defineBenchmarks('p12', defineRun({ pairs: 12, rounds: 1 }), {
    coordinator_peak_mb: inMegabytes(300, 200),
    member_peak_mb: inMegabytes(300, 200),
    ...limitCpu(45_000),
    transcript_mb: inMegabytes(15, 12),
  }),
  ...defineBenchmarks('p84', withoutMinimum, {
    coordinator_peak_mb: inMegabytes(400, 300),
    member_peak_mb: inMegabytes(400, 300),
    ...limitCpu(206_000),
    transcript_mb: inMegabytes(65, 55),
  }),
  ...defineBenchmarks('minimum_p84', withMinimum, {
    coordinator_peak_mb: inMegabytes(400, 300),
    member_peak_mb: inMegabytes(400, 300),
    ...limitCpu(270_000),
    transcript_mb: inMegabytes(90, 80),
  }),
  { name: 'owners_round_minimum_p84_member_cpu_ratio', target: 1.6, stretch: 1.4, measure: compareMemberCpu },
  ...defineBenchmarks('p400', defineRun({ pairs: 400, rounds: 1 }), {
    coordinator_peak_mb: inMegabytes(1024, 400),
    member_peak_mb: inMegabytes(1024, 600),
    transcript_mb: inMegabytes(280, 240),
  }),
  ...defineBenchmarks('postgres_p84', defineRun({ pairs: 84, rounds: 3, postgres: true }), {
    coordinator_peak_mb: inMegabytes(400, 300),
  }),
  ...defineBenchmarks('n1200_p12', defineRun({ routers: 1200, pairs: 12, rounds: 1, followsRoster: true }), {
    coordinator_peak_mb: inMegabytes(400, 300),
    member_peak_mb: inMegabytes(400, 300),
  }),
];
