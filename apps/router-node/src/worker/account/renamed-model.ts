/** Detects that the traffic of a listed model has moved to names that the fleet does not list. */
import { clamp } from '@secagg/schema/internal/clamp';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type AccountPeriod, type Renaming } from '../../store/observations/claims/account-table';
import { countOutcomes } from '../../store/observations/claims/outcomes';

/** The old name needs this many requests in one period, and the new names together as many since then. */
const MIN_REQUESTS = 200;
/** A model has stopped if it is below this fraction of its earlier rate. */
const STOPPED_SHARE = 0.1;
/** A pause proves nothing until the earlier rate would have produced this many requests. */
const MIN_EXPECTED = 50;
/** A name with fewer requests in a period was only being tried out, and is still new afterwards. */
const MAX_TRIAL_REQUESTS = 20;
/** Shares of the traffic are measured over a week, so that a weekend does not change them. */
const WEEK_MS = 7 * DAY_MS;
/** The account retains four weeks, so less than a week of history can remain from before this age. */
const OLD_MS = 3 * WEEK_MS;

type Period = Pick<AccountPeriod, 'sinceMs' | 'untilMs' | 'models' | 'outcomes'>;
type NameTest = (model: string) => boolean;

export interface Names {
  /** Returns true if the fleet lists the name now, after the node's aliases. */
  readonly isListed: NameTest;
  readonly hasAlias: NameTest;
}

export interface RenamedModel extends Renaming {
  /** The requests under the unlisted names since `sinceMs`, in the periods that the account retains. */
  readonly requests: number;
}

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);
const hasTraffic = ({ models }: Period): boolean => models.length > 0;
const countAll = ({ outcomes }: Period): number => countOutcomes(outcomes);
const countRequests = ({ models }: Period, model: string): number => models.find(([name]) => name === model)?.[1] ?? 0;
const sumRequests = (periods: readonly Period[], names: readonly string[]): number =>
  sum(periods.flatMap(({ models }) => models).map(([name, count]) => (names.includes(name) ? count : 0)));
const getLength = ({ sinceMs, untilMs }: Period): number => Math.max(1, untilMs - sinceMs);

/**
 * Returns the latest renaming that still lasts, with the unlisted names of earlier ones and their own successors.
 * @param periods oldest first, and ending with the current period
 * @param stored the renamings that the account has stored, oldest first
 */
export function findRenamedModel(
  periods: readonly Period[],
  stored: readonly Renaming[],
  { isListed, hasAlias }: Names,
): RenamedModel | undefined {
  const findReplacement = (isOld: NameTest, isKnown: NameTest): Renaming | undefined => {
    const found = findSwitch(periods, isOld, isKnown) ?? findMigration(periods, isOld, isKnown, isListed);
    return found && hasHistory(found, periods) ? found : undefined;
  };
  const earlier = stored.findLast((renaming) => isLasting(renaming, periods, isListed));
  const latest = findReplacement(isListed, isListed) ?? earlier;
  if (!latest) return undefined;
  const names = new Set([...latest.unlisted, ...(earlier?.unlisted ?? [])].filter((name) => !isListed(name)));
  // A name with an alias is the member's own model, so its successor is too.
  const next = findReplacement(
    (name) => names.has(name) && !hasAlias(name),
    (name) => names.has(name) || isListed(name),
  );
  const later = periods.filter(({ untilMs }) => untilMs > latest.sinceMs);
  const used = [...names, ...(next?.unlisted ?? [])].filter((name) => sumRequests(later, [name]) > 0);
  const unlisted = sortBusiestFirst(used, periods);
  return { listed: latest.listed, unlisted, sinceMs: latest.sinceMs, requests: sumRequests(later, unlisted) };
}

/** Returns whether these unlisted names have most of the requests of the last week with traffic. */
export function hasMostRequests(names: readonly string[], periods: readonly Period[], isListed: NameTest): boolean {
  const recent = listLastWeek(periods);
  return 2 * sum(recent.map((period) => estimateRequests(period, names, isListed))) > sum(recent.map(countAll));
}

/** Finds a model that stopped from one period to the next. Names that are already known cannot be its successors. */
function findSwitch(periods: readonly Period[], isOld: NameTest, isKnown: NameTest): Renaming | undefined {
  const firstUsed = periods.findIndex(hasTraffic);
  for (let index = periods.length - 2; index >= 0; index--) {
    const baseline = periods[index];
    const later = periods.slice(index + 1);
    const stopped = baseline.models.find(
      ([model, requests]) => requests >= MIN_REQUESTS && hasStopped(model, baseline, later) && isOld(model),
    );
    if (!stopped) continue;
    // A model that is renamed in mid-period has both names in its last busy period.
    const earlier = periods.slice(0, Math.max(firstUsed + 1, index));
    const successors = listCandidates(later).filter(
      ([name]) => !isKnown(name) && isNew(name, stopped[0], earlier) && !isBackground(name, earlier, later),
    );
    const requests = sum(successors.map(([, count]) => count));
    if (requests >= MIN_REQUESTS)
      return { listed: stopped[0], unlisted: successors.map(([name]) => name), sinceMs: baseline.untilMs };
  }
  return undefined;
}

/**
 * Finds a model that faded out over several periods, or that stopped during a quiet time. The timing then proves little,
 * so the new names must have most requests, and must have grown by half of the model's earlier rate.
 */
function findMigration(
  periods: readonly Period[],
  isOld: NameTest,
  isKnown: NameTest,
  isListed: NameTest,
): Renaming | undefined {
  const starts = findFirstUses(periods, isKnown);
  for (const [index, baseline] of periods.entries()) {
    const newNames = [...starts].filter(([, start]) => start > index);
    if (newNames.length === 0) break;
    for (const [model, requests] of baseline.models) {
      if (requests < MIN_REQUESTS || !isOld(model)) continue;
      const lastBusy = periods.findLastIndex((period) => !isQuiet(model, baseline, period));
      const later = periods.slice(lastBusy + 1);
      if (!hasStopped(model, baseline, later)) continue;
      // A name that pauses while the model is busy is a routine, such as a weekly job.
      const hasPaused = (name: string, [first, ...rest]: readonly Period[]): boolean =>
        rest.some(
          (period) =>
            countRequests(period, model) >= MIN_REQUESTS &&
            countRequests(period, name) < STOPPED_SHARE * countRequests(first, name),
        );
      const successors = newNames.filter(([name, start]) => !hasPaused(name, periods.slice(start)));
      const unlisted = successors.map(([name]) => name);
      if (sumRequests(later, unlisted) < MIN_REQUESTS || !hasMostRequests(unlisted, later, isListed)) continue;
      const getRate = (period: Period, names: readonly string[]): number =>
        estimateRequests(period, names, isListed) / Math.max(getLength(period), getLength(baseline));
      const firstRates = successors.map(([name, start]) => (start > lastBusy ? 0 : getRate(periods[start], [name])));
      const growth = Math.max(...later.map((period) => getRate(period, unlisted))) - sum(firstRates);
      if (2 * growth >= requests / getLength(baseline))
        return { listed: model, unlisted, sinceMs: periods[lastBusy].untilMs };
    }
  }
  return undefined;
}

/** Returns the index of the period in which each unknown name was first used for more than a trial. */
function findFirstUses(periods: readonly Period[], isKnown: NameTest): Map<string, number> {
  const starts = new Map<string, number>();
  for (const [index, { models }] of periods.entries())
    for (const [name, requests] of models)
      if (requests >= MAX_TRIAL_REQUESTS && !starts.has(name)) starts.set(name, index);
  return new Map([...starts].filter(([name]) => !isKnown(name)));
}

/** Retention deletes the earlier uses of a private model, which would then appear to be new. */
const hasHistory = ({ sinceMs }: Renaming, periods: readonly Period[]): boolean =>
  periods[periods.length - 1].untilMs - sinceMs <= OLD_MS || sinceMs - periods[0].sinceMs >= WEEK_MS;

/** Checks a stored renaming, because the account may have deleted the periods that prove it. */
function isLasting({ listed, unlisted, sinceMs }: Renaming, periods: readonly Period[], isListed: NameTest): boolean {
  const later = periods.filter(({ untilMs }) => untilMs > sinceMs);
  const names = unlisted.filter((name) => !isListed(name));
  if (sumRequests(later, names) === 0) return false;
  // Compare with the average, because a few remaining requests can be a large share of a quiet period.
  const average = sumRequests(later, unlisted) / later.filter(hasTraffic).length;
  return later.every((period) => countRequests(period, listed) < Math.max(MAX_TRIAL_REQUESTS, STOPPED_SHARE * average));
}

/** The current period is incomplete, so the week ends with an earlier one. */
function listLastWeek(periods: readonly Period[]): Period[] {
  const endMs = periods.slice(0, -1).findLast(hasTraffic)?.untilMs ?? 0;
  return periods.filter(({ untilMs }) => untilMs > endMs - WEEK_MS);
}

/** A successor can be replaced itself, so only the last week decides the order. */
function sortBusiestFirst(names: readonly string[], periods: readonly Period[]): string[] {
  const recent = listLastWeek(periods);
  const counts = new Map(names.map((name) => [name, sumRequests(recent, [name])]));
  return [...counts].sort(([, a], [, b]) => b - a).map(([name]) => name);
}

/** The store retains one uniform sample of all unlisted names, so this adds their share of the discarded requests. */
function estimateRequests(period: Period, names: readonly string[], isListed: NameTest): number {
  const requests = sumRequests([period], names);
  const notStored = countAll(period) - sum(period.models.map(([, count]) => count));
  if (requests === 0 || notStored <= 0) return requests;
  const sample = sum(period.models.map(([name, count]) => (isListed(name) ? 0 : count)));
  return requests * (1 + clamp((period.outcomes.unlisted ?? 0) - sample, 0, notStored) / sample);
}

function isQuiet(model: string, baseline: Period, period: Period): boolean {
  const expected = (countRequests(baseline, model) / getLength(baseline)) * getLength(period);
  return countRequests(period, model) < STOPPED_SHARE * Math.max(MIN_EXPECTED, expected);
}

function hasStopped(model: string, baseline: Period, later: readonly Period[]): boolean {
  const rate = countRequests(baseline, model) / getLength(baseline);
  return later.every((period) => isQuiet(model, baseline, period)) && rate * sum(later.map(getLength)) >= MIN_EXPECTED;
}

/**
 * Lists the names that were in use when the model stopped, which is in the first later period that had any traffic.
 * A private model that starts days after a listed one was retired therefore does not qualify.
 */
function listCandidates(later: readonly Period[]): [model: string, requests: number][] {
  const candidates = later.find(hasTraffic)?.models ?? [];
  return candidates.map(([model]) => [model, sumRequests(later, [model])]);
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
