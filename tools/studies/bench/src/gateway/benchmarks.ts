/** The benchmarks of a busy gateway's node in a recommended fleet with quotas. */
import { type Bench } from '../bench';
import { type Benchmark, shareRun, timesFloor } from '../benchmark';
import { jsonFloor } from '../floors';
import { SCALE } from '../ingestion/busy-node';
import { measureDirectoryMb, readWrittenBytes } from '../ingestion/disk';
import { readMemoryMb } from '../memory';
import { addLastModel } from './add-model';
import { GATEWAY_NODE } from './fleet';
import { type Gateway, useGateway } from './gateway';
import { type GatewayRound, measureRound } from './round';
import { GatewayTraffic } from './traffic';

const PREFIX = SCALE === 1 ? 'gateway' : 'gateway_trial';
const REPORTS = 1_000_000 / SCALE;
/** The gateway sends the scores that are due after this many reports. */
const REPORTS_PER_BURST = 5000 / SCALE;
const BATCH_SIZE = 100;
const FILL_BATCH_SIZE = 1000;
/** By Zipf's law, the busiest model has a quarter of the requests, and the quietest has 0.8%. */
const UNEVEN_WEIGHTS = Array.from({ length: 30 }, (_, i) => 1 / (i + 1));
/** Each pair receives about 11,900 reports for its 7,440 places. */
const EVEN_WEIGHTS = Array.from({ length: 84 }, () => 1);
const MEMORY_TARGETS = { target: 320, stretch: 280 };

/** Returns the node's CPU time per report, including scores and cleanups. */
async function sendReports(gateway: Gateway, batchSize: number): Promise<number> {
  const beforeMs = gateway.readCpuMs();
  for (let sent = 0; sent < REPORTS; sent += REPORTS_PER_BURST)
    await gateway.send(Math.ceil(REPORTS_PER_BURST), batchSize);
  await gateway.finish();
  return (gateway.readCpuMs() - beforeMs) / gateway.traffic.reports;
}

/** Notes the node's use of the disk, and then runs the round. */
async function recordRound({ note }: Bench, name: string, gateway: Gateway): Promise<GatewayRound> {
  note(`${name}_report_written_bytes`, readWrittenBytes(gateway.node.pid) / gateway.traffic.reports);
  note(`${name}_store_mb`, measureDirectoryMb(gateway.fleet.dataDir(GATEWAY_NODE)));
  const round = await measureRound(gateway);
  note(`${name}_preparation_s`, round.preparationMs / 1000);
  note(`${name}_slot_s`, round.slotMs / 1000);
  note(`${name}_round_cpu_s`, round.cpuMs / 1000);
  note(`${name}_scores`, round.scores);
  return round;
}

const uneven = shareRun((bench) =>
  useGateway(bench.scripts, { traffic: new GatewayTraffic(UNEVEN_WEIGHTS), quotas: true }, async (gateway) => {
    bench.note(`${PREFIX}_p30_report_cpu_ms`, await sendReports(gateway, BATCH_SIZE));
    bench.note(`${PREFIX}_p30_intake_peak_mb`, readMemoryMb(gateway.node, 'VmHWM'));
    return recordRound(bench, `${PREFIX}_p30`, gateway);
  }),
);

const full = shareRun((bench) =>
  useGateway(
    bench.scripts,
    { traffic: new GatewayTraffic(EVEN_WEIGHTS), quotas: true, signedModels: EVEN_WEIGHTS.length - 1 },
    async (gateway) => {
      await sendReports(gateway, FILL_BATCH_SIZE);
      const policyProbe = await addLastModel(gateway);
      const round = await bench.sampleSpeed(() => recordRound(bench, `${PREFIX}_p84`, gateway));
      return { ...round, policyProbe, verifyMs: bench.verifyMs };
    },
  ),
);

/** Returns the run with full pairs, and restores the machine's speed during its round, which scales the targets. */
async function readTimedRun(bench: Bench): Promise<Awaited<ReturnType<typeof full>>> {
  const run = await full(bench);
  bench.verifyMs = run.verifyMs;
  return run;
}

export const gatewayBenchmarks: readonly Benchmark[] = [
  { name: `${PREFIX}_p30_peak_mb`, ...MEMORY_TARGETS, measure: async (bench) => (await uneven(bench)).peakMemoryMb },
  { name: `${PREFIX}_p84_peak_mb`, ...MEMORY_TARGETS, measure: async (bench) => (await full(bench)).peakMemoryMb },
  {
    // The documentation promises that 0.6 cores suffice.
    name: `${PREFIX}_p84_slot_ratio`,
    target: 0.6,
    stretch: 0.2,
    async measure(bench: Bench): Promise<number> {
      const { preparationMs, slotMs } = await full(bench);
      return preparationMs / slotMs;
    },
  },
  {
    name: `${PREFIX}_p84_slowest_request_ms`,
    ...timesFloor(500, 100, jsonFloor(1e6)),
    measure: async (bench) => (await readTimedRun(bench)).probe.slowestMs,
  },
  {
    name: `${PREFIX}_p84_failed_requests`,
    target: 0,
    stretch: 0,
    async measure(bench: Bench): Promise<number> {
      const { probe, policyProbe } = await full(bench);
      return probe.failures + policyProbe.failures;
    },
  },
  {
    name: `${PREFIX}_p84_slowest_report_ms`,
    ...timesFloor(78, 39, jsonFloor(1e6)),
    measure: async (bench) => (await readTimedRun(bench)).probe.slowestReportMs,
  },
  {
    name: `${PREFIX}_p84_new_model_report_ms`,
    ...timesFloor(390, 78, jsonFloor(1e6)),
    measure: async (bench) => (await readTimedRun(bench)).policyProbe.slowestReportMs,
  },
];
