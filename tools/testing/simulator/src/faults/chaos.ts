/**
 * Injects crashes, network partitions, full disks and clock jumps at times derived from the seed. Each fault type has
 * its own random stream, so disabling one type does not affect the others.
 */
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type Disk } from '../platform/databases';
import { type EventLog } from '../platform/event-log';
import { type Machine } from '../platform/machine';
import { type Scheduler } from '../platform/scheduler';
import { type Mix } from './mix';
import { type NetworkFaults } from './network-faults';

const MAX_DOWNTIME_MS = 3000;
const MAX_FAULT_MS = 8000;
/** Constant crashes would prevent all progress. After this many crashes in a round, only one in ten is carried out. */
const CRASH_THROTTLE_THRESHOLD = 40;
const THROTTLED_CRASH_RATE = 0.1;

export class Chaos {
  private isCalm = false;
  /** Number of crashes in the current round. */
  private deaths = 0;
  private readonly fullUntilMs = new Map<string, number>();
  private readonly clocks: UnsafeDraw;
  private readonly points: UnsafeDraw;
  private readonly offsetsMs = new Map<string, number>();

  constructor(
    private readonly mix: Mix,
    private readonly seed: string,
    private readonly scheduler: Scheduler,
    private readonly machines: ReadonlyMap<string, Machine>,
    private readonly networkFaults: NetworkFaults,
    private readonly log: EventLog,
  ) {
    this.clocks = new UnsafeDraw(`${seed}/clocks`);
    this.points = new UnsafeDraw(`${seed}/points`);
  }

  start(): void {
    const { crashes, partitions, fullDisks, clockMs } = this.mix;
    this.repeat('crashes', crashes, (machine, draw) => void this.end(machine, 'died', draw));
    this.repeat('partitions', partitions, (machine, draw) => this.partition(machine.name, draw));
    this.repeat('disks', fullDisks, ({ name }, draw) => {
      this.log.add(name, 'disk is full');
      this.fullUntilMs.set(name, this.scheduler.nowMs + draw.below(MAX_FAULT_MS));
    });
    this.repeat('jumps', clockMs > 0 ? 6 : 0, ({ name }) => this.offsetsMs.set(name, this.drawOffset()));
  }

  /** Stops injecting faults, heals partitions and frees full disks. Clock offsets are left unchanged. */
  calm(): void {
    this.isCalm = true;
    this.networkFaults.isCalm = true;
    this.fullUntilMs.clear();
    this.log.add('faults', 'fault injection stopped');
  }

  /** Returns how far a machine's clock is ahead, in milliseconds. */
  getClockOffset(machine: string): number {
    const offsetMs = this.offsetsMs.get(machine) ?? this.drawOffset();
    this.offsetsMs.set(machine, offsetMs);
    return offsetMs;
  }

  setClock(machine: string, aheadMs: number): void {
    this.offsetsMs.set(machine, aheadMs);
  }

  /**
   * Makes a machine's disk reject writes. From then on, errors reported by that machine are treated as expected.
   * @returns a function that frees the disk
   */
  fillDisk(machine: string): () => void {
    this.fullUntilMs.set(machine, Infinity);
    return () => void this.fullUntilMs.set(machine, 0);
  }

  /** Called at each crash point. May kill the current process, and returns whether it did. */
  passed(point: string): boolean {
    const { current } = this.scheduler;
    const machine = current && this.machines.get(current.name);
    if (!machine || this.isCalm || !current.isAlive || !this.points.chance(this.mix.deathAtPoint)) return false;
    return this.end(machine, `died at ${point}`, this.points);
  }

  roundOver(): void {
    this.deaths = 0;
  }

  readonly disk: Disk = ({ name }) => (this.fullUntilMs.get(name) ?? 0) > this.scheduler.nowMs;

  /** Returns whether the machine's disk has ever been full, which would explain an error or an exit. */
  hadFullDisk(machine: string): boolean {
    return this.fullUntilMs.has(machine);
  }

  private end(machine: Machine, why: string, draw: UnsafeDraw): boolean {
    if (this.deaths >= CRASH_THROTTLE_THRESHOLD && !draw.chance(THROTTLED_CRASH_RATE)) return false;
    this.deaths += 1;
    machine.crash(why, draw.below(MAX_DOWNTIME_MS));
    return true;
  }

  private drawOffset(): number {
    const { clockMs } = this.mix;
    return this.clocks.below(2 * clockMs + 1) - clockMs;
  }

  /** Partitions a node from the coordinator, which is the only party that nodes communicate with. */
  private partition(router: string, draw: UnsafeDraw): void {
    const { scheduler, networkFaults, log } = this;
    const ways = [
      [router, 'coordinator'],
      ['coordinator', router],
    ].filter(() => draw.chance(0.7));
    for (const [from, to] of ways) {
      log.add(from, `is cut off from ${to}`);
      const reopen = networkFaults.close(from, to);
      scheduler.after(draw.below(MAX_FAULT_MS), scheduler.outside, reopen);
    }
  }

  private repeat(kind: string, perMinute: number, act: (machine: Machine, draw: UnsafeDraw) => void): void {
    if (perMinute === 0) return;
    const { scheduler } = this;
    const draw = new UnsafeDraw(`${this.seed}/${kind}`);
    const next = () =>
      scheduler.after(draw.below((2 * MINUTE_MS) / perMinute), scheduler.outside, () => {
        if (this.isCalm) return;
        act(draw.pick([...this.machines.values()]), draw);
        next();
      });
    next();
  }
}
