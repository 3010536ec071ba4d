/** Records the coordinator's activity in logs and metrics. Never records secrets or values from a contribution. */
import { failureFields } from '@secagg/host/logs';
import { asSecaggError } from '@secagg/http/problem';
import { type CoordinatorMetrics } from '@secagg/metrics';
import { type PublishedResult } from '@secagg/protocol';
import {
  type CoordinatorEvent,
  type CoordinatorState,
  type RoundState,
} from '@secagg/protocol/internal/core/coordinator/state';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type SecaggError } from '@secagg/schema';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type Logger } from 'pino';
import { EVENT_MESSAGES } from './event-messages';
import { type RuntimeState } from '../state/runtime-state';
import { getRoundKey } from '../store/journal-entries';
import { type JoiningPeriod } from '../fleet/joining';
import { type Deferral } from '../schedule/next-round';
import { type FinishedRound } from '../store/round-store';

/** Logs every event except contributions, because a busy round receives hundreds of those per second. */
export function attachLogsAndMetrics(
  { journal, tasks }: RuntimeState,
  metrics: CoordinatorMetrics,
  logger: Logger,
  joining: JoiningPeriod,
  activeRouters: (cluster: string) => number,
) {
  journal.onEvent((event, elsewhere) => {
    // Every replica reports the same metrics for the last round, regardless of which one published it.
    const round = event.type === 'round-published' && journal.state.rounds.get(event.key);
    if (round) {
      const { cluster } = round.verified.config;
      const { rate, included } = participation(round, activeRouters(cluster));
      metrics.participants(cluster, included, rate);
    }
    if (event.type !== 'contribution-accepted') {
      if (event.type === 'restored' && !elsewhere) logUnknownRound(logger, event, journal.state);
      const key = getRoundKey(event);
      const about = { ...(key === undefined ? {} : ofRoundKey(key)), ...describe(event, journal.state) };
      logger[elsewhere ? 'debug' : 'info']({ event: event.type, ...about }, EVENT_MESSAGES[event.type]);
    }
  });
  tasks.onFailure(({ error, isFirstLogged, isPersistent }) => {
    // Count every attempt of a task that keeps failing, so that the alert lasts as long as the condition.
    if (isPersistent) metrics.roundFailed('internal');
    else if (isFirstLogged) metrics.roundFailed(asSecaggError(error).code);
  });
  return {
    roundNotStarted: (cluster: string, problem: SecaggError) => {
      metrics.roundFailed(problem.code);
      const warn = () => logger.warn({ cluster, ...failureFields(problem) }, 'failed to start a scheduled round');
      if (problem.code !== 'committee_unavailable' || !joining.isActive) return warn();
      joining.defer(`first round of ${cluster}`, () => {
        if (journal.state.latestRound.size === 0) warn();
      });
    },
    /** Logs the warnings about a cluster's configuration. */
    scheduleDoesNotFit: (cluster: string, warnings: readonly string[]) => {
      for (const warning of warnings)
        logger.warn({ cluster, detail: warning }, "the cluster's plan or schedule does not fit the fleet policy");
    },
    /** Reports that scheduled rounds were deferred, have resumed, or are now deferred for a different reason. */
    deferralChanged: (cluster: string, found: Deferral | undefined) => {
      metrics.roundsPutOff(cluster, found?.reason);
      if (!found) return logger.info({ cluster }, 'rounds are no longer deferred');
      const { reason, detail, untilMs } = found;
      logger.warn({ cluster, reason, detail, until: new Date(untilMs).toISOString() }, 'rounds are deferred');
    },
    roundFinished: (record: FinishedRound, round: RoundState, result?: PublishedResult) => {
      const about = ofRoundKey(record.key);
      logger.info({ ...about, phase: record.phase, contributions: record.contributions }, 'round finished');
      if (record.phase === 'published') {
        const { rate, included } = participation(round, activeRouters(record.cluster));
        if (result?.implausible) {
          metrics.roundImplausible(record.cluster);
          logger.error(
            { ...about, implausible: result.implausible },
            'withholding an implausible result that honest nodes could not have produced',
          );
        }
        const seconds = (record.finishedAtMs - round.verified.config.round_time_ms) / 1000;
        metrics.roundCompleted(record.cluster, seconds, included, rate);
      } else {
        metrics.roundUnpublished(record.cluster);
        metrics.roundFailed(getFailureCode(round));
      }
    },
    epochStarted: (epoch: number, why: string) => logger.info({ epoch, reason: why }, 'setting up a new epoch'),
  };
}

function participation(round: RoundState, active: number): { included: number; rate: number } {
  const included = round.proposal?.set.groups.reduce((sum, group) => sum + group.members.length, 0) ?? 0;
  return { included, rate: included / Math.max(included, active, 1) };
}

/** Returns the problem code that explains why a round finished without a result. */
function getFailureCode(round: RoundState): 'insufficient_participants' | 'policy' | 'committee_unavailable' {
  if (round.phase === 'aborted' && round.decision) {
    const body = voteBodyMessage.decode(round.decision.decision.body);
    // Prefer the coordinator's own reason, because members may have been given a different one before a restore.
    const reason = round.abortReason ?? (body.kind === 'abort' ? body.reason : undefined);
    if (reason === 'insufficient_participants' || reason === 'policy') return reason;
  }
  return 'committee_unavailable';
}

/** The fields that an event adds to its log entry, apart from its cluster and round. */
interface EventLogFields {
  readonly epoch?: number;
  readonly party?: string;
  readonly reason?: string;
}

function describe(event: CoordinatorEvent, { rounds }: CoordinatorState): EventLogFields {
  switch (event.type) {
    case 'epoch-started':
      return { epoch: event.terms.epoch };
    case 'epoch-proposed':
      return { epoch: event.epoch };
    case 'epoch-signed':
      return { epoch: event.epoch, party: event.member };
    case 'vote-received':
      return { party: rounds.get(event.key)?.verified.epoch.body.members[event.vote.member]?.id };
    case 'abort-proposed':
      return { reason: event.reason };
    default:
      return {};
  }
}

/** Explains why the numbers jump after a node has shown a round or an epoch that the database lacks. */
function logUnknownRound(
  logger: Logger,
  { rounds, otherRounds, epochs }: Extract<CoordinatorEvent, { type: 'restored' }>,
  { latestRound }: CoordinatorState,
): void {
  const numbers = { next_rounds: Object.fromEntries(rounds), next_round_elsewhere: otherRounds, epoch: epochs };
  if (latestRound.size === 0)
    logger.warn(
      numbers,
      "this database has none of the fleet's earlier rounds, which is expected only if the database was replaced; " +
        'continuing round and epoch numbering above these numbers',
    );
  else
    logger.error(
      numbers,
      'database rollback detected: a node has proved a round or an epoch of which this coordinator has no record; ' +
        'dropping open rounds, and continuing round and epoch numbering above these numbers',
    );
}
