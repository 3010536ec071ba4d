/** Accepts precomputed signals on the main thread, and reports their state to the caller, the status and the log. */
import { type SignalReceipt } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { type SignalStatus } from '@secagg/coordinator-api/signal-status';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { SecaggError, type ClusterPolicy } from '@secagg/schema';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observation-store';
import { type ValueLog } from './values';
import { type SignalSubmission } from '../store/observations/signals/accepted-signals';
import { toWarning } from '../conditions/reader';
import { signalRejected, signalRequesterLimit, signalUnused, WRONG_INPUT } from '../conditions/signal-conditions';
import { type SignalState } from '../worker/signals/describe-signals';

const findPolicy = (config: Node['config'], view: FleetView | undefined): ClusterPolicy | undefined =>
  view?.policy.clusters.find(({ cluster }) => cluster === config.cluster);

export const renderSignalState = (state: SignalState): SignalStatus => ({
  ...state,
  warnings: state.warnings.map(toWarning),
  notes: state.notes.map(toWarning),
});

export class SignalService {
  private warnings: readonly Condition[] = [];

  constructor(
    private readonly node: Pick<Node, 'config' | 'fleet' | 'log' | 'metrics' | 'warnings'>,
    private readonly observations: Pick<ObservationStore, 'putSignal' | 'recordRejectedSignal' | 'describeSignals'>,
    private readonly values: Pick<ValueLog, 'layout'>,
  ) {
    node.warnings.addDetector(() => this.warnings);
  }

  /**
   * Resolves when the signal is durable. Throws like `acceptSignal`.
   * @param read reads the request. Its errors also count as rejections.
   */
  async submit(read: () => Promise<SignalSubmission>): Promise<SignalReceipt> {
    let outcome: number | 'retry';
    try {
      const submission = await read();
      const { config, fleet } = this.node;
      const layout = findPolicy(config, fleet.known?.view)?.layout;
      outcome = await this.observations.putSignal({ ...submission, layout });
    } catch (error) {
      if (error instanceof SecaggError) await this.recordRejection(error);
      throw error;
    }
    this.node.metrics.signalReceived(outcome === 'retry' ? 'retry' : 'accepted');
    // After a late retry, the store may have nothing to report.
    const state = (await this.refresh()) ?? { requests: 0, counted: 0, withheld: [], warnings: [], notes: [] };
    // The sender could mistake the rejection of an earlier signal for a rejection of this one, and send it again.
    const warnings = state.warnings.filter(({ reason }) => reason !== signalRejected.declaration.reason);
    return { accepted: outcome === 'retry' ? 0 : outcome, ...renderSignalState({ ...state, warnings }) };
  }

  /** Reads the state from the store, and updates the node's warnings. */
  async refresh(): Promise<SignalState | undefined> {
    const { config, fleet, log, metrics } = this.node;
    const status = await this.observations.describeSignals(this.values.layout);
    const obstacle = status && findObstacle(config, fleet.known?.view);
    if (obstacle) {
      status.warnings.unshift(signalUnused(obstacle));
      status.counted = null;
    }
    if (config.requestsPerRequester !== undefined) status?.warnings.push(signalRequesterLimit());
    const logged = new Set(this.warnings.map(({ reason }) => reason));
    this.warnings = status?.warnings ?? [];
    metrics.signalWarnings(this.warnings.map(({ reason }) => reason));
    // The details can name unlisted pairs, which must stay out of the log.
    for (const { code, action } of this.warnings.map(toWarning))
      if (!logged.has(code)) log.warn({ code }, `a signal does not count in full (see secagg status); ${action}`);
    return status;
  }

  private async recordRejection({ code, message, details }: SecaggError): Promise<void> {
    const { metrics, log } = this.node;
    if (details.reason === 'retry') return metrics.signalReceived('retry');
    metrics.signalReceived('rejected', code);
    try {
      await this.observations.recordRejectedSignal(message);
      await this.refresh();
    } catch {
      // The caller must receive the original error, even if the disk is full.
      log.warn({ code }, 'the node rejected a signal, and could not store the warning');
    }
  }
}

/** Returns the reason why rounds may not use signals, if there is one. */
function findObstacle(config: Node['config'], view: FleetView | undefined): string | undefined {
  if (config.standalone) return 'the node has no fleet, and only rounds use precomputed signals';
  const layout = findPolicy(config, view)?.layout;
  if (layout?.input === 'requests') return WRONG_INPUT;
  if (config.privacyUnit !== 'request')
    return `the node has the privacy unit ${config.privacyUnit}, which covers only vectors`;
  return view && !layout?.pairs ? "the cluster's policy signs no pairs, so it has no rounds" : undefined;
}
