/** Builds the preview's report, which is its JSON output. */
import { type LogAccount } from '@secagg/call-logs';
import { type DecodedSums } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { type DisplayedValue, findEntry, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type CarriedValue } from '@secagg/schema/internal/layout/spans';
import { formatShortList } from '@secagg/schema/internal/short-list';
import { MEASURES } from '@secagg/schema/internal/signal/measures';
import { type DisplayedQuantity, QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { FLEET_NAME } from '../authority/init/fleet-definition';
import { formatCommand } from '../base/format-command';
import { pluralise } from '../base/output';
import { getExecutable } from '../base/own-command';
import { type ChangeKind, type SimulatedChange } from './changes';
import { type FleetPlan } from './fleet-plan';
import { explainMissing, isUnknown, listThresholds, type Missing, type Threshold } from './missing';
import { describeMissingQuality, type MissingQuality } from './missing-quality';
import { type OneOwnerWeek } from './one-owner';
import { countUnlisted, type Outcome, summariseWeek } from './outcome';
import { type SimulatedWeek } from './simulate-week';
import { exceedsLength, getSpan, type Week } from './timeline';
import { computeTruth, type PairTruth } from './true-values';

const MAX_LISTED_TASKS = 5;
const PRIVATE_NOTICE =
  'The true values are not private, and the simulated noise protects nothing. Share this report only with people who may read the logs.';
export const NAMES_NOTICE = 'All members see the names of the models and tasks in the command that creates the fleet.';

/** A fleet's terms, and the assumptions of its simulation. */
interface FleetDescription {
  readonly routers: number;
  /** The highest epsilon of a round. Absent if rounds have no noise. */
  readonly epsilon: number | undefined;
  readonly period_s: number;
  /** The number of rounds that the result pools. */
  readonly rounds: number;
  /** The number of rounds in a week, which exceeds `rounds` if the logs are too short. */
  readonly rounds_per_week: number;
  /** True if the fleet tries again what stayed encrypted. */
  readonly carries: boolean;
  /** True if some routers have no log, so that they are assumed to resemble the others. */
  readonly best_case: boolean;
  /** The number of times that each call counts. It exceeds 1 if the logs are shorter than one period. */
  readonly extrapolated_by: number;
  readonly command: string;
}

/** A quantity in the units of a signal. `high` is null if only a lower bound is known. */
interface PreviewedValue {
  readonly true: number | undefined;
  readonly published: (Pick<DisplayedValue, 'value' | 'low'> & { readonly high: number | null }) | undefined;
}

export interface PreviewedPair {
  readonly key: string;
  readonly model: string;
  readonly task: string;
  readonly is_published: boolean;
  /** The number of the week's rounds whose requests are decrypted in the first or the second attempt. */
  readonly open_rounds: number;
  /** For each measure that some of those rounds leave encrypted, the number of rounds that decrypt it. */
  readonly measure_open_rounds: Readonly<Record<string, number>>;
  /** The values that include carried totals from before the pooled rounds, with the number of rounds that they cover. */
  readonly spans: Partial<Record<CarriedValue, { readonly rounds: number; readonly is_extrapolated: boolean }>>;
  readonly values: Partial<Record<DisplayedQuantity, PreviewedValue>>;
  readonly missing: readonly Missing[];
}

export interface PreviewedChange extends FleetDescription, Outcome {
  readonly kind: ChangeKind;
  readonly description: string;
}

export interface Preview extends FleetDescription, Outcome {
  /** The assumptions of the simulation, and the warnings about sharing the report and using its commands. */
  readonly notices: readonly string[];
  readonly files: readonly (LogAccount & {
    readonly path: string;
    readonly routers: number;
    readonly outside_week: number;
  })[];
  /** The end of the latest round. Absent with `--covers`. */
  readonly end: string | undefined;
  readonly minimums: Partial<Record<string, Threshold>>;
  readonly pairs: readonly PreviewedPair[];
  readonly unlisted_models: readonly { readonly model: string; readonly requests: number }[];
  /** Absent if every published pair has a quality, or if the fleet does not measure it. */
  readonly missing_quality: MissingQuality | undefined;
  readonly changes: readonly PreviewedChange[];
  /** The same routers with `--owners one`. Absent unless they would publish more pairs. */
  readonly one_owner: (FleetDescription & Outcome & { readonly gives_up: readonly string[] }) | undefined;
}

const describeFleet = ({ options, rounds, epsilon, pairs }: FleetPlan, week: Week, logs: number): FleetDescription => ({
  routers: rounds.routers,
  epsilon,
  period_s: week.periodMs / 1000,
  rounds: week.rounds,
  rounds_per_week: week.fullRounds,
  carries: pairs.carry === true,
  best_case: logs < rounds.routers,
  extrapolated_by: week.repeats,
  command: formatCommand(getExecutable(), ['fleet', 'init', FLEET_NAME], {
    ...options,
    members: options.members?.length === 0 ? '*' : options.members,
  }),
});

function listAssumptions({ plan, week, sources }: SimulatedWeek): string[] {
  const { routers, intervalMs, scheduledMs } = plan.rounds;
  const missing = routers - sources.length;
  const tasks = [...new Set(sources.flatMap(({ calls }) => calls.unlistedTasks))];
  const covered = formatDuration(week.coveredMs, 'nearest');
  return [
    missing > 0 &&
      `Best case: ${missing} of the ${routers} routers ${missing === 1 ? 'has no log, and is' : 'have no log, and are'} assumed to make the same ` +
        'calls as the others. Real members have fewer models and tasks in common.',
    week.endMs === undefined && `As --covers states, the calls of each log are spread evenly over ${covered}.`,
    ...sources.map(
      ({ calls: { log } }) =>
        week.endMs === undefined &&
        exceedsLength(log, week.coveredMs) &&
        `The times in ${log.path} span ${formatDuration(getSpan(log), 'nearest')}, so that may overstate its traffic.`,
    ),
    ...sources.flatMap(
      ({
        calls: {
          log: { path, account, range },
        },
      }) => [
        account.unknownSuccess !== undefined &&
          `The success rate of the calls in ${path} is withheld, because ${account.unknownSuccess}.`,
        range?.stray !== undefined &&
          week.endMs !== undefined &&
          `The rounds omit ${pluralise(range.stray.calls, 'call')} in ${path} whose time is far from the others, such as ${new Date(range.stray.timeMs).toISOString()}.`,
      ],
    ),
    week.repeats > 1 &&
      `Extrapolated: each call counts ${Number(week.repeats.toPrecision(3))} times, to fill one period of ${formatDuration(week.periodMs)}.`,
    week.rounds < week.fullRounds &&
      `The logs ${sources.length > 1 && week.endMs !== undefined ? 'overlap for' : 'cover'} ${covered}, so the result pools only ` +
        `${pluralise(week.rounds, 'round')} instead of a week's ${week.fullRounds}, and has wider margins.`,
    tasks.length > 0 &&
      `The fleet does not list ${pluralise(tasks.length, 'task')}, whose calls count under general: ${formatShortList(tasks, MAX_LISTED_TASKS)}.`,
    intervalMs > scheduledMs && `The privacy budget pays only for a round every ${formatDuration(intervalMs)}.`,
    ...plan.warnings.map((warning) => `Warning: ${warning}.`),
  ].filter((notice) => notice !== false);
}

/** A coordinator selects the shortest period that decrypts at least half as much as its longest period would. */
function warnAboutQuietFleet({ reached_share: share }: Outcome, changes: readonly SimulatedChange[]): string[] {
  const index = changes.findIndex(({ kind, outcome }) => kind === 'longer_period' && outcome.reached_share > 2 * share);
  if (index < 0) return [];
  return [
    'This period decrypts so little that a coordinator would lengthen it automatically. ' +
      `Change ${index + 1} shows the result with a period of ${formatDuration(changes[index].week.periodMs)}.`,
  ];
}

function readPublished(result: DecodedSums, key: string, quantity: DisplayedQuantity): PreviewedValue['published'] {
  const shown = readDisplayedValue(result, key, quantity);
  if (!shown || shown.isWithheld) return undefined;
  return { value: shown.value, low: shown.low, high: shown.high === Infinity ? null : shown.high };
}

function describeSpans({ traffic, week, result }: SimulatedWeek, pair: number): PreviewedPair['spans'] {
  const { key, spanRounds } = traffic[pair];
  const entry = findEntry(result, key);
  const spans = Object.entries(spanRounds)
    .filter(
      ([value, rounds]) =>
        rounds > week.rounds && entry?.[value === 'scores' ? 'quality_score' : 'total_samples'] !== undefined,
    )
    .map(([value, rounds]) => [value, { rounds, is_extrapolated: rounds > week.loggedRounds }] as const);
  return Object.fromEntries(spans);
}

function warnAboutSpans(pairs: readonly PreviewedPair[], { loggedRounds, periodMs }: Week): string[] {
  const count = pairs.filter(({ spans }) => Object.values(spans).some((span) => span.is_extrapolated)).length;
  if (count === 0) return [];
  return [
    `Extrapolated: the carried values of ${pluralise(count, 'pair')} need more than ${formatDuration(loggedRounds * periodMs, 'nearest')} ` +
      'of logs, so the preview repeats those calls. Four weeks of logs avoid this.',
  ];
}

function describePair(simulated: SimulatedWeek, pair: number, truth: PairTruth): PreviewedPair {
  const { plan, result, traffic } = simulated;
  const { key, openRounds, closedMeasures } = traffic[pair];
  const closed = [...Map.groupBy(closedMeasures, ({ measure }) => measure)];
  const omitted = MEASURES.filter(({ policyName }) => !plan.measures.includes(policyName)).map(({ name }) => name);
  const missing = explainMissing(simulated, pair, truth);
  const values = QUANTITIES.filter(({ measure }) => !measure || !omitted.includes(measure)).map(
    ({ name }) =>
      [
        name,
        {
          true: truth.values[name],
          published: isUnknown(missing, name) ? undefined : readPublished(result, key, name),
        },
      ] as const,
  );
  return {
    key,
    ...splitKey(key),
    is_published: findEntry(result, key) !== undefined,
    open_rounds: openRounds,
    measure_open_rounds: Object.fromEntries(closed.map(([measure, { length }]) => [measure, openRounds - length])),
    spans: describeSpans(simulated, pair),
    values: Object.fromEntries(values),
    missing,
  };
}

export function buildReport(
  simulated: SimulatedWeek,
  changes: readonly SimulatedChange[],
  oneOwner: OneOwnerWeek | undefined,
): Preview {
  const { plan, week, sources, traffic } = simulated;
  const outcome = summariseWeek(simulated);
  const truths = traffic.map((_, pair) => computeTruth(simulated, pair));
  const pairs = truths.map((truth, pair) => describePair(simulated, pair, truth));
  const unscored = pairs.flatMap(({ key, missing }, pair) =>
    missing.some(({ measure }) => measure === 'quality') ? { key, ...truths[pair].supply.quality } : [],
  );
  return {
    notices: [
      PRIVATE_NOTICE,
      ...listAssumptions(simulated),
      ...warnAboutSpans(pairs, week),
      ...warnAboutQuietFleet(outcome, changes),
      NAMES_NOTICE,
    ],
    ...describeFleet(plan, week, sources.length),
    end: week.endMs === undefined ? undefined : new Date(week.endMs).toISOString(),
    minimums: listThresholds(simulated),
    files: sources.map(({ calls: { log, outside }, routers }) => ({
      path: log.path,
      routers,
      ...log.account,
      outside_week: outside,
    })),
    ...outcome,
    pairs,
    unlisted_models: [...countUnlisted(simulated)]
      .map(([model, requests]) => ({ model, requests }))
      .sort((a, b) => b.requests - a.requests),
    missing_quality: describeMissingQuality(simulated, unscored),
    changes: changes.map((change) => ({
      kind: change.kind,
      description: change.description,
      ...describeFleet(change.plan, change.week, sources.length),
      ...change.outcome,
    })),
    one_owner: oneOwner && {
      ...describeFleet(oneOwner.simulated.plan, oneOwner.simulated.week, sources.length),
      ...summariseWeek(oneOwner.simulated),
      gives_up: oneOwner.givesUp,
    },
  };
}
