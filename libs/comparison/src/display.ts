/** The rows and notes that the node's page, `secagg status` and `secagg compare` show below a recommendation. */
import { describeJudge } from './format';
import { type Recommendation, type Recommendations } from './report-schema';
import { describeSkips } from './skip-reasons';

export const listEntryNotes = ({ tested, judge, notes }: Recommendation): string[] =>
  tested.length > 0 ? [describeJudge(judge), ...notes] : notes;

export const describeEligibility = ({ eligible, skipped }: Recommendations): string[] => [
  `Since the node started, ${eligible.toLocaleString('en')} requests were eligible.`,
  ...describeSkips(skipped),
];
