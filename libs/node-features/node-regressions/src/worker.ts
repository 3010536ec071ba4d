/**
 * The regression feature on the store's thread. It retains its own summaries of verified rounds, because the core
 * deletes rounds by age. The summaries are public, so they are not sealed.
 */
import { type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { type FollowedReport, RegressionFollower, summariseWithinLimit } from '@secagg/regressions/follower';
import { type RoundSummary } from '@secagg/regressions/summary';
import { type RegressionState } from '@secagg/regressions/track';
import { MAX_SUMMARIES } from './retention-limits';

type Host = Pick<WorkerHost, 'database' | 'listRounds'>;

export interface RegressionJobs {
  /** Runs one step of an update. Returns the report after the last step, and undefined before it. */
  continueUpdate(cluster: string): FollowedReport | undefined;
}

export function openRegressions(host: Host): WorkerFeature & { readonly jobs: RegressionJobs } {
  let history: SummaryHistory | undefined;
  let steps: Generator<void, FollowedReport> | undefined;
  const continueUpdate = (cluster: string): FollowedReport | undefined => {
    try {
      history ??= new SummaryHistory(host, cluster);
      steps ??= history.update();
      const step = steps.next();
      if (!step.done) return undefined;
      steps = undefined;
      return step.value;
    } catch (error) {
      // The next attempt starts from the stored data.
      history = steps = undefined;
      throw error;
    }
  };
  return { jobs: { continueUpdate } };
}

class SummaryHistory {
  private readonly follower: RegressionFollower;
  private readonly summaries = new Map<number, RoundSummary>();
  private report: FollowedReport | undefined;

  constructor(
    private readonly host: Host,
    private readonly cluster: string,
  ) {
    const { database } = host;
    const saved = database.get('SELECT body FROM regression_checkpoint WHERE cluster = ?', cluster);
    this.follower = new RegressionFollower(saved && (JSON.parse(saved[0] as string) as RegressionState));
    for (const [round, body] of database.all('SELECT round, body FROM round_summary WHERE cluster = ?', cluster))
      this.summaries.set(round as number, JSON.parse(body as string) as RoundSummary);
  }

  *update(): Generator<void, FollowedReport> {
    const { host, cluster, summaries } = this;
    const { rounds } = host.listRounds();
    const numbers = new Set([...summaries.keys(), ...rounds.map(({ round }) => round)]);
    const oldest = [...numbers].sort((a, b) => a - b).at(-MAX_SUMMARIES) ?? 0;
    const added = rounds.filter(({ round }) => round >= oldest && !summaries.has(round)).map(summariseWithinLimit);
    if (added.length === 0 && this.report) return this.report;
    for (const summary of added) summaries.set(summary.round, summary);
    const { report, checkpoint } = yield* this.follower.update([...summaries.values()]);
    const { database } = host;
    if (added.length > 0 || checkpoint)
      database.transaction(() => {
        for (const summary of added)
          database.insert('round_summary', { cluster, round: summary.round, body: JSON.stringify(summary) });
        if (!checkpoint) return;
        database.run('DELETE FROM regression_checkpoint');
        database.insert('regression_checkpoint', { cluster, body: JSON.stringify(checkpoint) });
        // A replay from the previous checkpoint needed these rounds.
        database.run('DELETE FROM round_summary WHERE cluster <> ? OR round < ?', cluster, oldest);
        for (const round of summaries.keys()) if (round < oldest) summaries.delete(round);
      });
    this.report = report;
    return report;
  }
}
