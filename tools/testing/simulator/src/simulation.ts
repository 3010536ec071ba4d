/** Runs a single seed, from starting the fleet to the final checks. */
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type FleetKind, isVerified } from '@secagg/testbed/crashes/terms';
import { UnsafeDraw } from '@secagg/sandbox/random';
import { count, type Coverage, emptyCoverage, messageKind, tableNames } from './coverage';
import { Chaos } from './faults/chaos';
import { type Mix, selectMix } from './faults/mix';
import { NetworkFaults } from './faults/network-faults';
import { type ReportFilter } from './input-attacks';
import { EventLog } from './platform/event-log';
import { markAsBackup } from './platform/databases';
import { BEGINNING_MS } from './platform/globals';
import { Machine } from './platform/machine';
import { type NetworkListener } from './platform/network';
import { Party } from './platform/party';
import { type Platform } from './platform/platform';
import type * as Scenario from './scenario';
import { type Workload, type Stage } from './scenes';

export interface Outcome extends Scenario.ScenarioResult {
  readonly seed: number;
  /** Digest of all events and their timestamps. */
  readonly digest: string;
  readonly problems: readonly string[];
  /** The last events before the end of a failed simulation. Empty on success. */
  readonly events: readonly string[];
  readonly crashes: number;
  readonly virtualMs: number;
  /** CPU time used. */
  readonly cpuMs: number;
  readonly coverage: Coverage;
  /** Resource usage after each round that ran with faults active. */
  readonly sizes: readonly Sizes[];
}

/** The resource usage of a fleet. */
export interface Sizes {
  readonly epoch: number;
  /** Heap size of the whole simulation, measured after a garbage collection if `--expose-gc` is set. */
  readonly heap_mb: number;
  readonly descriptors: number;
  /** Database size per party. */
  readonly disk_kb: Readonly<Record<string, number>>;
  /** Amount of data that each party read from its databases during its last startup. */
  readonly start_kb: Readonly<Record<string, number>>;
  /** Row counts by table, summed over all parties. */
  readonly rows: Readonly<Record<string, number>>;
}

/** Omitted options are derived from the seed. */
export interface SimulationOptions extends Partial<Workload> {
  readonly seed: number;
  /** Receives every event. */
  readonly print?: (line: string) => void;
  readonly mix?: Partial<Mix>;
}

const PORT = 8000;
/** A simulation that exceeds this much virtual time is considered hung. */
const LIMIT_MS = 48 * 3_600_000;
const EVENTS_SHOWN = 60;
/** Exceeds the duration of a long poll plus the time that a client has to read a response. */
const UNREAD_LIMIT_MS = 45_000;
/** Simulated disks are stored here if the directory exists, because syncing a RAM disk is free. */
const MEMORY = '/dev/shm';
const DESCRIPTORS = '/proc/self/fd';
/** The name of the test driver's party. It never crashes, and its messages are always delivered. */
const STAGE = 'stage';
/** Every fifth seed, starting with seed 2, verifies inputs. */
const VERIFIED = { every: 5, first: 2 };
/** The error that a coordinator logs for new evidence. The scenario checks which parties the evidence names. */
const EVIDENCE_LOGGED = 'recorded proof of misbehaviour';
const nothing: Scenario.ScenarioResult = { rounds: {}, epochChanges: 0 };

export async function simulate(
  platform: Platform<typeof Scenario>,
  { seed, print, mix, ...given }: SimulationOptions,
): Promise<Outcome> {
  const course = { rounds: selectRoundCount(String(seed)), changes: 0, pauseMs: 0, isLong: false, ...given };
  const mixed = { ...selectMix(String(seed), course.changes > 0), ...mix };
  const simulation = new Simulation(platform, String(seed), mixed, course, print);
  const before = process.cpuUsage();
  const outcome = await simulation.run();
  const { user, system } = process.cpuUsage(before);
  return { seed, ...outcome, cpuMs: (user + system) / 1000 };
}

class Simulation {
  private readonly folder = mkdtempSync(join(existsSync(MEMORY) ? MEMORY : tmpdir(), 'secagg-simulator-'));
  private readonly problems: string[] = [];
  private readonly coverage: Coverage;
  private readonly machines = new Map<string, Machine>();
  private readonly addresses = new Map<string, string>();
  private readonly log: EventLog;
  private readonly networkFaults: NetworkFaults;
  private readonly chaos: Chaos;
  private readonly sizes: Sizes[] = [];
  private readonly kind: FleetKind;
  private reportFilter: ReportFilter = (honest) => honest;
  private witness: Parameters<Stage['setWitness']>[0] | undefined;

  constructor(
    private readonly platform: Platform<typeof Scenario>,
    private readonly seed: string,
    mix: Mix,
    private readonly course: Workload,
    print?: (line: string) => void,
  ) {
    const { scheduler } = platform;
    this.kind = selectKind(seed, course.verified);
    const onError = (party: string, text: string) => {
      if (!(isVerified(this.kind) && text.startsWith(EVIDENCE_LOGGED))) this.trouble(party, `logged an error: ${text}`);
    };
    this.log = new EventLog(scheduler, onError, print);
    this.networkFaults = new NetworkFaults(mix, seed, (from) => from === STAGE);
    this.chaos = new Chaos(mix, seed, scheduler, this.machines, this.networkFaults, this.log);
    const tables = tableNames(platform.programs);
    this.coverage = emptyCoverage(tables);
    platform.begin({
      conditions: this.networkFaults,
      listener: this.listener(),
      names: this.addresses,
      disk: this.chaos.disk,
      passed: (point) => {
        const role = scheduler.current?.name === 'coordinator' ? 'coordinator' : 'router-node';
        count(this.coverage.points, `${role} ${point}`);
        if (this.chaos.passed(point)) count(this.coverage.deaths, `${role} ${point}`);
      },
      moved: (table, from, to) => count(this.coverage.transitions, `${tables.get(table)}: ${from} -> ${to}`),
      filterReport: (honest, opened) => this.reportFilter(honest, opened),
    });
  }

  async run(): Promise<Omit<Outcome, 'seed' | 'cpuMs'>> {
    const { scheduler, programs } = this.platform;
    const stage = new Party({ name: STAGE, address: '10.0.1.1', seed: `${this.seed}/${STAGE}` });
    let played: Scenario.ScenarioResult | undefined;
    scheduler.after(0, stage, () => {
      programs.scenario.runScenario(this.stage()).then(
        (result) => {
          played = result;
        },
        (error: unknown) => {
          this.fail(formatError(error));
          played = nothing;
        },
      );
    });
    this.chaos.start();
    // An unhandled rejection would terminate a real process.
    const onRejection = (error: unknown) => {
      const { current } = scheduler;
      if (current?.isAlive) this.trouble(current.name, `had an unhandled rejection: ${formatError(error)}`);
    };
    process.on('unhandledRejection', onRejection);
    try {
      await scheduler.run(() => played !== undefined || scheduler.nowMs > LIMIT_MS);
      if (!played) this.fail('the simulation did not finish within its virtual time limit');
      for (const name of this.platform.network.unreadSince(scheduler.nowMs - UNREAD_LIMIT_MS))
        this.fail(`${name} did not close a connection whose client stopped reading`);
    } catch (error) {
      this.fail(formatError(error));
    }
    const events = this.problems.length > 0 ? this.log.last(undefined, EVENTS_SHOWN) : [];
    const virtualMs = scheduler.nowMs;
    const machines = [...this.machines.values()];
    stage.die();
    for (const machine of machines) await machine.kill();
    await scheduler.finish();
    process.off('unhandledRejection', onRejection);
    rmSync(this.folder, { recursive: true, force: true });
    return {
      digest: this.log.digest(),
      problems: this.problems,
      events,
      crashes: machines.reduce((sum, { crashes }) => sum + crashes, 0),
      ...(played ?? nothing),
      virtualMs: Math.round(virtualMs),
      coverage: this.coverage,
      sizes: this.sizes,
    };
  }

  private fail(problem: string): void {
    this.problems.push(problem);
    this.log.add('checks', `FAILED: ${problem}`);
  }

  /** Treats a service's error or unexpected exit as a failure, unless a full disk explains it. */
  private trouble(party: string, what: string): void {
    if (!this.chaos.hadFullDisk(party)) this.fail(`${party} ${what}`);
  }

  private stage(): Stage {
    return {
      seed: this.seed,
      folder: this.folder,
      kind: this.kind,
      ...this.course,
      urlOf: (party) => `http://${this.getAddress(party)}:${PORT}`,
      add: (party, program, configFile) => this.add(party, program, configFile),
      setWitness: (witness) => {
        this.witness = witness;
      },
      setReportFilter: (filter) => {
        this.reportFilter = filter;
      },
      recordAttack: (attack) => count(this.coverage.attacks, attack),
      calm: () => this.chaos.calm(),
      isAwaited: () => this.platform.network.isAwaited,
      lose: (loss) => this.networkFaults.lose(loss),
      image: (name) => this.image(name),
      setClock: (name, aheadMs) => this.chaos.setClock(name, aheadMs),
      fillDisk: (name) => this.chaos.fillDisk(name),
      fail: (problem) => this.fail(problem),
      logProgress: (text) => this.log.add(STAGE, text),
      roundOver: (epoch) => {
        this.chaos.roundOver();
        this.sizes.push(this.measure(epoch));
      },
    };
  }

  private image(name: string): ReturnType<Stage['image']> {
    const { scheduler } = this.platform;
    const madeAtMs = scheduler.nowMs + this.chaos.getClockOffset(name);
    const put = this.machines.get(name)?.image();
    return (isBackup) => {
      const folder = put?.();
      if (isBackup && folder !== undefined) markAsBackup(folder, Math.floor(BEGINNING_MS + madeAtMs));
      return scheduler.nowMs + this.chaos.getClockOffset(name) - madeAtMs;
    };
  }

  private measure(epoch: number): Sizes {
    const { gc } = globalThis as { gc?: () => void };
    gc?.();
    const machines = [...this.machines.values()];
    const inKb = (getBytes: (machine: Machine) => number) =>
      Object.fromEntries(machines.map((machine) => [machine.name, Math.round(getBytes(machine) / 1024)]));
    const rows: Record<string, number> = {};
    for (const machine of machines)
      for (const [table, count] of Object.entries(machine.contents.rows)) {
        const name = `${machine.name === 'coordinator' ? 'coordinator' : 'router-nodes'}: ${table}`;
        rows[name] = (rows[name] ?? 0) + count;
      }
    return {
      epoch,
      heap_mb: Math.round(process.memoryUsage().heapUsed / 2 ** 20),
      descriptors: existsSync(DESCRIPTORS) ? readdirSync(DESCRIPTORS).length : 0,
      disk_kb: inKb(({ contents }) => contents.bytes),
      start_kb: inKb(({ startBytes }) => startBytes),
      rows,
    };
  }

  private getAddress(party: string): string {
    for (const [address, name] of this.addresses) if (name === party) return address;
    const address = `10.0.0.${this.addresses.size + 1}`;
    this.addresses.set(address, party);
    return address;
  }

  private add(name: string, program: 'coordinator' | 'router-node', configFile: string): Machine {
    const { scheduler, programs } = this.platform;
    const address = this.getAddress(name);
    const machine = new Machine(
      {
        name,
        address,
        port: PORT,
        folder: join(this.folder, 'disks', name),
        seed: `${this.seed}/${name}`,
        clockMs: () => this.chaos.getClockOffset(name),
        program: (dataDir, options) => programs[program]({ configFile, host: address, port: PORT, dataDir }, options),
      },
      scheduler,
      this.log,
      (problem) => this.trouble(name, problem),
    );
    this.machines.set(name, machine);
    return machine;
  }

  private listener(): NetworkListener {
    /** Returns the observer for exchanges between a node and the coordinator. */
    const witness = (from: string, to: string) => (from !== STAGE && to === 'coordinator' ? this.witness : undefined);
    return {
      asked: (from, to, request, { trouble }) => {
        const { method, path, body } = request;
        this.log.add(from, `-> ${to} ${method} ${path} ${body.length} ${trouble ?? ''}`);
        if (trouble) count(this.coverage.troubles, `${messageKind(method, path)} ${trouble}`);
        witness(from, to)?.onRequest(request);
      },
      answered: (from, to, request, reply) => {
        this.log.add(to, `-> ${from} ${reply.status} ${request.method} ${request.path} ${reply.body.length}`);
        witness(from, to)?.onResponse(request, reply);
      },
    };
  }
}

/** One round exposes most bugs, but some depend on state left over from a previous round. */
const selectRoundCount = (seed: string): number => new UnsafeDraw(`${seed}/rounds`).pick([1, 1, 1, 2]);

function selectKind(seed: string, verified = Number(seed) % VERIFIED.every === VERIFIED.first): FleetKind {
  const kind = new UnsafeDraw(`${seed}/kind`).pick(['exact', 'exact', 'noisy'] as const);
  if (!verified) return kind;
  return kind === 'noisy' ? 'verified-noisy' : 'verified';
}

const formatError = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);
