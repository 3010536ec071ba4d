/** Defers warnings about missing nodes while a new fleet's nodes are joining. Probes and metrics are not affected. */
import { JOINING_MS } from '@secagg/host/logs';

export class JoiningPeriod {
  private readonly endsAtMs = performance.now() + JOINING_MS;
  private readonly deferred = new Map<string, () => void>();

  constructor(private readonly hasRounds: () => boolean) {}

  get isActive(): boolean {
    return !this.hasRounds() && performance.now() < this.endsAtMs;
  }

  /** Calls `warn` once the period has finished. A later call for the same subject replaces a deferred one. */
  defer(subject: string, warn: () => void): void {
    this.deferred.set(subject, warn);
    this.check();
  }

  /** Logs the deferred warnings if the period has finished. Call this regularly. */
  check(): void {
    if (this.isActive) return;
    for (const warn of this.deferred.values()) warn();
    this.deferred.clear();
  }
}
