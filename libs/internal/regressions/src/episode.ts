/**
 * Follows one regression against its frozen baseline until it ends.
 *
 * Services store the frozen baseline, because a rule that read only the retained rounds would forget a long regression
 * once its healthy rounds were deleted. The rounds of a regression never enter a later baseline.
 */
import { isCollapsed } from './collapse';
import { type Baseline, type Fall, type FrozenBaseline, MAX_WINDOW, measureFall, type Stratum, WINDOWS } from './score';
import { type Table } from './series';
import { type RoundTime } from './summary';

export interface Episode extends Pick<Table, 'measure' | 'settings' | 'scale' | 'offset'> {
  readonly model: string;
  readonly task: string | null;
  /** The first round of the window that raised the alarm. The frozen baseline ends before it. */
  readonly start: RoundTime;
  /** Absent if a release before 0.8.0 raised the alarm. */
  readonly estimate?: StartEstimate;
  readonly detected: RoundTime;
  /** Present if the number of participants changed in the first round. */
  readonly participants?: { readonly before: number; readonly after: number };
  readonly baseline: Baseline;
  readonly detectedFall: number;
  readonly fall: Fall;
  /** The number of consecutive rounds after which the fall could not be measured. */
  readonly unmeasured: number;
  readonly end?: RoundTime & { readonly reason: 'recovered' | 'no_data' | 'new_level' };
}

/** The values that the report shows in place of the episode's own. The rule never reads them. */
export interface StartEstimate extends Pick<Episode, 'start' | 'participants' | 'fall'> {
  /** The number of further rounds in which `start` may be estimated. */
  readonly attempts: number;
}

/** Two parts of a regression have different sizes if they are this many standard errors apart. */
const STEP_ERRORS = 4;

export const belongsTo = (episode: Episode, { measure, settings }: Table): boolean =>
  episode.measure === measure && episode.settings === settings;

/** Uses only the number of participants, because a node verifies a round without learning their names. */
export function describeParticipants({ rounds }: Table, start: RoundTime): Pick<Episode, 'participants'> {
  const position = rounds.findIndex(({ round }) => round === start.round);
  if (position < 1) return {};
  const before = rounds[position - 1].participants;
  const after = rounds[position].participants;
  return before === after ? {} : { participants: { before, after } };
}

/** Omits the comparisons with a rival that has its own regression, because they would hide this model's fall. */
export function readOwnStrata(table: Table, { model }: Episode, episodes: readonly Episode[]): Stratum[] {
  if (table.measure !== 'comparison') return table.readStrata(model);
  const others = episodes.filter((other) => other.model !== model);
  return readHealthyStrata(table, model, others);
}

export const findPosition = ({ rounds }: Table, firstRound: number): number =>
  Math.max(rounds.length - MAX_WINDOW, rounds.filter(({ round }) => round < firstRound).length);

/** Recovery needs evidence, because a noisy round is consistent with both the baseline and the regression. */
function hasRecovered(episode: Episode, table: Table, strata: readonly Stratum[]): boolean {
  const { length } = table.rounds;
  const sinceDetection = length - findPosition(table, episode.detected.round + 1);
  // A new fall of one rival raises the model's mean, but leaves it behind the other rivals.
  const trailsRival = (from: number): boolean =>
    table.measure === 'comparison' &&
    strata.some((stratum) => {
      const fall = measureFall(table.measure, [stratum], episode.baseline, from);
      return fall && fall.value > 3 * fall.error;
    });
  const measureLast = (rounds: number): Fall | undefined =>
    rounds > sinceDetection || trailsRival(length - rounds)
      ? undefined
      : measureFall(table.measure, strata, episode.baseline, length - rounds);
  const hasImproved = ({ value, error }: Fall): boolean =>
    value <= 2 * error && episode.fall.value - value >= 3 * Math.hypot(error, episode.fall.error);
  if (WINDOWS.map(measureLast).some((fall) => fall && hasImproved(fall))) return true;
  // A small or false regression shows no clear improvement. It ends once many later rounds contradict it.
  const later = measureLast(Math.max(MAX_WINDOW / 2, sinceDetection));
  return later !== undefined && later.value <= Math.min(later.error, episode.detectedFall - 2 * later.error);
}

/** The few requests that remain after routers have failed over are no evidence of a recovery. */
function hasLostTraffic({ baseline, measure }: Episode, strata: readonly Stratum[]): boolean {
  if (measure === 'comparison') return false;
  const latest = baseline.strata.map(({ name }) => strata.find((stratum) => stratum.name === name)?.points.at(-1));
  const usual = baseline.strata.map(({ count }) => count / baseline.rounds);
  const total = usual.reduce((sum, count) => sum + count, 0);
  // Routers may fail over only the affected tasks.
  const lost = usual.reduce((sum, count, i) => (isCollapsed([latest[i]], 1, count) ? sum + count : sum), 0);
  return isCollapsed(latest, 1, total) || (measure === 'success' && lost >= total / 4);
}

/** Updates a regression that is in progress with the latest round. */
export function updateEpisode(
  episode: Episode,
  episodes: readonly Episode[],
  tables: readonly Table[],
  now: RoundTime,
): Episode {
  const table = tables.find((candidate) => belongsTo(episode, candidate));
  if (table) {
    const strata = readOwnStrata(table, episode, episodes);
    const seemsRecovered = hasRecovered(episode, table, strata);
    if (seemsRecovered && !hasLostTraffic(episode, strata))
      return { ...episode, unmeasured: 0, end: { ...now, reason: 'recovered' } };
    const fall = measureFall(table.measure, strata, episode.baseline, findPosition(table, episode.start.round));
    if (fall && !seemsRecovered) return { ...episode, fall, unmeasured: 0 };
  }
  const unmeasured = episode.unmeasured + 1;
  return { ...episode, unmeasured, ...(unmeasured >= MAX_WINDOW && { end: { ...now, reason: 'no_data' } }) };
}

/** Returns the position at which the size of a fall last changed, or `from` if it has been steady. */
function findLastStep(episode: Episode, strata: readonly Stratum[], from: number, to: number): number {
  const { measure, baseline } = episode;
  let best = { position: from, errors: STEP_ERRORS };
  for (let position = from + 1; position < to; position++) {
    const earlier = strata.map(({ name, points }) => ({ name, points: points.slice(0, position) }));
    const before = measureFall(measure, earlier, baseline, from);
    const after = measureFall(measure, strata, baseline, position);
    const errors = before && after ? Math.abs(after.value - before.value) / Math.hypot(before.error, after.error) : 0;
    if (errors > best.errors) best = { position, errors };
  }
  return best.position === from ? from : findLastStep(episode, strata, best.position, to);
}

/** Returns whether the size of a fall has not clearly changed between two positions. */
export const isSteadySince = (episode: Episode, strata: readonly Stratum[], from: number, to: number): boolean =>
  findLastStep(episode, strata, from, to) === from;

/**
 * Returns the current size of a regression in progress, because its mean would hide a new outage or a partial
 * recovery. Returns undefined if the latest rounds have too little traffic.
 */
export function measureCurrentFall(
  episode: Episode,
  episodes: readonly Episode[],
  tables: readonly Table[],
): Fall | undefined {
  const table = tables.find((candidate) => belongsTo(episode, candidate));
  if (!table || episode.unmeasured > 0) return undefined;
  const { measure, baseline, start, detected } = episode;
  const { length } = table.rounds;
  const names = new Set(baseline.strata.map(({ name }) => name));
  const strata = readOwnStrata(table, episode, episodes).filter(({ name }) => names.has(name));
  const from = findPosition(table, (episode.estimate ?? episode).start.round);
  // Sparse traffic may need as many rounds for a confirmation as it needed for the detection.
  const recent = Math.max(findPosition(table, start.round), length - Math.max(2, detected.round - start.round + 1));
  if (!measureFall(measure, strata, baseline, recent)) return undefined;
  return measureFall(measure, strata, baseline, findLastStep(episode, strata, from, length));
}

/** Returns the baseline that the latest recovered regression froze for these strata of a model. */
export function findFrozenBaseline(
  table: Table,
  model: string,
  strata: readonly Stratum[],
  episodes: readonly Episode[],
): FrozenBaseline | undefined {
  let latest: FrozenBaseline | undefined;
  for (const episode of episodes) {
    const { end, baseline } = episode;
    const isOwn = episode.model === model;
    if (end?.reason !== 'recovered' || !belongsTo(episode, table) || (!isOwn && table.measure !== 'comparison'))
      continue;
    // A rival's baseline contains the same comparisons, from the other side.
    const frozen = isOwn
      ? baseline.strata
      : baseline.strata
          .filter(({ name }) => name === model)
          .map((stratum) => ({ ...stratum, name: episode.model, mean: 1 - stratum.mean }));
    const shared = frozen.filter(({ name }) => strata.some((stratum) => stratum.name === name));
    if (shared.length > 0) latest = { baseline: { ...baseline, strata: shared }, from: findPosition(table, end.round) };
  }
  return latest;
}

/**
 * Returns a model's strata without the rounds of any regression, which must neither raise a second alarm nor enter a
 * later baseline. A comparison is also removed for the rival, which would otherwise appear to fall at the recovery.
 */
export function readHealthyStrata(table: Table, model: string, episodes: readonly Episode[]): Stratum[] {
  const related = episodes.filter((episode) => belongsTo(episode, table) && episode.end?.reason !== 'new_level');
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
