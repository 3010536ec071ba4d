/** Reads the scores of the requests that a pair's or the node's limit excluded from a round. */
import { type DrawnRow } from '@secagg/schema/internal/layout/select-rows';
import { type ScoredRow } from '@secagg/schema/internal/layout/select-scores';
import { type ObservationTable } from '../../store/observations/rows/observations';

/**
 * Reads every row, even if its pair already has enough scores, so that the scores do not decide whether the node meets
 * its send slot. The table omits the score of a failed trial request.
 */
export function readUncountedScores(
  observations: Pick<ObservationTable, 'read'>,
  uncounted: readonly DrawnRow[],
): ScoredRow[] {
  // The table returns the rows in ascending order of ids.
  const rows = [...uncounted].sort((a, b) => a.id - b.id);
  const scored: ScoredRow[] = [];
  let position = 0;
  for (const { quality } of observations.read(rows.map(({ id }) => id))) {
    const { id, key, draw } = rows[position++];
    if (quality !== undefined) scored.push({ id, key, draw, quality });
  }
  return scored;
}
