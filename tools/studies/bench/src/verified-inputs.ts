/** The benchmarks of verified inputs: 300 routers with a 3-of-7 committee, compared with a Prio3 client. */
import { type Bench } from './bench';
import { inSeconds, memberFloor, routerFloor } from './floors';
import { measurePrio3 } from './prio3';
import { simulated, timesFloor } from './benchmark';

/** A piece's keystream has `proofWords` words to create or confirm a proof, and `answerWords` to compute the answer. */
const SIZES = [
  { dimension: 240, uploadBytes: 30_000, proofWords: 3377, answerWords: 1921 },
  { dimension: 1025, uploadBytes: 80_000, proofWords: 9587, answerWords: 7345 },
];

export const verifiedInputBenchmarks = SIZES.flatMap(({ dimension, uploadBytes: upload, proofWords, answerWords }) => {
  const args = ['--routers', '300', '--dimension', String(dimension), '--check', 'requests'];
  const routerTargets = timesFloor(16, 8, routerFloor(proofWords));
  const memberTargets = timesFloor(4, 2, inSeconds(memberFloor(300, proofWords + answerWords)));
  return [
    simulated(`verified_router_d${dimension}_ms`, args, 'build_cpu_ms', routerTargets),
    simulated(`verified_upload_d${dimension}_bytes`, args, 'upload_bytes', { target: upload, stretch: upload }),
    simulated(`verified_member_cpu_n300_d${dimension}_s`, args, 'committee_cpu_ms', memberTargets),
    {
      name: `verified_prio3_d${dimension}_ratio`,
      target: 30,
      stretch: 100,
      rising: true as const,
      async measure(bench: Bench): Promise<number> {
        const { build_cpu_ms: routerCpuMs, coordinator_cpu_ms: coordinatorMs } = bench.simulate(args);
        const prio3 = await measurePrio3(dimension);
        bench.note(`verified_coordinator_cpu_n300_d${dimension}_s`, coordinatorMs / 1000);
        bench.note(`prio3_client_d${dimension}_ms`, prio3.clientMs);
        bench.note(`prio3_upload_d${dimension}_bytes`, prio3.uploadBytes);
        bench.note(`prio3_aggregator_per_report_d${dimension}_ms`, prio3.aggregatorMs);
        return prio3.clientMs / routerCpuMs;
      },
    },
  ];
});
