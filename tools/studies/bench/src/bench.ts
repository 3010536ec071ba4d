/** Runs the measurements. Benchmarks that need the same simulation share a single run. */
import { type RoundConfig } from '@secagg/schema';
import { median } from '@secagg/testbed/measure';
import { measureVerifyMs } from '@secagg/testbed/pace';
import { type RecordMetric } from './targets';
import { BenchFleet, type FleetOptions, type Scripts } from './fleet';
import { startBasicFleet } from './http/basic-fleet';
import { type NodeFleetOptions, startNodeFleet } from './http/node-fleet';
import { runHttpRound } from './http/rounds';
import { inspectCoordinator, readMemoryMb } from './memory';
import { type EncryptionTimes } from './original-classes';
import { replicaRatio } from './postgres/replicas';
import { withPostgres } from './postgres/server';
import { getProfilingOptions } from './profile';
import { measureInSubprocess, type SimulatorFigures } from './subprocess';
import { startVectorFleet } from './vector/fleet';
import { measureVectorRounds } from './vector/rounds';

export interface Note {
  readonly name: string;
  readonly value: number;
}

const CLOSE_REPETITIONS = 5;
/** Warm-up rounds for the members' JIT compiler. One round has only a few hundred contributions. */
const CLOSE_WARM_UP = 3;
const INGEST_REPETITIONS = 3;
/** A sample of the processor's speed interrupts the load generator for half a millisecond. */
const SAMPLE_EVERY_MS = 200;

export class Bench {
  /** Additional metrics that have no target. They also come from verified runs. */
  readonly notes: Note[] = [];
  /** The time to verify one signature during the measurement that was read last. It scales that benchmark's floor. */
  verifyMs?: number;
  readonly note: RecordMetric = (name, value) => void this.notes.push({ name, value });
  private readonly simulations = new Map<string, SimulatorFigures>();

  constructor(readonly scripts: Scripts & { readonly simulate: string; readonly bench: string }) {}

  simulate(args: readonly string[]): SimulatorFigures {
    const name = args.join(' ');
    let figures = this.simulations.get(name);
    if (!figures) {
      const nodeOptions = getProfilingOptions(this.scripts.profiles, name);
      const startedMs = performance.now();
      figures = measureInSubprocess<SimulatorFigures>(this.scripts.simulate, args, nodeOptions);
      if (figures.checked !== true) throw new Error(`simulate ${name} did not verify its sums`);
      // Include process startup and fleet creation in the wall time.
      figures = { ...figures, wall_s: (performance.now() - startedMs) / 1000 };
      this.simulations.set(name, figures);
    }
    this.verifyMs = figures.reference_verify_ms;
    return figures;
  }

  /** Samples the processor's speed during a measurement, and sets `verifyMs` to the mean of the samples. */
  async sampleSpeed<T>(measure: () => T | Promise<T>): Promise<T> {
    const times = [measureVerifyMs()];
    const timer = setInterval(() => times.push(measureVerifyMs()), SAMPLE_EVERY_MS);
    try {
      return await measure();
    } finally {
      clearInterval(timer);
      times.push(measureVerifyMs());
      this.verifyMs = times.reduce((sum, ms) => sum + ms) / times.length;
    }
  }

  /** Measures a warm call to `encryptRewardSignal` in a fresh process, and records the first call as a note. */
  timeEncryption(pairs: number): number {
    const args = ['encrypt', String(pairs)];
    const nodeOptions = getProfilingOptions(this.scripts.profiles, args.join(' '));
    const { firstMs, warmMs, verifyMs } = measureInSubprocess<EncryptionTimes>(this.scripts.bench, args, nodeOptions);
    this.note(`encrypt_reward_signal_pairs${pairs}_first_ms`, firstMs);
    this.verifyMs = verifyMs;
    return warmMs;
  }

  /** Returns how much slower the processor was in the median simulation than in the fastest one, if any ran. */
  getSlowdown(): number | undefined {
    const times = [...this.simulations.values()].map((figures) => figures.reference_verify_ms);
    return times.length > 0 ? median(times) / Math.min(...times) : undefined;
  }

  /** Measures the median time, in seconds, from closing a round of `n` routers to its published result, over HTTP. */
  closeToResult(n: number): Promise<number> {
    return this.useBasicFleet({ routers: n }, async (fleet) => {
      for (let i = 0; i < CLOSE_WARM_UP; i++) await runHttpRound(fleet, n);
      const times: number[] = [];
      for (let i = 0; i < CLOSE_REPETITIONS; i++) times.push((await runHttpRound(fleet, n)).closeToResultSeconds);
      return median(times);
    });
  }

  /**
   * Measures how many contributions per second one coordinator stores durably and acknowledges. Returns the median of
   * several rounds, after one warm-up round.
   */
  ingest(n: number): Promise<number> {
    return this.useBasicFleet({ routers: n }, async (fleet) => {
      await runHttpRound(fleet, n);
      const rates: number[] = [];
      for (let i = 0; i < INGEST_REPETITIONS; i++)
        rates.push((await runHttpRound(fleet, n, { idle: fleet.nodes })).ingestPerSecond);
      return median(rates);
    });
  }

  /**
   * Measures how much more memory a coordinator needs for a round of `many` routers than for `few`, each in a fresh
   * process. The result is the resident set size after garbage collection, in MB. Peak growth is recorded as a note.
   */
  async memoryGrowth(fewRouters: number, manyRouters: number): Promise<number> {
    const measure = (n: number) =>
      new BenchFleet(this.scripts, { routers: manyRouters }).use(async (fleet) => {
        const measureLiveMemory = inspectCoordinator(fleet);
        await startBasicFleet(fleet);
        const { neededMemoryMb } = await runHttpRound(fleet, n, { measureLiveMemory });
        return { needed: neededMemoryMb, peak: readMemoryMb(fleet.coordinator, 'VmHWM') };
      });
    const small = await measure(fewRouters);
    const large = await measure(manyRouters);
    this.note(`memory_peak_growth_n${fewRouters}_n${manyRouters}_mb`, large.peak - small.peak);
    return large.needed - small.needed;
  }

  /** Measures the ingest rate of three coordinators that share a PostgreSQL database, relative to one coordinator. */
  replicaRatio(n: number): Promise<number> {
    return withPostgres((server) =>
      this.useBasicFleet({ routers: n, databaseUrl: server.createDatabase() }, (fleet) =>
        replicaRatio(server, fleet, this.note),
      ),
    );
  }

  /** Runs a measurement on one real node, with a real coordinator and committee. The other routers are simulated. */
  onNode(
    measure: (fleet: BenchFleet, note: RecordMetric) => Promise<number>,
    options: NodeFleetOptions = {},
  ): Promise<number> {
    return new BenchFleet(this.scripts, { routers: 4 }).use(async (fleet) => {
      await startNodeFleet(fleet, options);
      return measure(fleet, this.note);
    });
  }

  timeVectorRounds(suite: RoundConfig['suite'], label: string): Promise<number> {
    const note: RecordMetric = (name, value) => this.note(`vector_${label}_d100000_${name}`, value);
    return new BenchFleet(this.scripts).use(async (fleet) => {
      await startVectorFleet(fleet, suite);
      return measureVectorRounds(fleet, note);
    });
  }

  private useBasicFleet(options: FleetOptions, measure: (fleet: BenchFleet) => Promise<number>): Promise<number> {
    return new BenchFleet(this.scripts, options).use(async (fleet) => {
      await startBasicFleet(fleet);
      return measure(fleet);
    });
  }
}
