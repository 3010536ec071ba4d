/** The store's service for precomputed signals. */
import { SecaggError } from '@secagg/schema';
import { type SignalReport } from '@secagg/schema/internal/layout/signal-report';
import { type SignalLayout } from '@secagg/schema/internal/layout/signal-tally';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type SignalSubmission } from '../../store/observations/signals/accepted-signals';
import { type StoreParts } from '../store-parts';
import { acceptSignal, parseSubmission } from './accept-signal';
import { describeSignals, type SignalState } from './describe-signals';
import { addMissingDeclarations } from './missing-declarations';
import { WRONG_INPUT } from '../../conditions/signal-conditions';

interface SignalRequest extends SignalSubmission {
  /** The layout that the fleet's policy signs, if any. */
  readonly layout?: Pick<SignedLayout, 'input' | 'measures'> | undefined;
}

export class SignalJobs {
  constructor(private readonly parts: StoreParts) {}

  /** Stores a precomputed signal to use instead of observations. Returns and throws like {@link acceptSignal}. */
  putSignal({ layout, ...submission }: SignalRequest): Promise<number | 'retry'> {
    const { jobs, writer, tables, options, aliases, now } = this.parts;
    const rules = { ...options.config, aliases };
    return jobs.once('routine', () => {
      try {
        if (layout?.input === 'requests')
          throw new SecaggError(
            'policy',
            `${WRONG_INPUT}; report each request to POST /v1/observations, or ask the fleet's operator for --input signals`,
          );
        return writer.failures.track(() => acceptSignal(tables, submission, rules, now()));
      } catch (error) {
        if (!(error instanceof SecaggError)) throw error;
        const { cluster } = tables.localSignal.scope;
        const situation = { declared: rules, cluster, layout };
        throw addMissingDeclarations(error, () => parseSubmission(submission, rules).signal, situation);
      }
    });
  }

  recordRejectedSignal(message: string): Promise<void> {
    const { jobs, tables, now } = this.parts;
    return jobs.once('routine', () =>
      tables.transaction(() => tables.localSignal.records.addRejection(message, now())),
    );
  }

  describeSignals(layout?: SignalLayout): Promise<SignalState | undefined> {
    const { jobs, tables, now } = this.parts;
    return jobs.once('routine', () => describeSignals(tables, layout, now()));
  }

  /** Returns what a recent round did with this node's signals, or undefined if it used none. */
  findSignalReport(key: string): Promise<SignalReport | undefined> {
    const { jobs, tables } = this.parts;
    return jobs.once('routine', () => tables.localSignal.records.getRound(key));
  }
}
