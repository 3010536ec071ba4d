/** The benchmarks of the proofs that `--owners several` requires, with all parties in one process. */
import { type Bench } from './bench';
import { type Benchmark, simulated } from './benchmark';

const ROUTERS = 300;
/** The raised counts of a quota need more digits. */
const QUOTA_FACTOR = 1.02;
const SMALL_FLEET = ['--routers', '6', '--committee', '4', '--threshold', '2'];

/** The design gives these sizes for a 2-of-4 committee without quotas, rounded to whole kilobytes. */
const DESIGN_SIZES = [
  { pairs: 3, kilobytes: 15 },
  { pairs: 84, kilobytes: 184 },
  { pairs: 400, kilobytes: 827 },
];

/** A 3-of-7 committee adds 17 verifier shares to the ciphertext. An upload also contains the boxes and the header. */
const ROUNDS = [
  { pairs: 12, uploadBytes: 45_000 },
  { pairs: 84, uploadBytes: 210_000 },
];

/** Returns the coordinator's time to verify a proof relative to a router's time to create it, and notes whole costs. */
function measureRatio(bench: Bench, prefix: string, args: readonly string[]): number {
  const figures = bench.simulate(args);
  const coordinatorMs = figures.coordinator_cpu_ms / ROUTERS;
  const notes = {
    prove_ms: figures.prove_cpu_ms,
    verify_ms: figures.verify_proof_cpu_ms,
    router_ms: figures.router_cpu_ms,
    coordinator_ms: coordinatorMs,
    whole_cost_ratio: coordinatorMs / figures.router_cpu_ms,
    member_ms: figures.committee_cpu_ms / ROUTERS,
    audit_ms: figures.audit_cpu_ms / ROUTERS,
    ciphertext_bytes: figures.ciphertext_bytes,
  };
  for (const [name, value] of Object.entries(notes)) bench.note(`${prefix}_${name}`, value);
  return figures.verify_proof_cpu_ms / figures.prove_cpu_ms;
}

export const ownersProofBenchmarks: readonly Benchmark[] = [
  ...DESIGN_SIZES.map(({ pairs, kilobytes }) =>
    simulated(
      `owners_proof_n6_pairs${pairs}_ciphertext_bytes`,
      [...SMALL_FLEET, '--pairs', String(pairs)],
      'ciphertext_bytes',
      {
        target: Math.round(QUOTA_FACTOR * (1000 * kilobytes + 499)),
        stretch: 1000 * kilobytes,
      },
    ),
  ),
  ...ROUNDS.flatMap(({ pairs, uploadBytes }): Benchmark[] => {
    const prefix = `owners_proof_n${ROUTERS}_pairs${pairs}`;
    const args = ['--routers', String(ROUTERS), '--pairs', String(pairs)];
    return [
      simulated(`${prefix}_upload_bytes`, args, 'upload_bytes', {
        target: Math.round(QUOTA_FACTOR * uploadBytes),
        stretch: uploadBytes,
      }),
      {
        name: `${prefix}_verify_ratio`,
        target: 0.1,
        stretch: 0.05,
        measure: (bench) => measureRatio(bench, prefix, args),
      },
    ];
  }),
];
