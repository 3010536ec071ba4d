/** The store's service for precomputed signals. */
import { type SignalLayout, type SignalReport } from '@secagg/schema/internal';
import { type SignalSubmission } from '../../store/observations/signals/accepted-signals';
import { LastResult } from '../last-result';
import { type StoreParts } from '../store-parts';
import { acceptSignal } from './accept-signal';
import { describeSignals, type SignalState, type WaitingReport } from './describe-signals';

export class SignalJobs {
  private readonly lastReport = new LastResult<WaitingReport>();

  constructor(private readonly parts: StoreParts) {}

  /** Stores a precomputed signal to use instead of observations. Returns and throws like {@link acceptSignal}. */
  putSignal(submission: SignalSubmission): Promise<number | 'retry'> {
    const { jobs, writer, tables, options, aliases, now } = this.parts;
    const rules = { ...options.config, aliases };
    return jobs.once('routine', () => writer.failures.track(() => acceptSignal(tables, submission, rules, now())));
  }

  recordRejectedSignal(message: string): Promise<void> {
    const { jobs, tables, now } = this.parts;
    return jobs.once('routine', () =>
      tables.transaction(() => tables.localSignal.records.addRejection(message, now())),
    );
  }

  describeSignals(layout?: SignalLayout): Promise<SignalState | undefined> {
    const { jobs, tables, now } = this.parts;
    return jobs.once('routine', () => describeSignals(tables, layout, now(), this.lastReport));
  }

  /** Returns what a recent round did with this node's signals, or undefined if it used none. */
  findSignalReport(key: string): Promise<SignalReport | undefined> {
    const { jobs, tables } = this.parts;
    return jobs.once('routine', () => tables.localSignal.records.getRound(key));
  }
}
