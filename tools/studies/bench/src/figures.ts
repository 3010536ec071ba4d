/** Defines the project's benchmarks: their names, their targets and how each is measured. */
import { randomInt } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { PackedSum } from '@secagg/crypto/internal/pad/packed-sum';
import { pack, unpack } from '@secagg/crypto/internal/pad/words';
import { median } from '@secagg/testbed/measure';
import {
  contributionFloor,
  ingestFloor,
  inParallel,
  inSeconds,
  jsonFloor,
  longRoundFloor,
  memberFloor,
  MEMBERS,
  perSecond,
  routerFloor,
  settleFloor,
} from './floors';
import { gatewayBenchmarks } from './gateway/benchmarks';
import { slotBenchmarks } from './gateway/slot-margins';
import { historyBenchmarks } from './history';
import { longestBlockMs } from './http/large-store';
import { rankCpuRatio } from './http/paced-ranking';
import { rankP99Ms } from './http/ranking';
import { batchCpuMs } from './http/reports';
import { idleBenchmarks } from './idle';
import { importBenchmarks } from './imports';
import { ingestionBenchmarks } from './ingestion/benchmarks';
import { measureSignalBacklog } from './ingestion/signal-backlog';
import { ownersProofBenchmarks } from './owners-proofs';
import { previewBenchmarks } from './preview';
import { ownersRoundBenchmarks } from './owners/benchmarks';
import { reportBenchmarks } from './reports/benchmarks';
import { type Floor, type Targets } from './targets';
import { verifiedInputBenchmarks } from './verified-inputs';
import { type Benchmark, isolated, simulated, timesFloor } from './benchmark';

/** The JIT compiler's threads add up to a third to the CPU time of the first five rounds. */
const manyRounds = ['--warm-up', '5', '--rounds', '15'];
const n300 = ['--routers', '300', ...manyRounds];
/** A fleet with the default policy uses the lattice suite for vectors of this length. */
const long = ['--dimension', '100000', '--suite', 'rlwe-4096'];
const long100 = ['--routers', '100', '--rounds', '7', ...long];
const long300 = ['--routers', '300', '--rounds', '3', ...long];

/** Invite more routers as the dropout rate rises, so that 300 contributions arrive in every case. */
const dropouts = [
  { percent: 0, args: n300 },
  { percent: 10, args: ['--routers', '333', '--dropout', '0.1', ...manyRounds] },
  { percent: 30, args: ['--routers', '429', '--dropout', '0.3', ...manyRounds] },
];

/** The size of a contribution of 1,024 words. */
const UPLOAD_BYTES = 8800;

const routerTargets = timesFloor(4, 1.5, routerFloor(1025));
const contributionTargets = timesFloor(2.1, 1.25, contributionFloor(UPLOAD_BYTES));
const roundTargets = timesFloor(
  3.4,
  1.5,
  inSeconds((floors) => 300 * contributionFloor(UPLOAD_BYTES)(floors)),
);
const longRoundTargets = timesFloor(4.5, 2, inSeconds(longRoundFloor(100, 447_000)));
const memberTargets = timesFloor(4.5, 1.5, inSeconds(memberFloor(300, 1025)));
const longMemberTargets = timesFloor(1.8, 1.2, inSeconds(memberFloor(300, 4096)));
/** The floor is the cost of writing the sum, at 35 bits per word. */
const accumulationTargets = timesFloor(30, 15, ({ copy }) => 0.4375 * copy);
/** The members share the cores after the round closes. */
const closeTargets = timesFloor(6, 2.5, inSeconds(inParallel(memberFloor(MEMBERS * 300, 1025))));
/** A rate is a fraction of its floor. The floor assumes that half of the sender's 96 connections share a commit. */
const ingestTargets = { ...timesFloor(0.25, 0.5, perSecond(ingestFloor(UPLOAD_BYTES, 48))), rising: true } as const;
/** No library does the work of these two benchmarks, so parsing a fixed amount of JSON takes the place of the floor. */
const loopBlockTargets = timesFloor(4, 1.5, jsonFloor(1_000_000));
const rankTargets = timesFloor(12, 4, jsonFloor(10_000));
/** A node must parse the batch. */
const batchTargets = timesFloor(9, 4, jsonFloor(600_000));
/** All parties of a round share the cores. */
const wholeRoundFloor: Floor = (floors) =>
  10_000 * (routerFloor(1025)(floors) + contributionFloor(UPLOAD_BYTES)(floors) + memberFloor(MEMBERS, 1025)(floors));
const wholeRoundTargets = timesFloor(7, 2.5, inSeconds(inParallel(wholeRoundFloor)));
/**
 * Unless the replicas and the database each have a core, replicas can add little throughput (see ../README.md).
 */
const replicaTargets = { target: availableParallelism() >= 4 ? 1.2 : 1, stretch: 1.5, rising: true } as const;
/**
 * By default, a node waits up to six seconds before it sends a vector of this length. Two callers then parse the sum as
 * JSON, at about 20 bytes per element.
 */
const vectorTargets: Targets = { ...timesFloor(60, 10, inSeconds(jsonFloor(4_000_000))), delay: 6 };

const defineEncryption = (pairs: number, dimension: number, targetRatio: number, stretchRatio: number): Benchmark => ({
  name: `encrypt_reward_signal_pairs${pairs}_ms`,
  reference: `verified_router_d${dimension}_ms`,
  targetRatio,
  stretchRatio,
  measure: (bench) => bench.timeEncryption(pairs),
});

export const figures: readonly Benchmark[] = [
  simulated('router_contribution_d1024_ms', n300, 'build_cpu_ms', routerTargets),
  defineEncryption(1, 240, 1.1, 1),
  defineEncryption(84, 1025, 2, 1.5),
  simulated('router_contribution_nonoise_d1024_ms', [...n300, '--unsafe-no-noise'], 'build_cpu_ms', routerTargets),
  // A new fleet's layout has this dimension with 84 model–task pairs.
  simulated(
    'router_contribution_d3276_ms',
    ['--routers', '100', '--dimension', '3276', ...manyRounds],
    'build_cpu_ms',
    timesFloor(4, 1.5, routerFloor(3276)),
  ),
  simulated('coordinator_contribution_d1024_ms', n300, 'coordinator_contribution_cpu_ms', contributionTargets),
  ...dropouts.map(({ percent, args }) =>
    simulated(`round_coordinator_cpu_n300_d1024_drop${percent}_s`, args, 'coordinator_cpu_ms', roundTargets),
  ),
  simulated('round_coordinator_cpu_n100_d100000_s', long100, 'coordinator_cpu_ms', longRoundTargets),
  isolated('accumulation_d100000_ms', accumulationTargets, () => accumulationMs(100_000)),
  simulated('committee_member_cpu_n300_s', n300, 'committee_cpu_ms', memberTargets),
  simulated('committee_member_cpu_n300_d100000_s', long300, 'committee_cpu_ms', longMemberTargets),
  isolated('close_to_result_n300_s', closeTargets, (bench) => bench.closeToResult(300)),
  isolated('vector_pad_d100000_round_s', vectorTargets, (bench) => bench.timeVectorRounds('pad', 'pad')),
  isolated('vector_rlwe_d100000_round_s', vectorTargets, (bench) => bench.timeVectorRounds('rlwe-4096', 'rlwe')),
  simulated('upload_d1024_bytes', n300, 'upload_bytes', { target: 10_000, stretch: 10_000 }),
  simulated('upload_d100000_bytes', long100, 'upload_bytes', { target: 450_000, stretch: 450_000 }),
  simulated('router_contribution_rlwe_d100000_ms', long300, 'build_cpu_ms', timesFloor(40, 25, routerFloor(4096))),
  ...[300, 5000].flatMap((n) => {
    const args = ['--routers', String(n), '--settle'];
    return [
      simulated(`router_settle_n${n}_ms`, args, 'settle_cpu_ms', timesFloor(5, 1.5, settleFloor)),
      simulated(`router_download_n${n}_bytes`, args, 'settle_download_bytes', { target: 100_000, stretch: 20_000 }),
    ];
  }),
  isolated('memory_growth_n100_n1000_mb', { target: 30, stretch: 10 }, (bench) => bench.memoryGrowth(100, 1000)),
  isolated('ingest_http_per_s', ingestTargets, (bench) => bench.ingest(1000)),
  // Also records the rates of one and three replicas, the CPU time of each party, and the rate of plain batched
  // inserts.
  isolated('ingest_postgres_ratio', replicaTargets, (bench) => bench.replicaRatio(1500)),
  isolated('router_loop_block_1m_ms', loopBlockTargets, (bench) => bench.onNode(longestBlockMs, { quotas: false })),
  ...idleBenchmarks,
  ...importBenchmarks,
  ...previewBenchmarks,
  isolated('rank_p99_ms', rankTargets, (bench) => bench.onNode(rankP99Ms)),
  isolated('rank_cpu_ratio', { target: 4, stretch: 2 }, (bench) => bench.onNode(rankCpuRatio)),
  isolated('litellm_batch_cpu_ms', batchTargets, (bench) => bench.onNode(batchCpuMs)),
  isolated('signal_backlog_cpu_ratio', { target: 1.5, stretch: 1.1 }, measureSignalBacklog),
  ...reportBenchmarks,
  ...ingestionBenchmarks,
  ...gatewayBenchmarks,
  ...slotBenchmarks,
  ...historyBenchmarks,
  ...verifiedInputBenchmarks,
  ...ownersProofBenchmarks,
  simulated('simulate_n10000_s', ['--routers', '10000'], 'wall_s', wholeRoundTargets),
  ...ownersRoundBenchmarks,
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
