/** Counts kills by type and crash point. */
import { type CrashPoint } from '../points';

export class Tally {
  /** Processes that killed themselves at a named crash point. */
  atPoints = 0;
  /** Processes that were killed externally at an arbitrary time. */
  atInstants = 0;
  /** Graceful shutdowns, which do not count as kills. */
  stops = 0;
  /** Kill counts by role and crash point. */
  readonly killed = new Map<string, number>();
  readonly unreached: string[] = [];

  /** @param onKill called for every kill */
  constructor(private readonly onKill: (text: string) => unknown) {}

  get kills(): number {
    return this.atPoints + this.atInstants;
  }

  atPoint({ role, name }: CrashPoint, text: string): void {
    this.atPoints += 1;
    const key = `${role} ${name}`;
    this.killed.set(key, (this.killed.get(key) ?? 0) + 1);
    this.onKill(text);
  }

  atInstant(text: string): void {
    this.atInstants += 1;
    this.onKill(text);
  }
}
