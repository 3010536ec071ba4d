/** Defines the project's benchmarks: their names, their targets and how each is measured. */
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { pack, PackedSum, unpack } from '@secagg/crypto';
import { median } from '@secagg/testbed/measure';
import { type Bench } from './bench';
import { contributionFloor, inSeconds, longRoundFloor, memberFloor, routerFloor, settleFloor } from './floors';
import { longestBlockMs } from './http/large-store';
import { rankCpuRatio } from './http/paced-ranking';
import { rankP99Ms } from './http/ranking';
import { batchCpuMs } from './http/reports';
import { type SimulatorFigures } from './subprocess';
import { type Targets } from './targets';
import { vectorFigures } from './vector/figures';
import { verifiedInputBenchmarks } from './verified-inputs';

export type Benchmark = Targets & {
  /** Ends with the unit, except for ratios. */
  readonly name: string;
  /** Whether larger values are better. */
  readonly rising?: true;
  /**
   * Whether the benchmark needs a fresh process, because earlier work would affect it. Simulations always run in their
   * own process.
   */
  readonly alone?: true;
  /** Throws if a sum is incorrect, so that no value is reported for a faulty run. */
  readonly measure: (bench: Bench) => number | Promise<number>;
};

/** Defines a benchmark that is read from a simulation. Benchmarks with the same arguments share one run. */
const defineSimulated = (
  name: string,
  targets: Targets,
  args: readonly string[],
  value: (figures: SimulatorFigures) => number,
): Benchmark => ({ name, ...targets, measure: (bench) => value(bench.simulate(args)) });

/** The JIT compiler is busy during the first three rounds, so the median needs many more than that. */
const manyRounds = ['--rounds', '15'];
const n300 = ['--routers', '300', ...manyRounds];
/** A fleet with the default policy uses the lattice suite for vectors of this length. */
const long = ['--dimension', '100000', '--suite', 'rlwe-4096'];
const long100 = ['--routers', '100', '--rounds', '7', ...long];
const long300 = ['--routers', '300', '--rounds', '3', ...long];

/** The lower bound for 300 contributions with d = 1024. */
const floorOf300 = inSeconds((floors) => 300 * contributionFloor(10_000)(floors));

export const figures: readonly Benchmark[] = [
  defineSimulated(
    'router_contribution_d1024_ms',
    { targetRatio: 3, stretchRatio: 1.5, floor: routerFloor(1025) },
    n300,
    (metrics) => metrics.build_cpu_ms,
  ),
  defineSimulated(
    'router_contribution_nonoise_d1024_ms',
    { targetRatio: 3, stretchRatio: 1.5, floor: routerFloor(1025) },
    [...n300, '--unsafe-no-noise'],
    (metrics) => metrics.build_cpu_ms,
  ),
  defineSimulated(
    'coordinator_contribution_d1024_ms',
    { targetRatio: 2.1, stretchRatio: 1.25, floor: contributionFloor(10_000) },
    n300,
    (metrics) => metrics.coordinator_contribution_cpu_ms,
  ),
  // Invite more routers as the dropout rate rises, so that 300 contributions arrive in every case.
  ...[
    { percent: 0, args: n300 },
    { percent: 10, args: ['--routers', '333', '--dropout', '0.1', ...manyRounds] },
    { percent: 30, args: ['--routers', '429', '--dropout', '0.3', ...manyRounds] },
  ].map(({ percent, args }) =>
    defineSimulated(
      `round_coordinator_cpu_n300_d1024_drop${percent}_s`,
      { targetRatio: 3.1, stretchRatio: 1.5, floor: floorOf300 },
      args,
      (metrics) => metrics.coordinator_cpu_ms / 1000,
    ),
  ),
  defineSimulated(
    'round_coordinator_cpu_n100_d100000_s',
    { targetRatio: 4.5, stretchRatio: 2, floor: inSeconds(longRoundFloor(100, 447_000)) },
    long100,
    (metrics) => metrics.coordinator_cpu_ms / 1000,
  ),
  {
    name: 'accumulation_d100000_ms',
    target: 0.6,
    stretch: 0.3,
    // The cost of writing the sum, at 35 bits per word.
    floor: ({ copy }) => 0.4375 * copy,
    alone: true,
    measure: () => accumulationMs(100_000),
  },
  defineSimulated(
    'committee_member_cpu_n300_s',
    { targetRatio: 3, stretchRatio: 1.5, floor: inSeconds(memberFloor(300, 1025)) },
    n300,
    (metrics) => metrics.committee_cpu_ms / 1000,
  ),
  defineSimulated(
    'committee_member_cpu_n300_d100000_s',
    { targetRatio: 1.8, stretchRatio: 1.2, floor: inSeconds(memberFloor(300, 4096)) },
    long300,
    (metrics) => metrics.committee_cpu_ms / 1000,
  ),
  {
    name: 'close_to_result_n300_s',
    target: 1.2,
    stretch: 0.5,
    alone: true,
    measure: (bench) => bench.closeToResult(300),
  },
  ...vectorFigures,
  defineSimulated('upload_d1024_bytes', { target: 10_000, stretch: 10_000 }, n300, (metrics) => metrics.upload_bytes),
  defineSimulated(
    'upload_d100000_bytes',
    { target: 450_000, stretch: 450_000 },
    long100,
    (metrics) => metrics.upload_bytes,
  ),
  defineSimulated(
    'router_contribution_rlwe_d100000_ms',
    { target: 30, stretch: 20, floor: routerFloor(4096) },
    long300,
    (metrics) => metrics.build_cpu_ms,
  ),
  ...[300, 5000].flatMap((n) => {
    const settling = ['--routers', String(n), '--settle'];
    return [
      defineSimulated(
        `router_settle_n${n}_ms`,
        { targetRatio: 5, stretchRatio: 1.5, floor: settleFloor },
        settling,
        (metrics) => metrics.settle_cpu_ms,
      ),
      defineSimulated(
        `router_download_n${n}_bytes`,
        { target: 100_000, stretch: 20_000 },
        settling,
        (metrics) => metrics.settle_download_bytes,
      ),
    ];
  }),
  {
    name: 'memory_growth_n100_n1000_mb',
    target: 30,
    stretch: 10,
    alone: true,
    measure: (bench) => bench.memoryGrowth(100, 1000),
  },
  {
    name: 'ingest_http_per_s',
    target: 1000,
    stretch: 2000,
    rising: true,
    alone: true,
    measure: (bench) => bench.ingest(1000),
  },
  // Also records the rates of one and three replicas, the CPU time of each party, and the rate of plain batched
  // inserts.
  {
    name: 'ingest_postgres_ratio',
    // Unless the replicas and the database each have a core, replicas can add little throughput (docs/scaling.md).
    target: availableParallelism() >= 4 ? 1.2 : 1,
    stretch: 1.5,
    rising: true,
    alone: true,
    measure: (bench) => bench.replicaRatio(1500),
  },
  {
    name: 'router_loop_block_1m_ms',
    target: 50,
    stretch: 20,
    alone: true,
    measure: (bench) => bench.onNode(longestBlockMs),
  },
  { name: 'rank_p99_ms', target: 1, stretch: 0.3, alone: true, measure: (bench) => bench.onNode(rankP99Ms) },
  { name: 'rank_cpu_ratio', target: 4, stretch: 2, alone: true, measure: (bench) => bench.onNode(rankCpuRatio) },
  { name: 'litellm_batch_cpu_ms', target: 50, stretch: 20, alone: true, measure: (bench) => bench.onNode(batchCpuMs) },
  ...verifiedInputBenchmarks,
  defineSimulated(
    'simulate_n10000_s',
    { target: 60, stretch: 20 },
    ['--routers', '10000'],
    (metrics) => metrics.wall_s,
  ),
];

const ADDITIONS = 301;

/**
 * Measures the median time to add a contribution of `dimension` words to a sum, in ms. Throws if the sum is incorrect.
 */
function accumulationMs(dimension: number): number {
  const bits = 35;
  const words = Float64Array.from({ length: dimension }, () => randomInt(2 ** bits));
  const packed = pack(words, bits);
  const sum = new PackedSum(dimension, bits);
  const times = Array.from({ length: ADDITIONS }, () => {
    const startMs = performance.now();
    sum.addPacked(packed);
    return performance.now() - startMs;
  });
  const total = unpack(sum.toPacked(), bits, dimension);
  if (total.some((word, i) => word !== (ADDITIONS * words[i]) % 2 ** bits))
    throw new Error('the accumulated sum is incorrect');
  return median(times);
}
