/** The benchmarks of verified inputs: 300 routers with a 3-of-7 committee, compared with a Prio3 client. */
import { type Bench } from './bench';
import { inSeconds, memberFloor } from './floors';
import { measurePrio3 } from './prio3';
import { type SimulatorFigures } from './subprocess';

/** `streamWords` is the length of a piece's keystream to confirm a proof, plus its length to compute the answer. */
const SIZES = [
  { dimension: 240, routerMs: 10, uploadBytes: 30_000, streamWords: 3193 + 1737 },
  { dimension: 1025, routerMs: 25, uploadBytes: 80_000, streamWords: 9641 + 7390 },
];

export const verifiedInputBenchmarks = SIZES.flatMap(({ dimension, routerMs, uploadBytes, streamWords }) => {
  const simulate = (bench: Bench): SimulatorFigures =>
    bench.simulate(['--routers', '300', '--dimension', String(dimension), '--check', 'requests']);
  return [
    {
      name: `verified_router_d${dimension}_ms`,
      target: routerMs,
      stretch: routerMs / 2,
      measure: (bench: Bench) => simulate(bench).build_cpu_ms,
    },
    {
      name: `verified_upload_d${dimension}_bytes`,
      target: uploadBytes,
      stretch: uploadBytes,
      measure: (bench: Bench) => simulate(bench).upload_bytes,
    },
    {
      name: `verified_member_cpu_n300_d${dimension}_s`,
      targetRatio: 4,
      stretchRatio: 2,
      floor: inSeconds(memberFloor(300, streamWords)),
      measure: (bench: Bench) => simulate(bench).committee_cpu_ms / 1000,
    },
    {
      name: `verified_prio3_d${dimension}_ratio`,
      target: 30,
      stretch: 100,
      rising: true as const,
      async measure(bench: Bench): Promise<number> {
        const { build_cpu_ms: routerCpuMs, coordinator_cpu_ms: coordinatorMs } = simulate(bench);
        const prio3 = await measurePrio3(dimension);
        bench.notes.push(
          { name: `verified_coordinator_cpu_n300_d${dimension}_s`, value: coordinatorMs / 1000 },
          { name: `prio3_client_d${dimension}_ms`, value: prio3.clientMs },
          { name: `prio3_upload_d${dimension}_bytes`, value: prio3.uploadBytes },
          { name: `prio3_aggregator_per_report_d${dimension}_ms`, value: prio3.aggregatorMs },
        );
        return prio3.clientMs / routerCpuMs;
      },
    },
  ];
});
