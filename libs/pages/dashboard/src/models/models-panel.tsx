/** Answers "did a model become worse?" on both pages, from the fleet's regression report. */
import { describeRegression } from '@secagg/regressions/describe';
import { describeDetection } from '@secagg/regressions/describe-limits';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type JSX } from 'preact';
import { type Polled, type Problem } from '../api/request';
import { formatDate } from '../parts/format';
import { renderInlineCode } from '../parts/inline-code';
import { Empty, Panel, Sign, Status } from '../parts/panel';
import { type ModelsProps, ModelsTable } from './models-table';
import { listNotes, summarise } from './wording';

/** A round can change the report without replacing the published signal, so the pages also poll for it. */
export const REPORT_POLL_MS = 15_000;

const UNKNOWN_ALARMS = 'Regression alarms are unknown';

interface Props extends Omit<ModelsProps, 'report'> {
  readonly report: Polled<RegressionReport>;
  /** Whether the fleet's next result is overdue. */
  readonly isOutdated?: boolean;
}

/** The table does not wait for the report, and retains its order and selection when the report arrives. */
export function ModelsPanel({ report: { data: report, problem }, isOutdated = false, ...source }: Props): JSX.Element {
  const latest = report?.latest;
  // A long table pushes the note about a pending report off the screen, so the heading repeats it.
  const pending = report || problem ? undefined : 'alarms are not known yet';
  return (
    <Panel
      id="models"
      title="Models across the fleet"
      aside={latest ? `round ${latest.round}, ${formatDate(latest.time)}, ${latest.participants} routers` : pending}
    >
      {problem ? <ReportFailure problem={problem} hasEarlierReport={report !== undefined} /> : null}
      {report ? <News report={report} isOutdated={isOutdated} /> : null}
      <ModelsTable report={report} {...source} />
      {problem ? null : <Detection report={report} isOutdated={isOutdated} />}
      {(report ? listNotes(report) : []).map((note) => (
        <p key={note} class="note">
          {note}
        </p>
      ))}
    </Panel>
  );
}

function ReportFailure({ problem, hasEarlierReport }: { problem: Problem; hasEarlierReport: boolean }): JSX.Element {
  return (
    <>
      <p class="verdict due">
        <Sign tone="due" />
        {UNKNOWN_ALARMS}
      </p>
      <p class="since">
        Could not load the report: {renderInlineCode(problem.detail)} (<code>{problem.code}</code>). Retrying
        automatically.
        {hasEarlierReport ? ' Any findings below are from an earlier report.' : ''}
      </p>
    </>
  );
}

/** Only a finding or an outdated result puts the verdict before the table. */
const hasNews = (report: RegressionReport, isOutdated: boolean): boolean =>
  isOutdated || report.regressions.length > 0 || Boolean(report.collapsed_traffic?.length);

function News({ report, isOutdated }: { report: RegressionReport; isOutdated: boolean }): JSX.Element | null {
  if (!report.latest)
    return (
      <Empty title="No round has published model statistics yet">
        The models appear here after the first round that has enough requests.
      </Empty>
    );
  if (!hasNews(report, isOutdated)) return null;
  const { tone, text } = summarise(report, isOutdated);
  return (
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
  );
}

/** Shows a routine verdict below the table. A pending report uses the same place, so that the table does not move. */
function Detection({ report, isOutdated }: { report: ModelsProps['report']; isOutdated: boolean }): JSX.Element | null {
  if (!report)
    return (
      <p class="detection">
        <Status tone="busy">{UNKNOWN_ALARMS}</Status> <span>The report is still loading.</span>
      </p>
    );
  if (!report.latest || hasNews(report, isOutdated)) return null;
  const { tone, text } = summarise(report);
  return (
    <p class="detection">
      <Status tone={tone}>{text}</Status> <span>{describeDetection(report)}</span>
    </p>
  );
}
