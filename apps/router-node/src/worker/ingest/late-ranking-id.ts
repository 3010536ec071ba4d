/** Applies the ranking id of a call's later report, such as a callback whose span arrived first without an id. */
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { addOutputTokens } from '@secagg/gateway-formats/token-usage';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { readServedColumns } from '../../store/observations/rows/served-keys';
import { admitToTrial, explainRankingId } from './row-fate';

export type LateRankingTables = Pick<
  ObservationTables,
  'excluded' | 'features' | 'observations' | 'periods' | 'requests' | 'tally' | 'trial'
>;

/** Both fields are false if the request has moved to the trial. */
interface Effect {
  readonly isNewlyExcluded: boolean;
  /** False if the request had no waiting row, and therefore already has another outcome. */
  readonly hasLostRow: boolean;
}

/**
 * Removes the request's ordinary row, and stores a trial row instead if the ranking id belongs to the trial.
 * @param id the request, which an earlier report has added
 */
export function applyLateRankingId(tables: LateRankingTables, id: number, report: ReportedRow, nowMs: number): Effect {
  const { excluded, features, observations, periods, requests, tally } = tables;
  const { observation } = report;
  const wasExcluded = excluded.has(id);
  const wasTallied = tally.isStored(id);
  const reason = explainRankingId(report);
  const { hadRow, wasCompared } = excluded.add(id, reason);
  // The score may have arrived before this report.
  const quality = observations.unsampled.find(id)?.before ?? observation.quality;
  features.notify({ kind: 'routed', id, observation: { ...observation, quality }, nowMs });

  const mayJoinTrial = !wasCompared && !report.isClientRetry && !periods.isStale(report.endedAtMs, nowMs);
  const draw = mayJoinTrial ? admitToTrial(tables, observation, nowMs) : undefined;
  // This finds nothing if a round has claimed the ordinary row, or if the request already has a trial row.
  const request = draw === undefined ? undefined : observations.unsampled.withdraw(id);
  if (!request) return { isNewlyExcluded: !wasExcluded, hasLostRow: hadRow };

  const scored = { ...addOutputTokens(observation, report.call), quality: request.before };
  const row = observations.buildRow(scored, draw, readServedColumns(report), request.caller);
  const trialId = observations.add([row], request.receivedAtMs);
  requests.move(id, trialId);
  if (hadRow && wasTallied) tally.restore(trialId, row, reason);
  else tally.ignore(trialId);
  return { isNewlyExcluded: false, hasLostRow: false };
}
