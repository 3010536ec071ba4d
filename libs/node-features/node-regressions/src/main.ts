/** The regression feature on the node's main thread: it reports the models that became worse in verified rounds. */
import { type FleetRegressions } from '@secagg/client';
import { fleetRegressionsSchema } from '@secagg/coordinator-api/regressions';
import { describeReply, json } from '@secagg/http/content';
import { defineOperation, jsonReply } from '@secagg/http/operation';
import { type Feature, type FeatureHost } from '@secagg/node-feature/main';
import { type FollowedReport } from '@secagg/regressions/follower';
import { addMemberChanges } from '@secagg/regressions/member-changes';
import { getRegressionStatus, listHistoryConditions, listRegressionConditions } from '@secagg/regressions/problems';
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { SecaggError } from '@secagg/schema';
import { type RegressionJobs } from './worker';
import { regressionsOutdated } from './conditions';

const TASK = {
  name: 'regression_report',
  impact: 'regressions are not detected',
  supersedes: [regressionsOutdated.declaration.reason],
};

type Host = Pick<
  FeatureHost<{ readonly cluster: string }, RegressionJobs>,
  'config' | 'jobs' | 'metrics' | 'tasks' | 'warnings' | 'listMissedRounds' | 'listMemberChanges' | 'listModels'
>;

export interface RegressionFeature extends Feature {
  /** Returns the latest report, or undefined just after startup. It depends only on published rounds. */
  readonly getReport: () => FleetRegressions | undefined;
}

export function startRegressions(host: Host): RegressionFeature {
  const cache = new ReportCache(host);
  host.warnings.addDetector(() => (cache.hasFailed ? [regressionsOutdated()] : []));
  const route = defineOperation({
    id: 'get-regressions',
    path: '/v1/regressions',
    summary: 'Lists the models that became worse, according to the rounds that this node has verified',
    replies: { 200: describeReply(json(fleetRegressionsSchema), "The regressions, and each model's trend") },
    async handle() {
      await cache.updated;
      const report = cache.get();
      if (!report || cache.hasFailed)
        throw new SecaggError('unavailable', 'the regression report is not up to date; retry, or check the log');
      return jsonReply(report);
    },
  });
  return {
    routes: [route],
    loops: [async (signal) => cache.stopOn(signal)],
    onRound: () => cache.refresh(),
    getReport: () => cache.get(),
    async getStatus() {
      // A restart must not make the node look healthy during a regression.
      if (!cache.get()) await cache.updated;
      const report = cache.get();
      return { regressions: report && getRegressionStatus(report) };
    },
    listAlarms() {
      const report = cache.get();
      return report ? listRegressionConditions(report, 'gateway_owner') : [];
    },
    listConditions() {
      const report = cache.get();
      // A vector cluster has no models, so its missed rounds do not matter here.
      if (!report || report.rounds.length + host.listModels().size === 0) return [];
      const cause = 'this node was offline or had not joined, and could not verify the results afterwards';
      return listHistoryConditions(report.unavailable_rounds, cause, 'node_owner');
    },
    refreshGauges: () => host.metrics.regressions(new Map([[host.config.cluster, cache.get()?.regressions ?? []]])),
  };
}

class ReportCache {
  /** Resolves when the requested updates have finished. Never rejects. */
  updated: Promise<void> = Promise.resolve();
  hasFailed = false;
  private report: FollowedReport | undefined;
  private stopping: AbortSignal | undefined;

  constructor(private readonly host: Host) {}

  get(): FleetRegressions | undefined {
    if (!this.report) return undefined;
    const { rounds, regressions } = this.report;
    const oldest = rounds.at(-RETAINED_ROUNDS) ?? 0;
    const missed = this.host.listMissedRounds().filter((round) => round > oldest && !rounds.includes(round));
    return {
      ...this.report,
      regressions: regressions.length > 0 ? addMemberChanges(regressions, this.host.listMemberChanges()) : [],
      unavailable_rounds: missed.sort((a, b) => a - b),
    };
  }

  /** The rounds that arrive during an update share the next update. */
  refresh(): void {
    this.updated = this.host.tasks.runUntilDone(TASK, () => this.update());
  }

  /** Makes a long update stop between its steps once the signal has aborted. */
  stopOn(signal: AbortSignal): void {
    this.stopping = signal;
  }

  private async update(): Promise<void> {
    const { jobs, config } = this.host;
    try {
      let report: FollowedReport | undefined;
      while (!report) {
        if (this.stopping?.aborted) return;
        report = await jobs.continueUpdate(config.cluster);
      }
      this.report = report;
      this.hasFailed = false;
    } catch (error) {
      this.hasFailed = true;
      throw error;
    }
  }
}
