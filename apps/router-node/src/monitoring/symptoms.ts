/** Detects the symptoms that follow from the account and from the outcomes of the node's rounds. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type RejectedBatch } from '../ingest/rejected-batches';
import { formatMinute, type ScheduleFacts } from '../rounds/result-schedule';
import { OBSERVATIONS_FILE } from '../store/observations/observation-migrations';
import { addOutcomes, countOutcomes, LOSSES } from '../store/observations/claims/outcomes';
import { type MissedRound } from '../conditions/missed-round-advice';
import {
  batchesRejected,
  beforeFirstPeriod,
  gatewaySilent,
  namesStoppedMatching,
  requestsLost,
  roundsFailing,
  storeLost,
  tokenRejected,
} from '../conditions/symptom-conditions';
import { isDecline, type RoundRejection } from '../store/router/rejected-rounds';
import { type AccountReport } from '../worker/account/account';

const MIN_LOST = 20;
/** The smallest share of the lost and contributed requests that is a problem. */
const MIN_LOST_SHARE = 0.25;
/** After this time, a change of model is presumably deliberate, and matters only if it affects most requests. */
const RENAMING_DUE_MS = 7 * DAY_MS;

type Rounds = Pick<Status, 'participations' | 'periods'> & Partial<Pick<Status, 'receipts_not_honoured'>>;
type Schedule = Pick<ScheduleFacts, 'periodMs' | 'verifiedRound' | 'nowMs'>;

/** The node remembers these failures only until it restarts, except for the rejected rounds. */
interface Failures {
  /** The latest rejected batch, if no request has been accepted since. */
  readonly batch?: RejectedBatch | undefined;
  readonly badTokenAtMs?: number | undefined;
  readonly findDeliveryError?: (round: number) => MissedRound['deliveryError'];
  readonly findRejection?: (round: number) => RoundRejection | undefined;
}

export function listSymptoms(
  account: AccountReport | undefined,
  rounds: Rounds,
  schedule: Schedule,
  mixedNames?: readonly string[],
  failures: Failures = {},
): Condition[] {
  const { periodMs = DAY_MS, verifiedRound = 0, nowMs } = schedule;
  const symptoms = checkRounds(rounds, verifiedRound);
  if (failures.badTokenAtMs !== undefined) symptoms.push(tokenRejected({ at: formatMinute(failures.badTokenAtMs) }));
  if (!account) return symptoms;
  const { recent, renamed, lastArrivalMs } = account;
  if (account.wasStoreLost) symptoms.push(storeLost({ file: OBSERVATIONS_FILE }));
  symptoms.push(...checkLosses(account, rounds, failures));
  if (renamed) {
    const isOld = nowMs - renamed.sinceMs > RENAMING_DUE_MS;
    const isDue = renamed.unacknowledged.length > 0 && (!isOld || renamed.isMostTraffic);
    symptoms.push(namesStoppedMatching({ ...renamed, mixedNames, isDue }));
  }
  if (recent.before_first_period) symptoms.push(beforeFirstPeriod({ requests: recent.before_first_period }));
  if (lastArrivalMs !== null && nowMs - lastArrivalMs >= periodMs)
    symptoms.push(gatewaySilent({ since: formatMinute(lastArrivalMs) }));
  const { batch } = failures;
  const sinceMs = lastArrivalMs ?? account.openedAtMs;
  if (batch && nowMs - batch.atMs < periodMs && nowMs - sinceMs >= periodMs)
    symptoms.push(batchesRejected({ since: formatMinute(sinceMs), code: batch.code }));
  return symptoms;
}

function checkLosses({ recent, finished, absences }: AccountReport, rounds: Rounds, failures: Failures): Condition[] {
  const losses = addOutcomes(...LOSSES.map((loss) => ({ [loss]: recent[loss] })));
  const lost = countOutcomes(losses);
  const contributed = countOutcomes(recent, ['published', 'carried', 'encrypted']);
  if (lost < MIN_LOST || lost < MIN_LOST_SHARE * (lost + contributed)) return [];
  const round = finished.find(({ outcomes }) => outcomes.missed_round)?.round;
  const rejection = round ? failures.findRejection?.(round) : undefined;
  const missed = round
    ? {
        round,
        cause: findCause(round, rounds, absences, rejection),
        rejection,
        deliveryError: failures.findDeliveryError?.(round),
      }
    : undefined;
  return [requestsLost({ losses, missed, isRetentionTooShort: rounds.periods?.is_retention_too_short === true })];
}

function findCause(
  missedRound: number,
  rounds: Rounds,
  absences: AccountReport['absences'],
  rejection: RoundRejection | undefined,
): MissedRound['cause'] {
  const { participations, receipts_not_honoured: receipts = [] } = rounds;
  const absence = absences.get(missedRound);
  if (absence && absence !== 'other_copy') return absence;
  if (receipts.some(({ round }) => ofRoundKey(round).round === missedRound)) return 'receipt_not_honoured';
  // After a late consent, the node may still have prepared a contribution that arrived too late.
  if (rejection && isDecline(rejection)) return 'rejected';
  if (participations.some(({ round }) => round === missedRound)) return 'left_out';
  return rejection ? 'rejected' : 'absent';
}

function checkRounds({ participations }: Rounds, verifiedRound: number): Condition[] {
  const published = participations.find(({ state }) => state === 'included' || state === 'left_out');
  const lastResult = Math.max(verifiedRound, published?.round ?? 0);
  const failed = participations.filter(
    ({ round, state }) => round > lastResult && (state === 'aborted' || state === 'undecided'),
  );
  return failed.length > 0 ? [roundsFailing({ count: failed.length, latest: failed[0].round })] : [];
}
