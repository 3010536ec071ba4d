/** Applies the ranking id of a call's later report, such as a callback whose span arrived first without an id. */
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { addOutputTokens } from '@secagg/gateway-formats/token-usage';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { readServedColumns } from '../../store/observations/rows/served-keys';
import { admitToTrial } from './row-fate';

export type LateRankingTables = Pick<
  ObservationTables,
  'excluded' | 'features' | 'observations' | 'periods' | 'requests' | 'trial'
>;

/**
 * Removes the request's ordinary row, and stores a trial row instead if the ranking id belongs to the trial.
 * @param id the request, which an earlier report has added
 */
export function applyLateRankingId(
  tables: LateRankingTables,
  id: number,
  report: ReportedRow,
  nowMs: number,
): 'moved_to_trial' | 'excluded' | 'already_excluded' {
  const { excluded, features, observations, periods, requests } = tables;
  const { observation } = report;
  const wasExcluded = excluded.has(id);
  const wasCompared = excluded.add(id);
  // The score may have arrived before this report.
  const quality = observations.unsampled.find(id)?.before ?? observation.quality;
  features.notify({ kind: 'routed', id, observation: { ...observation, quality }, nowMs });

  const mayJoinTrial = !wasCompared && !periods.isStale(report.endedAtMs, nowMs);
  const draw = mayJoinTrial ? admitToTrial(tables, observation, nowMs) : undefined;
  // This finds nothing if a round has claimed the ordinary row, or if the request already has a trial row.
  const request = draw === undefined ? undefined : observations.unsampled.withdraw(id);
  if (!request) return wasExcluded ? 'already_excluded' : 'excluded';

  const scored = { ...addOutputTokens(observation, report.call), quality: request.before };
  const row = observations.buildRow(scored, draw, readServedColumns(report), request.caller);
  requests.move(id, observations.add([row], request.receivedAtMs));
  return 'moved_to_trial';
}
