/** Follows one regression against its frozen baseline until it ends. */
import { type Baseline, type Fall, MAX_WINDOW, measureFall, type Stratum, WINDOWS } from './score';
import { type Table } from './series';
import { type RoundTime } from './summary';

export interface Episode extends Pick<Table, 'measure' | 'settings' | 'scale' | 'offset'> {
  readonly model: string;
  readonly task: string | null;
  readonly start: RoundTime;
  readonly detected: RoundTime;
  readonly baseline: Baseline;
  readonly detectedFall: number;
  readonly fall: Fall;
  /** The number of consecutive rounds after which the fall could not be measured. */
  readonly unmeasured: number;
  readonly end?: RoundTime & { readonly reason: 'recovered' | 'no_data' };
}

const findPosition = ({ rounds }: Table, firstRound: number): number =>
  Math.max(rounds.length - MAX_WINDOW, rounds.filter(({ round }) => round < firstRound).length);

/** Recovery needs evidence, because a noisy round is consistent with both the baseline and the regression. */
function hasRecovered(episode: Episode, table: Table, strata: readonly Stratum[]): boolean {
  const { length } = table.rounds;
  const sinceDetection = length - findPosition(table, episode.detected.round + 1);
  const measureLast = (rounds: number): Fall | undefined =>
    rounds <= sinceDetection ? measureFall(table.measure, strata, episode.baseline, length - rounds) : undefined;
  const hasImproved = ({ value, error }: Fall): boolean =>
    value <= 2 * error && episode.fall.value - value >= 3 * Math.hypot(error, episode.fall.error);
  if (WINDOWS.map(measureLast).some((fall) => fall && hasImproved(fall))) return true;
  // A small or false regression shows no clear improvement. It ends once many later rounds contradict it.
  const later = measureLast(Math.max(MAX_WINDOW / 2, sinceDetection));
  return later !== undefined && later.value <= Math.min(later.error, episode.detectedFall - 2 * later.error);
}

/** Updates a regression that is in progress with the latest round. */
export function updateEpisode(episode: Episode, tables: readonly Table[], now: RoundTime): Episode {
  const table = tables.find(({ measure, settings }) => measure === episode.measure && settings === episode.settings);
  if (table) {
    const strata = table.readStrata(episode.model);
    if (hasRecovered(episode, table, strata))
      return { ...episode, unmeasured: 0, end: { ...now, reason: 'recovered' } };
    const fall = measureFall(table.measure, strata, episode.baseline, findPosition(table, episode.start.round));
    if (fall) return { ...episode, fall, unmeasured: 0 };
  }
  const unmeasured = episode.unmeasured + 1;
  return { ...episode, unmeasured, ...(unmeasured >= MAX_WINDOW && { end: { ...now, reason: 'no_data' } }) };
}

/**
 * Returns a model's strata without the rounds of any regression, which must neither raise a second alarm nor enter a
 * later baseline. A comparison is also removed for the rival, which would otherwise appear to fall at the recovery.
 */
export function readHealthyStrata(table: Table, model: string, episodes: readonly Episode[]): Stratum[] {
  const related = episodes.filter(({ measure, settings }) => measure === table.measure && settings === table.settings);
  return table.readStrata(model).map(({ name, points }) => {
    const covering = related.filter((episode) =>
      episode.model === model
        ? (episode.task ?? name) === name
        : table.measure === 'comparison' && episode.model === name,
    );
    if (covering.length === 0) return { name, points };
    const isCovered = ({ round }: RoundTime): boolean =>
      covering.some(({ start, end }) => round >= start.round && round < (end?.round ?? Infinity));
    return { name, points: points.map((point, i) => (isCovered(table.rounds[i]) ? undefined : point)) };
  });
}
