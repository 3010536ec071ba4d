/** Shows whether a cheaper model proved better, with the evidence and what it cost. */
import {
  CANDIDATE_COLUMNS,
  type CandidateRow,
  describeEligibility,
  explainColumns,
  listCandidateRows,
  listEntryNotes,
} from '@secagg/comparison/display';
import { describeSpending } from '@secagg/comparison/format';
import { drawPlot } from '@secagg/comparison/plot';
import { type Recommendation, type Recommendations } from '@secagg/comparison/report-schema';
import { Panel } from '@secagg/dashboard/parts/panel.tsx';
import { type Column, Table } from '@secagg/dashboard/parts/table.tsx';

export const RecommendationPanel = ({ report }: { report: Recommendations }) => (
  <Panel id="recommendations" title="Is there a cheaper model?">
    {report.recommendations.length === 0 ? <Summary text={report.summary} /> : null}
    {report.recommendations.map((entry) => (
      <article key={entry.model}>
        <Summary text={entry.summary} />
        <Evidence entry={entry} />
      </article>
    ))}
    <p class="fact">{describeSpending(report)}</p>
    <p class="note">{describeEligibility(report).join(' ')}</p>
    <p class="note">{report.caveats.join(' ')}</p>
  </Panel>
);

function Summary({ text }: { text: string }) {
  const [answer, ...details] = text.split(/(?<=\.) /);
  return (
    <p class="answer">
      {answer} <span>{details.join(' ')}</span>
    </p>
  );
}

const COLUMNS: Column<CandidateRow>[] = [
  { title: 'Model', kind: 'head', cell: ({ model }) => model },
  ...CANDIDATE_COLUMNS.map((title): Column<CandidateRow> => ({
    title,
    kind: title === 'Lead' ? 'lead' : 'number',
    cell: ({ cells }) => cells?.[title],
  })),
];

function Evidence({ entry }: { entry: Recommendation }) {
  const notes = <p class="note">{listEntryNotes(entry).join(' ')}</p>;
  return (
    <>
      <Table
        panel="recommendations"
        rows={listCandidateRows(entry)}
        keyOf={({ model }) => model}
        noteOf={({ note }) => note}
        columns={COLUMNS}
      />
      {entry.tested.length === 0 ? (
        notes
      ) : (
        <div class="figures">
          {/* drawPlot escapes the names of the models. */}
          <div class="lead-plot" dangerouslySetInnerHTML={{ __html: drawPlot(entry) }} />
          <div>
            <p class="note">{explainColumns(entry)} Counts halve every 14 days.</p>
            {notes}
          </div>
        </div>
      )}
    </>
  );
}
