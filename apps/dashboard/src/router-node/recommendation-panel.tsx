/** Shows whether a cheaper model proved better, with the evidence and what it cost. */
import {
  describeEligibility,
  describeSpending,
  drawPlot,
  formatCost,
  formatLead,
  listEntryNotes,
  type Recommendation,
  type Recommendations,
} from '@secagg/comparison';
import { formatCount } from '../parts/format';
import { Panel } from '../parts/panel';
import { Table } from '../parts/table';

export const RecommendationPanel = ({ report }: { report: Recommendations }) => (
  <Panel id="recommendations" title="Is there a cheaper model?">
    {report.recommendations.length === 0 ? <Summary text={report.summary} /> : null}
    {report.recommendations.map((entry) => (
      <article key={entry.model}>
        <Summary text={entry.summary} />
        {entry.tested.length > 0 ? <Evidence entry={entry} /> : <p class="note">{entry.notes.join(' ')}</p>}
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

const Evidence = ({ entry }: { entry: Recommendation }) => (
  <div class="figures">
    {/* drawPlot escapes the names of the models. */}
    <div class="lead-plot" dangerouslySetInnerHTML={{ __html: drawPlot(entry) }} />
    <div>
      <Table
        panel="recommendations"
        rows={entry.tested}
        keyOf={({ model }) => model}
        columns={[
          { title: 'Model', kind: 'head', cell: ({ model }) => model },
          { title: 'Lead', kind: 'lead', cell: formatLead },
          { title: 'Cost', kind: 'number', cell: formatCost },
          { title: 'Won', kind: 'number', cell: ({ wins }) => formatCount(wins) },
          { title: 'Lost', kind: 'number', cell: ({ losses }) => formatCount(losses) },
          { title: 'Tied', kind: 'number', cell: ({ ties }) => formatCount(ties) },
        ]}
      />
      <p class="note">
        The lead is a cautious estimate of wins minus losses in 100 comparisons with {entry.model}. Its interval is two
        standard errors to each side. Counts halve every 14 days.
      </p>
      <p class="note">{listEntryNotes(entry).join(' ')}</p>
    </div>
  </div>
);
