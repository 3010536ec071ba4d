/** Simulates changes to a fleet, and selects those that improve its result. */
import { parseModelId } from '@secagg/gateway-formats/normalise-name';
import { MAX_PERIOD_MS } from '@secagg/protocol/internal/policy/terms/periods';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { formatShortList } from '@secagg/schema/internal/short-list';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { MAX_PARTICIPANTS } from '../authority/policy/first-plan';
import { pluralise } from '../base/output';
import { findShortest, type FleetOptions, type FleetPlan, nameRouters, tryPlan, withTasks } from './fleet-plan';
import { type Outcome, summariseWeek } from './outcome';
import { type SimulatedWeek } from './simulate-week';
import { type Week } from './timeline';

export type ChangeKind =
  | 'merge_tasks'
  | 'merge_models'
  | 'longer_period'
  | 'fewer_measures'
  | 'more_routers'
  | 'combined';

/** A change that has not been simulated yet. */
interface Candidate {
  /** An instruction in lower case. */
  readonly description: string;
  readonly apply: (options: FleetOptions) => FleetOptions;
}

export interface SimulatedChange {
  readonly kind: ChangeKind;
  readonly description: string;
  readonly plan: FleetPlan;
  readonly week: Week;
  readonly outcome: Outcome;
}

const MAX_LISTED_NAMES = 5;
/** A smaller gain in coverage could be due to the noise. */
const MIN_GAIN = 0.02;
/** A milder change is preferred unless a stronger one covers this much more. */
const MILDER_ALLOWANCE = 0.1;
/** Without a gain in coverage, a change must multiply the margins by at most this factor. */
const MAX_MARGIN_FACTOR = 0.95;
/** A task retains its own results if this share of its requests is decrypted. */
const BUSY_TASK_SHARE = 0.8;

const needsMembers = ({ kind }: SimulatedChange): boolean => kind === 'more_routers';

/** Returns the mean over the measures of the share of requests whose result has that measure. */
const getCoverage = ({ measure_shares: shares }: Outcome, measures: readonly string[]): number =>
  measures.reduce((sum, measure) => sum + (shares[measure] ?? 0), 0) / measures.length;

function listTaskMerges({ plan, traffic }: SimulatedWeek): Candidate[] {
  const tasks = plan.pairs.tasks.filter((task) => task !== GENERAL_TASK);
  const byTask = Map.groupBy(traffic, ({ key }) => splitKey(key).task);
  const busy = tasks.filter((task) => {
    const add = (field: 'requests' | 'decrypted'): number =>
      (byTask.get(task) ?? []).reduce((sum, pair) => sum + pair[field], 0);
    return add('decrypted') > BUSY_TASK_SHARE * add('requests');
  });
  const merged = tasks.length - busy.length;
  const some = {
    description: `merge ${pluralise(merged, 'quiet task')} into ${GENERAL_TASK}, and retain ${formatShortList(busy, MAX_LISTED_NAMES)}`,
    apply: (options: FleetOptions) => withTasks(options, busy),
  };
  const all = {
    description: `merge all tasks into ${GENERAL_TASK}`,
    apply: (options: FleetOptions) => withTasks(options, []),
  };
  return [...(busy.length > 0 && merged > 0 ? [some] : []), ...(tasks.length > 0 ? [all] : [])];
}

/** A node counts every snapshot under a listed name without a date. */
function listModelMerges({ plan }: SimulatedWeek): Candidate[] {
  const families = [...Map.groupBy(plan.options.models, (model) => parseModelId(model).name || model).values()];
  const removeDate = (model: string): string => model.replace(/[-@:]?20\d\d-?\d\d-?\d\d/, '');
  const nameFamily = (family: readonly string[]): string =>
    family.length > 1 ? findShortest(family.map(removeDate)) : family[0];
  const merged = families.filter(({ length }) => length > 1).map(nameFamily);
  if (merged.length === 0) return [];
  const description = `count all versions of ${formatShortList(merged, MAX_LISTED_NAMES)} under one name`;
  return [{ description, apply: (options) => ({ ...options, models: families.map(nameFamily) }) }];
}

function listLongerPeriods({ week }: SimulatedWeek): Candidate[] {
  const lengths = new Set([2, 4].map((factor) => Math.min(factor * week.periodMs, MAX_PERIOD_MS)));
  return [...lengths]
    .filter((lengthMs) => lengthMs > week.periodMs)
    .map((lengthMs) => ({
      description: `lengthen the period to ${formatDuration(lengthMs)}`,
      apply: (options) => ({ ...options, everyS: Math.round(lengthMs / 1000) }),
    }));
}

/** Every measure adds noise to the others, even if no router supplies it. */
function listFewerMeasures({ plan }: SimulatedWeek, outcome: Outcome, logged: readonly string[]): Candidate[] {
  const isUseful = (measure: string): boolean =>
    outcome.published_pairs > 0 ? outcome.measure_shares[measure] > 0 : logged.includes(measure);
  const omitted = plan.measures.filter((measure) => measure !== 'success' && !isUseful(measure));
  const measures = plan.measures.filter((measure) => !omitted.includes(measure));
  if (omitted.length === 0) return [];
  return [{ description: `stop measuring ${omitted.join(' and ')}`, apply: (options) => ({ ...options, measures }) }];
}

const listMoreRouters = ({ plan: { rounds } }: SimulatedWeek): Candidate[] =>
  [2 * rounds.routers, 4 * rounds.routers]
    .filter((routers) => routers <= MAX_PARTICIPANTS)
    .map((routers) => ({
      description: `grow to ${routers} routers`,
      apply: (options) => ({ ...options, nodes: nameRouters(routers, options.nodes) }),
    }));

const combine = (parts: readonly Candidate[]): Candidate => ({
  description: new Intl.ListFormat('en').format(parts.map(({ description }) => description)),
  apply: (options) => parts.reduce((changed, { apply }) => apply(changed), options),
});

/**
 * Returns the changes that the members can make themselves, and then those that need new members. Within each group,
 * the most helpful change is first, and coverage counts before precision.
 * @param logged the measures that the logs have
 */
export function findChanges(
  base: SimulatedWeek,
  logged: readonly string[],
  simulate: (plan: FleetPlan, description: string) => SimulatedWeek,
): SimulatedChange[] {
  const before = summariseWeek(base);
  const measures = base.plan.measures.filter((measure) => logged.includes(measure));
  const getGain = ({ outcome }: SimulatedChange): number =>
    getCoverage(outcome, measures) - getCoverage(before, measures);
  const getMargin = ({ success_margin: margin = Infinity }: Outcome): number => margin;
  const maxGain = 1 - getCoverage(before, measures);

  /** @param candidates from the mildest to the strongest */
  const choose = (kind: ChangeKind, candidates: readonly Candidate[]): SimulatedChange[] => {
    let chosen: SimulatedChange | undefined;
    for (const { description, apply } of candidates) {
      if (chosen && getGain(chosen) + MILDER_ALLOWANCE >= maxGain) break;
      const plan = tryPlan(apply(base.plan.options));
      if (!plan) continue;
      const simulated = simulate(plan, description);
      const change = { kind, description, plan, week: simulated.week, outcome: summariseWeek(simulated) };
      if (!chosen || getGain(change) > getGain(chosen) + MILDER_ALLOWANCE) chosen = change;
    }
    return chosen ? [chosen] : [];
  };
  const coversMore = (change: SimulatedChange): boolean => getGain(change) >= MIN_GAIN;
  const isMorePrecise = (change: SimulatedChange): boolean =>
    getGain(change) > -MIN_GAIN && getMargin(change.outcome) < MAX_MARGIN_FACTOR * getMargin(before);

  // A merge always narrows the margins, but at the cost of detail, so it counts only if it also covers more.
  const [tasks, models] = maxGain < MIN_GAIN ? [[], []] : [listTaskMerges(base), listModelMerges(base)];
  const periods = listLongerPeriods(base);
  const changes = [
    ...[...choose('merge_tasks', tasks), ...choose('merge_models', models)].filter(coversMore),
    ...choose('longer_period', periods),
    ...choose('fewer_measures', listFewerMeasures(base, before, logged)),
    ...choose('more_routers', listMoreRouters(base)),
  ].filter((change) => coversMore(change) || isMorePrecise(change));

  const bestGain = Math.max(0, ...changes.filter((change) => !needsMembers(change)).map(getGain));
  const merges = [...tasks.slice(-1), ...models];
  if (merges.length > 0 && bestGain + MILDER_ALLOWANCE < maxGain) {
    const combined = choose(
      'combined',
      periods.map((period) => combine([...merges, period])),
    );
    changes.push(...combined.filter((change) => getGain(change) > bestGain + MILDER_ALLOWANCE));
  }
  const rank = (change: SimulatedChange): number => (coversMore(change) ? getGain(change) : 0);
  return changes.sort(
    (a, b) =>
      Number(needsMembers(a)) - Number(needsMembers(b)) ||
      rank(b) - rank(a) ||
      getMargin(a.outcome) - getMargin(b.outcome),
  );
}
