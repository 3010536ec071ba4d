/** Accepts precomputed signals on the main thread, and reports their state to the caller, the status and the log. */
import { type SignalReceipt } from '@secagg/client';
import { type SignalStatus } from '@secagg/client/internal';
import { type Warning } from '@secagg/node-feature/warning';
import { type FleetView } from '@secagg/protocol';
import { allowsSampledRounds } from '@secagg/protocol/internal';
import { SecaggError, type ClusterPolicy } from '@secagg/schema';
import { findConflict, getModes } from '@secagg/schema/internal';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observations/observation-service';
import { type ValueLog } from './values';
import { type SignalSubmission } from '../store/observations/accepted-signals';

const WRONG_INPUT = 'the fleet has --input requests, so its rounds cannot use a precomputed signal';

const findPolicy = (config: Node['config'], view: FleetView | undefined): ClusterPolicy | undefined =>
  view?.policy.clusters.find(({ cluster }) => cluster === config.cluster);

export class SignalService {
  private warnings: readonly Warning[] = [];

  constructor(
    private readonly node: Pick<Node, 'config' | 'fleet' | 'log' | 'metrics' | 'warnings'>,
    private readonly observations: Pick<ObservationStore, 'putSignal' | 'recordRejectedSignal' | 'describeSignals'>,
    private readonly values: Pick<ValueLog, 'layout'>,
  ) {
    node.warnings.watch(() => this.warnings);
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
      if (findPolicy(config, fleet.known?.view)?.layout?.input === 'requests')
        throw new SecaggError(
          'policy',
          `${WRONG_INPUT}; report each request to POST /v1/observations, or ask the fleet's operator for --input signals`,
        );
      outcome = await this.observations.putSignal(submission);
    } catch (error) {
      if (error instanceof SecaggError) await this.recordRejection(error);
      throw error;
    }
    this.node.metrics.signalReceived(outcome === 'retry' ? 'retry' : 'accepted');
    // After a late retry, the store may have nothing to report.
    const status = (await this.refresh()) ?? { requests: 0, counted: 0, withheld: [], warnings: [], notes: [] };
    return { accepted: outcome === 'retry' ? 0 : outcome, ...status };
  }

  /** Reads the state from the store, and updates the node's warnings. */
  async refresh(): Promise<SignalStatus | undefined> {
    const { config, fleet, log, metrics } = this.node;
    const status = await this.observations.describeSignals(this.values.layout);
    const obstacle = status && findObstacle(config, fleet.known?.view);
    if (obstacle) {
      const action = 'report each request to POST /v1/observations instead';
      status.warnings.unshift({ code: 'signal_unused', detail: obstacle, action });
      status.counted = null;
    }
    if (config.requestsPerRequester !== undefined)
      status?.warnings.push({
        code: 'signal_requester_limit',
        detail: 'requestsPerRequester does not apply to signals, because they do not name requesters',
        action: "limit each user's requests in the router and remove the setting, or report requests instead",
      });
    const logged = new Set(this.warnings.map(({ code }) => code));
    this.warnings = status?.warnings ?? [];
    metrics.signalWarnings(this.warnings.map(({ code }) => code));
    // The details can name unlisted pairs, which must stay out of the log.
    for (const { code, action } of this.warnings)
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
  if (!view || config.privacyUnit !== 'request') return undefined;
  const policy = findPolicy(config, view);
  if (policy?.layout?.input === 'requests') return WRONG_INPUT;
  if (policy?.layout?.pairs) return undefined;
  const modes = { ...getModes(policy ?? {}), signals: true };
  const sampled = allowsSampledRounds(view) && !findConflict({ ...modes, sampled: true }, 'pairs');
  const conflict = findConflict({ ...modes, sampled }, 'signals');
  return conflict && `the fleet's rounds cannot use a precomputed signal: ${conflict}`;
}
