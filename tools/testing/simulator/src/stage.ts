/** The machines, faults and log of one simulation. The scenario controls the simulation through this object. */
import { existsSync, mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { count } from '@secagg/sandbox/report';
import { type FleetKind, hasProofs } from '@secagg/testbed/crashes/terms';
import { type Witness } from '@secagg/testbed/crashes/witness';
import { type Coverage, emptyCoverage, messageKind, tableNames } from './coverage';
import { Chaos } from './faults/chaos';
import { type Mix } from './faults/mix';
import { type Loss, NetworkFaults } from './faults/network-faults';
import { type ReportFilter } from './input-attacks';
import { type NewFleet, readNewFleet } from './new-fleet';
import { flagAsBackup } from './platform/databases';
import { EventLog } from './platform/event-log';
import { BEGINNING_MS } from './platform/globals';
import { Machine } from './platform/machine';
import { type NetworkListener } from './platform/network';
import { type Platform } from './platform/platform';
import { type FleetChoice, selectKind } from './seed-plan';

export interface Workload extends FleetChoice {
  /** Number of rounds to run while faults are active. */
  readonly rounds: number;
  /** The fleet changes in every round until this many epoch changes have occurred. */
  readonly changes: number;
  /** Pause between rounds. */
  readonly pauseMs: number;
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
  /** The number of observations that the test driver has submitted and that still await publication. */
  readonly backlog: number;
}

const PORT = 8000;
/** Simulated disks are stored here if the directory exists, because syncing a RAM disk is free. */
const MEMORY = '/dev/shm';
const DESCRIPTORS = '/proc/self/fd';
/** The name of the test driver's party. It never crashes, and its messages are always delivered. */
export const STAGE = 'stage';
/** The error that a coordinator logs for new evidence. The scenario checks which parties the evidence names. */
const EVIDENCE_LOGGED = 'recorded proof of misbehaviour';

export class Stage {
  readonly folder = mkdtempSync(join(existsSync(MEMORY) ? MEMORY : tmpdir(), 'secagg-simulator-'));
  readonly problems: string[] = [];
  readonly coverage: Coverage;
  readonly machines = new Map<string, Machine>();
  readonly log: EventLog;
  readonly chaos: Chaos;
  /** Resource usage after each round that ran with faults active. */
  readonly sizes: Sizes[] = [];
  readonly kind: FleetKind;
  /** Every member's report passes through this filter before the member signs it. */
  reportFilter: ReportFilter = (honest) => honest;
  /** Observes the traffic between the nodes and the coordinator. */
  witness: Witness | undefined;
  /** The beginnings of the error messages that the scene causes on purpose. */
  readonly plannedErrors: string[] = [];
  private readonly addresses = new Map<string, string>();
  private readonly networkFaults: NetworkFaults;

  constructor(
    readonly platform: Platform<unknown>,
    readonly seed: string,
    mix: Mix,
    readonly workload: Workload,
    print?: (line: string) => void,
  ) {
    const { scheduler } = platform;
    this.kind = selectKind(Number(seed), workload);
    const onError = (party: string, text: string) => {
      if (this.plannedErrors.some((start) => text.startsWith(start))) return;
      if (!(hasProofs(this.kind) && text.startsWith(EVIDENCE_LOGGED))) this.trouble(party, `logged an error: ${text}`);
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

  readonly fail = (problem: string): void => {
    this.problems.push(problem);
    this.log.add('checks', `FAILED: ${problem}`);
  };

  readonly logProgress = (text: string): void => this.log.add(STAGE, text);

  readonly readNewFleet = (nodes: readonly string[], models: readonly string[]): NewFleet =>
    readNewFleet(this.folder, nodes, models);

  /** Blocks matching messages until the returned function is called. */
  readonly lose = (loss: Loss): (() => void) => this.networkFaults.lose(loss);

  readonly detectMessage: NetworkFaults['detectMessage'] = (message) => this.networkFaults.detectMessage(message);

  /**
   * Takes a snapshot of a machine's disk. The returned function restores the snapshot, optionally marked as a backup,
   * and returns its age in milliseconds. The machine must be stopped first.
   */
  readonly image = (name: string): ((isBackup: boolean, assumedRounds?: number) => number) => {
    const readClock = (): number => this.platform.scheduler.nowMs + this.chaos.getClockOffset(name);
    const madeAtMs = readClock();
    const restore = (this.machines.get(name) as Machine).image();
    return (isBackup, assumedRounds) => {
      const folder = restore();
      if (isBackup) flagAsBackup(folder, Math.floor(BEGINNING_MS + madeAtMs), assumedRounds);
      return readClock() - madeAtMs;
    };
  };

  /** Treats a service's error or unexpected exit as a failure, unless a full disk explains it. */
  trouble(party: string, what: string): void {
    if (!this.chaos.hadFullDisk(party)) this.fail(`${party} ${what}`);
  }

  urlOf(party: string): string {
    return `http://${this.getAddress(party)}:${PORT}`;
  }

  add(name: string, program: 'coordinator' | 'router-node', configFile: string): Machine {
    const { scheduler, programs } = this.platform;
    const address = this.getAddress(name);
    // A simulated node does not listen on a loopback address, and most scenes give it no token.
    const settings = {
      configFile,
      host: address,
      port: PORT,
      ...(program === 'router-node' && { unsafeNoToken: true }),
    };
    const machine = new Machine(
      {
        name,
        address,
        port: PORT,
        folder: join(this.folder, 'disks', name),
        seed: `${this.seed}/${name}`,
        clockMs: () => this.chaos.getClockOffset(name),
        program: (dataDir, options) => programs[program]({ ...settings, dataDir }, options),
      },
      scheduler,
      this.log,
      (problem) => this.trouble(name, problem),
    );
    this.machines.set(name, machine);
    return machine;
  }

  /** Records the resource usage at the end of a round. */
  measure(epoch: number, backlog: number): void {
    globalThis.gc?.();
    const machines = [...this.machines.values()];
    const inKb = (getBytes: (machine: Machine) => number) =>
      Object.fromEntries(machines.map((machine) => [machine.name, Math.round(getBytes(machine) / 1024)]));
    const rows: Record<string, number> = {};
    for (const machine of machines)
      for (const [table, size] of Object.entries(machine.contents.rows))
        count(rows, `${machine.name === 'coordinator' ? 'coordinator' : 'router-nodes'}: ${table}`, size);
    this.sizes.push({
      epoch,
      heap_mb: Math.round(process.memoryUsage().heapUsed / 2 ** 20),
      descriptors: existsSync(DESCRIPTORS) ? readdirSync(DESCRIPTORS).length : 0,
      disk_kb: inKb(({ contents }) => contents.bytes),
      start_kb: inKb(({ startBytes }) => startBytes),
      rows,
      backlog,
    });
  }

  private getAddress(party: string): string {
    for (const [address, name] of this.addresses) if (name === party) return address;
    const address = `10.0.0.${this.addresses.size + 1}`;
    this.addresses.set(address, party);
    return address;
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
