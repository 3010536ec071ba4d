/** Accepts precomputed signals on the main thread, and reports their state to the caller, the status and the log. */
import { type SignalReceipt } from '@secagg/client';
import { type SignalStatus } from '@secagg/client/internal';
import { type Warning } from '@secagg/node-feature/warning';
import { type FleetView } from '@secagg/protocol';
import { allowsSampledRounds } from '@secagg/protocol/internal';
import { SecaggError } from '@secagg/schema';
import { type Node } from '../node';
import { type ObservationStore } from '../observations/observation-service';
import { type ValueLog } from '../observations/values';
import { RECENT_MS } from '../store/signal-records';

export class SignalService {
  private warnings: readonly Warning[] = [];
  private rejection: (Warning & { readonly atMs: number }) | undefined;

  constructor(
    private readonly node: Pick<Node, 'config' | 'fleet' | 'log' | 'now' | 'warnings'>,
    private readonly observations: Pick<ObservationStore, 'putSignal' | 'describeSignals'>,
    private readonly values: Pick<ValueLog, 'layout'>,
  ) {
    node.warnings.watch(() => this.warnings);
    node.warnings.watch(() => (this.rejection && node.now() - this.rejection.atMs < RECENT_MS ? [this.rejection] : []));
  }

  /** Resolves when the signal is durable. Throws like `acceptSignal`. */
  async submit(body: Uint8Array): Promise<SignalReceipt> {
    const accepted = await this.observations.putSignal(body).catch((error: unknown) => {
      if (error instanceof SecaggError && error.details.reason !== 'retry') this.recordRejection(error);
      throw error;
    });
    this.rejection = undefined;
    return { accepted, ...((await this.refresh()) as SignalStatus) };
  }

  /** Reads the state from the store, and updates the node's warnings. */
  async refresh(): Promise<SignalStatus | undefined> {
    const { config, fleet, log } = this.node;
    const status = await this.observations.describeSignals(this.values.layout);
    const obstacle = status && findObstacle(config, fleet.known?.view);
    if (obstacle) {
      const action = 'report each request to POST /v1/observations instead';
      status.warnings.unshift({ code: 'signal_unused', detail: obstacle, action });
      status.counted = null;
    }
    const logged = new Set(this.warnings.map(({ code }) => code));
    this.warnings = status?.warnings ?? [];
    // The details can name unlisted pairs, which must stay out of the log.
    for (const { code, action } of this.warnings)
      if (!logged.has(code)) log.warn({ code }, `a signal does not count in full (see secagg status); ${action}`);
    return status;
  }

  /** An existing router may not check the response, so its owner must also find the error in the status. */
  private recordRejection({ message }: SecaggError): void {
    this.rejection = {
      code: 'signal_rejected',
      detail: `the node rejected the latest signal: ${message}`,
      action: "correct the signal or the node's settings, and send the signal again",
      atMs: this.node.now(),
    };
  }
}

/** Returns the reason why rounds may not use signals, if there is one. */
function findObstacle(config: Node['config'], view: FleetView | undefined): string | undefined {
  if (config.standalone) return 'the node has no fleet, and only rounds use precomputed signals';
  if (!view || config.privacyUnit !== 'request') return undefined;
  const policy = view.policy.clusters.find(({ cluster }) => cluster === config.cluster);
  return allowsSampledRounds(view) || policy?.verified_inputs !== undefined
    ? 'the fleet has sampled rounds or verified inputs, and such rounds cannot use a precomputed signal'
    : undefined;
}
