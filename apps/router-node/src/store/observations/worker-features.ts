/** Passes the store's events to the features. Nothing that a feature returns affects a stored row. */
import { type RawReport, type SettledRow, type StoreEvent, type WorkerFeature } from '@secagg/node-feature/worker';

/** Values by the name of their feature. */
export type ByFeature = Record<string, unknown>;

export class WorkerFeatures {
  private readonly features = new Map<string, WorkerFeature>();
  /** The features that have failed to read a report or to handle its commit, until the main thread is notified. */
  readonly failures: string[] = [];

  add(features: Readonly<Record<string, WorkerFeature>>): void {
    for (const [name, feature] of Object.entries(features)) this.features.set(name, feature);
  }

  notify(event: StoreEvent): void {
    for (const feature of this.features.values()) feature.apply?.(event);
  }

  /**
   * Announces how a transaction has ended. It never throws, because the writers must still receive their replies. If
   * one feature fails, the others are still notified.
   */
  notifyOutcome(kind: 'committed' | 'rolledBack'): void {
    for (const [name, feature] of this.features)
      try {
        feature.apply?.({ kind });
      } catch {
        this.recordFailure(name);
      }
  }

  readReport(report: RawReport): ByFeature | undefined {
    let notes: ByFeature | undefined;
    for (const [name, feature] of this.features)
      try {
        const note = feature.readReport?.(report);
        if (note !== undefined) (notes ??= {})[name] = note;
      } catch {
        // The error can depend on private state, so it must not reject the report. Its message could quote a prompt.
        this.recordFailure(name);
      }
    return notes;
  }

  summarise(rows: readonly SettledRow<ByFeature>[]): ByFeature {
    const summaries: ByFeature = {};
    for (const [name, feature] of this.features)
      summaries[name] = feature.summarise?.(
        rows.map(({ row, outcome, note }) => ({ row, outcome, note: note?.[name] })),
      );
    return summaries;
  }

  runJob(feature: string, job: string, argument: unknown): unknown {
    return (this.features.get(feature)?.jobs as Record<string, (argument: unknown) => unknown>)[job](argument);
  }

  list(): WorkerFeature[] {
    return [...this.features.values()];
  }

  private recordFailure(name: string): void {
    if (!this.failures.includes(name)) this.failures.push(name);
  }
}
