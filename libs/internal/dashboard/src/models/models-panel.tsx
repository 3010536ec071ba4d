/** Answers "did a model become worse?" on both pages, from the fleet's regression report. */
import { describeDetection, describeRegression } from '@secagg/regressions';
import { type RegressionReport } from '@secagg/schema/internal';
import { type Polled } from '../api/request';
import { formatDate } from '../parts/format';
import { Empty, Loaded, Panel, Sign, Status } from '../parts/panel';
import { type ModelsProps, ModelsTable } from './models-table';
import { listNotes, summarise } from './wording';

/** A round can change the report without replacing the published signal, so the pages also poll for it. */
export const REPORT_POLL_MS = 15_000;

interface Props extends ModelsProps {
  /** Whether the fleet's next result is overdue. */
  readonly isOutdated?: boolean;
}

export function ModelsPanel({ report, ...source }: Omit<Props, 'report'> & { report: Polled<RegressionReport> }) {
  const latest = report.data?.latest;
  return (
    <Panel
      id="models"
      title="Models across the fleet"
      aside={latest ? `round ${latest.round}, ${formatDate(latest.time)}, ${latest.participants} routers` : undefined}
    >
      <Loaded from={report}>{(known) => <Models report={known} {...source} />}</Loaded>
    </Panel>
  );
}

function Models({ report, isOutdated, ...source }: Props) {
  const notes = listNotes(report).map((note) => (
    <p key={note} class="note">
      {note}
    </p>
  ));
  if (!report.latest)
    return (
      <>
        <Empty title="No round has published model statistics yet">{describeDetection(report)}</Empty>
        <ModelsTable report={report} {...source} />
        {notes}
      </>
    );
  const { tone, text } = summarise(report, isOutdated);
  // Only a finding or an outdated result comes before the table.
  const hasNews = isOutdated || report.regressions.length > 0 || Boolean(report.collapsed_traffic?.length);
  return (
    <>
      {hasNews ? (
        <>
          <p class={`verdict ${tone}`}>
            <Sign tone={tone} />
            {text}
          </p>
          {report.regressions.map(describeRegression).map((sentence) => (
            <p key={sentence} class="since finding">
              {sentence}
            </p>
          ))}
          {isOutdated ? null : <p class="since">{describeDetection(report)}</p>}
        </>
      ) : null}
      <ModelsTable report={report} {...source} />
      {hasNews ? null : (
        <p class="detection">
          <Status tone={tone}>{text}</Status> <span>{describeDetection(report)}</span>
        </p>
      )}
      {notes}
    </>
  );
}
