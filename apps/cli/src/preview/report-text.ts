/** Formats the preview's report for people. */
import { describeAccount } from '@secagg/call-logs';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { formatShortList } from '@secagg/schema/internal/short-list';
import { type Quantity } from '@secagg/schema/internal/signal/quantities';
import { alignColumns, pluralise } from '../base/output';
import { wrap } from '../base/text-layout';
import { explainCells } from '../rounds/result-notes';
import { tabulateResult } from '../rounds/result-output';
import { formatCount, isUnknown, type Missing } from './missing';
import { type Outcome } from './outcome';
import { NAMES_NOTICE, type Preview, type PreviewedChange, type PreviewedPair } from './report';
import { type SimulatedWeek } from './simulate-week';

const WIDTH = 120;
/** The number of missing pairs that the text lists for each reason. */
const MAX_LISTED = 8;
const TRUE_DIGITS = 3;

const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
const wrapAll = (texts: readonly string[]): string[] => texts.flatMap((text) => wrap(text, WIDTH));
const getRequests = ({ values }: PreviewedPair): number => values.total_samples?.true ?? 0;

/** Never rounds a share to 0% or 100%. */
function formatShare(share: number): string {
  if (share > 0 && share < 0.01) return '<1%';
  return share > 0.99 && share < 1 ? '>99%' : `${Math.round(100 * share)}%`;
}

function formatTitle({ routers, rounds, period_s: periodS, epsilon, end, best_case: isBestCase }: Preview): string {
  const noise = epsilon === undefined ? 'no noise' : `epsilon ${Number(epsilon.toPrecision(3))}`;
  const until = end === undefined ? '' : ` until ${end.slice(0, 16).replace('T', ' ')} UTC`;
  const schedule = `${pluralise(rounds, 'round')} of ${formatDuration(1000 * periodS)}${until}`;
  return `Preview${isBestCase ? ' (best case)' : ''}: ${routers} routers, ${schedule}, ${noise}`;
}

const formatFiles = ({ files }: Preview): string[] =>
  files.flatMap((file) => {
    const [summary, ...details] = describeAccount(file);
    const outside = `  ${formatCount(file.outside_week)} of the counted calls ${file.outside_week === 1 ? 'is' : 'are'} before or after the simulated rounds`;
    return [`${file.path}: ${summary}`, ...details, ...(file.outside_week > 0 ? [outside] : [])];
  });

/** Formats what a reader of the CSV must know in addition. */
export const formatReading = (report: Preview): string =>
  [formatTitle(report), ...formatConclusion(report), ...formatNotices(report), ...formatFiles(report)].join('\n');

const formatNotices = ({ notices }: Preview): string[] => wrapAll(notices.filter((notice) => notice !== NAMES_NOTICE));

function describeReach({
  requests,
  reached_share: share,
  published_pairs: published,
  used_pairs: used,
}: Outcome): string {
  const { total, reached, counted, encrypted, withheld, unlisted } = requests;
  const losses = [
    [encrypted, 'stay encrypted'],
    [withheld, 'are withheld as noise'],
    [unlisted, 'are for unlisted models'],
  ] as const;
  const lost = losses.filter(([count]) => count > 0).map(([count, fate]) => `${formatShare(count / total)} ${fate}`);
  return (
    `Published: ${published} of ${pluralise(used, 'model–task pair')} with requests. ` +
    `${formatShare(share)} of ${formatCount(total)} requests reach a result${lost.map((loss) => `, ${loss}`).join('')}.` +
    (counted < reached ? ` The result counts a random sample of ${formatCount(counted)}.` : '')
  );
}

function formatTrueValue({ values }: PreviewedPair, { name, factor, measure }: Quantity): string {
  const value = values[name]?.true;
  if (value === undefined) return '-';
  return String(measure ? Number((factor * value).toPrecision(TRUE_DIGITS)) : value);
}

/** States what a pair's values cover, unless that is exactly the pooled rounds. */
function describeCoverage({ open_rounds: open, spans }: PreviewedPair, { rounds, period_s: periodS }: Preview): string {
  const [requests, scores] = [spans.requests, spans.scores].map(
    (span) => span && `${formatDuration(1000 * periodS * span.rounds, 'nearest')}${span.is_extrapolated ? '*' : ''}`,
  );
  const parts = [
    requests ?? (open < rounds && `${open} of ${rounds} rounds open`),
    scores !== undefined && scores !== requests && `quality ${scores}`,
  ].filter(Boolean);
  return parts.length > 0 ? ` (${parts.join(', ')})` : '';
}

function formatTable(report: Preview, { result, plan }: SimulatedWeek): string[] {
  const { pairs, rounds } = report;
  const { keys, columns, cells, heading, rows } = tabulateResult(result, plan.rounds.layout);
  if (keys.length === 0) return [];
  const byKey = new Map(pairs.map((pair) => [pair.key, pair]));
  const lines = keys.flatMap((key, index) => {
    const pair = byKey.get(key) as PreviewedPair;
    const label = `  true${describeCoverage(pair, report)}`;
    const row = rows[index].map((cell, i) => (i > 0 && isUnknown(pair.missing, columns[i - 1].name) ? '-' : cell));
    return [row, [label, ...columns.map((column) => formatTrueValue(pair, column))]];
  });
  const partial = pairs.flatMap(({ key, is_published: isPublished, measure_open_rounds: open }) =>
    Object.entries(open).flatMap(([measure, count]) =>
      isPublished && count > 0 ? `${measure} of ${key} (${count} of ${rounds})` : [],
    ),
  );
  const gaps = partial.length > 0 ? [`Only some rounds decrypt the ${formatShortList(partial, MAX_LISTED)}.`] : [];
  const truth = 'A true value describes all calls in these rounds, including those that a limit or a minimum excludes.';
  const spans = pairs.flatMap((pair) => Object.values(pair.spans));
  const carried =
    'A value with a longer span stayed encrypted in its own rounds, and appears once per span.' +
    (spans.some((span) => span.is_extrapolated) ? ' A span with * is extrapolated.' : '');
  return [
    ...alignColumns([heading, ...lines]),
    ...wrapAll([
      truth,
      ...(spans.length > 0 ? [carried] : []),
      ...gaps,
      ...explainCells(result, plan.rounds.layout, { columns, cells }),
    ]),
  ];
}

function explainReason({ measure, reason }: Missing, { minimums, carries }: Preview): string {
  const attempt = carries ? 'even a span of four weeks' : 'a round';
  const subject = measure === undefined ? 'The pair' : `The measure ${measure}`;
  // The layout counts a latency only if the call succeeded.
  if (reason === 'not_logged' && measure === 'latency') return `${subject} has no successful call with a latency`;
  if (reason === 'not_logged') return `${subject} is not in the logs`;
  if (reason === 'unknown') return 'The success rate is withheld, because a log does not show it';
  if (reason === 'no_requests') return `${subject} has no requests`;
  if (reason === 'noise' || reason === 'no_samples') return `${subject} is withheld, because it is mostly noise`;
  const threshold = minimums[measure ?? 'requests'];
  if (!threshold || (reason !== 'few_routers' && reason !== 'few_suppliers'))
    return `${subject} is withheld (${reason})`;
  // The conclusion states how many scores publish a quality.
  if (measure === 'quality') return `${subject} stays encrypted, because ${attempt} has too few scores or suppliers`;
  return (
    `${subject} stays encrypted, because ${measure ? 'a round' : attempt} needs more than about ${formatCount(threshold.needed)} ` +
    `${measure ? 'values' : 'requests'}, of which a router supplies at most ${formatCount(threshold.per_router)}`
  );
}

/** Groups the missing pairs and measures by their reason, and starts with the busiest. */
function formatMissing(report: Preview): string[] {
  const entries = report.pairs
    .toSorted((a, b) => getRequests(b) - getRequests(a))
    .flatMap(({ key, missing }) => missing.map((entry) => ({ key, ...entry })));
  const groups = [...Map.groupBy(entries, (entry) => explainReason(entry, report))].flatMap(([explanation, group]) => {
    const title = `${explanation} (${pluralise(group.length, 'pair')})`;
    const keys = formatShortList(
      group.map(({ key }) => key),
      MAX_LISTED,
    );
    if (['no_requests', 'not_logged', 'unknown'].includes(group[0].reason)) return wrap(`${title}: ${keys}.`, WIDTH);
    const listed = alignColumns(group.slice(0, MAX_LISTED).map(({ key, detail }) => [key, detail]));
    const rest = group.length - listed.length;
    return [
      ...wrap(`${title}:`, WIDTH),
      ...indent([...listed, ...(rest > 0 ? [`and ${rest} more, which --csv lists`] : [])]),
    ];
  });
  const unlisted = report.unlisted_models.map(({ model, requests }) => `${model} (${formatCount(requests)})`);
  if (unlisted.length > 0)
    groups.push(...wrap(`The model is not listed: ${formatShortList(unlisted, MAX_LISTED)}.`, WIDTH));
  return groups.length === 0 ? [] : ['Missing', ...indent(groups)];
}

function describeEffect(change: PreviewedChange, before: Preview): string {
  const formatMargin = (margin: number): string => `±${Number((100 * margin).toPrecision(2))}`;
  const compare = (now: string, earlier: string | undefined): string =>
    earlier === undefined || earlier === now ? now : `${now} instead of ${earlier}`;
  const reach = (outcome: Outcome, measure = 'success'): string => formatShare(outcome.measure_shares[measure]);
  // A measure that every published pair has would only repeat the share of requests.
  const isPartial = (measure: string): boolean =>
    [before, change].some((outcome) => reach(outcome, measure) !== reach(outcome));
  const measures = Object.keys(change.measure_shares).filter(
    (measure) => isPartial(measure) && reach(change, measure) !== reach(before, measure),
  );
  const { success_margin: margin, extrapolated_by: repeats } = change;
  const earlierMargin = before.success_margin === undefined ? undefined : formatMargin(before.success_margin);
  return [
    `Published: ${change.published_pairs} of ${pluralise(change.used_pairs, 'pair')}.`,
    `Requests that reach a result: ${compare(reach(change), reach(before))}.`,
    ...measures.map((measure) => `With ${measure}: ${compare(reach(change, measure), reach(before, measure))}.`),
    ...(margin === undefined
      ? []
      : [`Typical margin of success: ${compare(formatMargin(margin), earlierMargin)} points.`]),
    ...(change.period_s !== before.period_s && change.rounds < change.rounds_per_week && repeats === 1
      ? [`The logs fill only ${change.rounds} of a week's ${change.rounds_per_week} rounds.`]
      : []),
    ...(change.best_case && !before.best_case ? ['Best case: the new routers make the same calls as the others.'] : []),
    ...(repeats > 1 ? [`Extrapolated: each call counts ${Number(repeats.toPrecision(3))} times.`] : []),
  ].join(' ');
}

const capitalise = (text: string): string => `${text[0].toUpperCase()}${text.slice(1)}`;

function describeQuality({
  missing_quality: missing,
  published_pairs: published,
  minimums,
  rounds,
}: Preview): string[] {
  if (!missing) return [];
  const { pairs, per, scores_needed: needed, closest } = missing;
  const pooled = per === 'round' || rounds === 1 ? 'per round' : `in these ${rounds} rounds`;
  const span = per === 'four_weeks' ? 'within four weeks' : pooled;
  const limit = minimums.quality
    ? `, of which one router supplies at most ${formatCount(minimums.quality.per_router)}`
    : '';
  return [
    `Quality: ${published - pairs} of ${pluralise(published, 'published pair')}. ` +
      `A pair needs about ${formatCount(needed)} ${needed === 1 ? 'score' : 'scores'} ${span}${limit}. ` +
      (closest
        ? `The closest is ${closest.key}, with ${formatCount(closest.scores)} from ${pluralise(closest.routers, 'router')}.`
        : `The logs have no scores for ${pairs === 1 ? 'the pair that lacks' : 'the pairs that lack'} it.`),
  ];
}

function describeBestChange({ changes: [best] }: Preview): string {
  if (!best) return 'None of the simulated changes would help noticeably.';
  return (
    `Best change: ${best.description}. That publishes ${best.published_pairs} of ${pluralise(best.used_pairs, 'pair')}, ` +
    `and ${formatShare(best.reached_share)} of the requests reach a result.`
  );
}

function describeOneOwner({ one_owner: one, published_pairs: published }: Preview): string[] {
  if (!one) return [];
  return [
    `If one organisation owns every router, --owners one publishes ${pluralise(one.published_pairs, 'pair')} instead of ` +
      `${published}, and ${formatShare(one.reached_share)} of the requests reach a result. ` +
      `It gives up the protection of members from each other. ${one.gives_up.join(' ')}`,
  ];
}

/** Answers what the fleet would publish, and what its members could do about the rest. */
const formatConclusion = (report: Preview): string[] =>
  [describeReach(report), ...describeQuality(report), describeBestChange(report), ...describeOneOwner(report)].flatMap(
    (text) => wrap(text, WIDTH - 2).map((line, position) => `${position === 0 ? '-' : ' '} ${line}`),
  );

function formatChanges(report: Preview): string[] {
  if (report.changes.length === 0) return [];
  const changes = report.changes.flatMap((change, index) => {
    const texts = [`${capitalise(change.description)}.`, describeEffect(change, report)];
    const lines = [...texts.flatMap((text) => wrap(text, WIDTH - 5)), ...(index === 0 ? [change.command] : [])];
    return lines.map((line, position) => `${position === 0 ? `${index + 1}.` : '  '} ${line}`);
  });
  const others = report.changes.length > 1 ? ['--json has the command of every change.'] : [];
  return ['Changes that would help, at the same epsilon', ...indent([...changes, ...others])];
}

export function formatPreview(report: Preview, simulated: SimulatedWeek): string {
  const advice = "Before you run a command, put your members' names in --nodes, and add --coordinator with its URL.";
  return [
    [formatTitle(report), ...formatConclusion(report)],
    formatNotices(report),
    formatFiles(report),
    formatTable(report, simulated),
    formatMissing(report),
    ['The simulated fleet', ...indent([report.command])],
    formatChanges(report),
    wrapAll([`${advice} ${NAMES_NOTICE}`]),
  ]
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}
