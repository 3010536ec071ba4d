/** The rows and notes that the node's page, `secagg status` and `secagg compare` show below a recommendation. */
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { describeJudge, formatCauses, formatCost, formatLead } from './format';
import { type Recommendation, type Recommendations, type TestedModel } from './report-schema';
import { describeSkips } from './skip-reasons';

export const CANDIDATE_COLUMNS = ['Lead', 'Cost', 'Won', 'Lost', 'Tied', 'Errors', 'Latency'] as const;

export interface CandidateRow {
  readonly model: string;
  /** Absent if the model was not tested. */
  readonly cells?: Readonly<Record<(typeof CANDIDATE_COLUMNS)[number], string | number>>;
  /** A caveat about the cells, or the reason for their absence. */
  readonly note: string | undefined;
}

export const listCandidateRows = ({ tested, untested }: Recommendation): CandidateRow[] => [
  ...tested.map(formatTested),
  ...untested.map(({ model, reason }) => ({ model, note: `Not tested, because ${reason}.` })),
];

function formatTested(tested: TestedModel): CandidateRow {
  const {
    model,
    errors,
    unfinished,
    cost_estimates: estimates,
    latency_ms: ms,
    baseline_latency_ms: baselineMs,
  } = tested;
  const notes = [
    errors.length > 0 && `Errors: ${formatCauses(errors)}.`,
    ...unfinished.map(({ cause, count }) => `${count} of the tests had no result, because ${cause}.`),
    estimates.length > 0 && `The cost is an estimate, because ${estimates.join(', and ')}.`,
  ];
  const cells = {
    Lead: formatLead(tested),
    Cost: tested.cost_ratio === null ? 'unknown' : `${estimates.length > 0 ? 'about ' : ''}${formatCost(tested)}`,
    Won: tested.wins,
    Lost: tested.losses,
    Tied: tested.ties,
    Errors: tested.failures,
    Latency:
      ms === null || baselineMs === null
        ? 'unknown'
        : `${formatDuration(ms, 'nearest')} vs ${formatDuration(baselineMs, 'nearest')}`,
  };
  return { model, cells, note: notes.filter(Boolean).join(' ') || undefined };
}

/** Returns one indented line for each candidate, for a terminal. */
export const formatCandidateLines = (entry: Recommendation): string[] =>
  listCandidateRows(entry).map(({ model, cells, note }) => {
    const values = cells && `${CANDIDATE_COLUMNS.map((title) => `${title.toLowerCase()} ${cells[title]}`).join(', ')}.`;
    return `  ${model}: ${[values, note].filter(Boolean).join(' ')}`;
  });

export const explainColumns = ({ model }: Recommendation): string =>
  `The lead is a cautious estimate of wins minus losses in 100 comparisons with ${model}. Its interval is two standard ` +
  `errors to each side. Errors count as losses. Latency is the candidate's mean, followed by the mean of ${model}.`;

/** Omits the notes on untested models, which repeat their rows, and remain in the JSON for existing clients. */
export const listEntryNotes = ({ tested, untested, judge, notes }: Recommendation): string[] => [
  ...(tested.length > 0 || judge.malformed > 0 ? [describeJudge(judge)] : []),
  ...notes.filter((note) => untested.length === 0 || !note.startsWith('Not tested, ')),
];

export const describeEligibility = ({ eligible, skipped }: Recommendations): string[] => [
  `Since the node started, ${eligible.toLocaleString('en')} requests were eligible.`,
  ...describeSkips(skipped),
];
