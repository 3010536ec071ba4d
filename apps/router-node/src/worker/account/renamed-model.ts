/** Detects that the traffic of a listed model has moved to names that the fleet does not list. */
import { type AccountPeriod, type Renaming } from '../../store/observations/claims/account-table';

/** The old name needs this many requests in one period, and the new names together as many since then. */
const MIN_REQUESTS = 200;
/** A model has stopped if it is below this fraction of its earlier rate. */
const STOPPED_SHARE = 0.1;
/** A pause proves nothing until the earlier rate would have produced this many requests. */
const MIN_EXPECTED = 50;
/** A name with fewer requests in a period was only being tried out, and is still new afterwards. */
const MAX_TRIAL_REQUESTS = 20;

type Period = Pick<AccountPeriod, 'sinceMs' | 'untilMs' | 'models'>;

export interface RenamedModel extends Renaming {
  /** The requests under the unlisted names since `sinceMs`, in the periods that the account retains. */
  readonly requests: number;
}

const countRequests = ({ models }: Period, model: string): number => models.find(([name]) => name === model)?.[1] ?? 0;
const getLength = ({ sinceMs, untilMs }: Period): number => Math.max(1, untilMs - sinceMs);

/**
 * Returns the latest renaming that still lasts.
 * @param periods oldest first, and ending with the current period
 * @param isListed whether the fleet lists a name now, after the node's aliases
 */
export function findRenamedModel(
  periods: readonly Period[],
  isListed: (model: string) => boolean,
): RenamedModel | undefined {
  const firstUsed = periods.findIndex(({ models }) => models.length > 0);
  for (let index = periods.length - 2; index >= 0; index--) {
    const baseline = periods[index];
    const later = periods.slice(index + 1);
    const stopped = baseline.models.find(
      ([model, requests]) => requests >= MIN_REQUESTS && hasStopped(model, baseline, later) && isListed(model),
    );
    if (!stopped) continue;
    // A model that is renamed in mid-period has both names in its last busy period.
    const earlier = periods.slice(0, Math.max(firstUsed + 1, index));
    const successors = listCandidates(later).filter(
      ([name]) => !isListed(name) && isNew(name, stopped[0], earlier) && !isBackground(name, earlier, later),
    );
    const requests = successors.reduce((sum, [, count]) => sum + count, 0);
    if (requests >= MIN_REQUESTS)
      return { listed: stopped[0], unlisted: successors.map(([name]) => name), requests, sinceMs: baseline.untilMs };
  }
  return undefined;
}

/**
 * Checks whether a renaming still lasts, after the account has deleted the periods that prove it.
 * @param periods oldest first, and ending with the current period
 */
export function confirmRenaming(
  { listed, unlisted, sinceMs }: Renaming,
  periods: readonly Period[],
  isListed: (model: string) => boolean,
): RenamedModel | undefined {
  const later = periods.filter((period) => period.untilMs > sinceMs);
  const names = unlisted.filter((name) => !isListed(name));
  const requests = sumRequests(later, names);
  const hasReturned = later.some(
    (period) =>
      countRequests(period, listed) >= Math.max(MAX_TRIAL_REQUESTS, STOPPED_SHARE * sumRequests([period], unlisted)),
  );
  return requests > 0 && !hasReturned ? { listed, unlisted: names, requests, sinceMs } : undefined;
}

/** Returns whether these names have most of the requests of the current period and of the last one with traffic. */
export function hasMostRequests(names: readonly string[], periods: readonly AccountPeriod[]): boolean {
  const recent = [
    ...periods
      .slice(0, -1)
      .filter(({ models }) => models.length > 0)
      .slice(-1),
    ...periods.slice(-1),
  ];
  // The store has only a sample of a busy listed model.
  const counts = recent.flatMap(({ models, outcomes }) => [
    outcomes.unsampled ?? 0,
    ...models.map(([, count]) => count),
  ]);
  return 2 * sumRequests(recent, names) > counts.reduce((sum, count) => sum + count, 0);
}

const sumRequests = (periods: readonly Period[], names: readonly string[]): number =>
  periods.flatMap(({ models }) => models).reduce((sum, [name, count]) => sum + (names.includes(name) ? count : 0), 0);

function hasStopped(model: string, baseline: Period, later: readonly Period[]): boolean {
  const rate = countRequests(baseline, model) / getLength(baseline);
  const isQuiet = (period: Period): boolean =>
    countRequests(period, model) < STOPPED_SHARE * Math.max(MIN_EXPECTED, rate * getLength(period));
  return later.every(isQuiet) && rate * later.reduce((sum, period) => sum + getLength(period), 0) >= MIN_EXPECTED;
}

/**
 * Lists the names that were in use when the model stopped, which is in the first later period that had any traffic.
 * A private model that starts days after a listed one was retired therefore does not qualify.
 */
function listCandidates(later: readonly Period[]): [model: string, requests: number][] {
  const candidates = later.find(({ models }) => models.length > 0)?.models ?? [];
  return candidates
    .map(([model]): [string, number] => [model, later.reduce((sum, period) => sum + countRequests(period, model), 0)])
    .sort(([, a], [, b]) => b - a);
}

/** Private models that have always had a few requests must not add up to a renaming. */
const isBackground = (name: string, earlier: readonly Period[], later: readonly Period[]): boolean =>
  earlier.some((period) => countRequests(period, name) > 0) &&
  later.every((period) => countRequests(period, name) < MAX_TRIAL_REQUESTS);

/**
 * A name is still new if it has replaced the listed model once before, as in a deployment that was rolled back. After
 * two such episodes, it is a routine such as a nightly job.
 */
function isNew(name: string, listed: string, earlier: readonly Period[]): boolean {
  const isUsed = earlier.map((period) => countRequests(period, name) >= MAX_TRIAL_REQUESTS);
  const start = isUsed.indexOf(true);
  if (start < 0) return true;
  const end = isUsed.lastIndexOf(true) + 1;
  if (isUsed.slice(start, end).includes(false)) return false;
  const hasListed = (period: Period): boolean => countRequests(period, listed) >= MAX_TRIAL_REQUESTS;
  const episode = earlier.slice(start, end);
  // Only the periods of the change and of the rollback can have both names.
  return earlier.slice(0, start).some(hasListed) && !episode.every(hasListed) && !episode.slice(1, -1).some(hasListed);
}
