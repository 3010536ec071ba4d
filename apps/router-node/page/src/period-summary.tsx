/** Shows the current period's requests as one bar, next to the remaining privacy budget. */
import { type RouterNodeStatus } from '@secagg/client';
import { listAccountLines, THIS_PERIOD } from '@secagg/conditions/layout';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { RemainingBudget } from '@secagg/dashboard/parts/remaining-budget.tsx';
import { type JSX } from 'preact';
import './period-summary.css';

type Period = NonNullable<RouterNodeStatus['account']>['current'];

/** The number of colours in the style sheet, besides that of the waiting requests. */
const OTHER_COLOURS = 5;

export function PeriodSummary({ status }: { status: RouterNodeStatus }): JSX.Element | null {
  const lines = listAccountLines(status);
  if (lines.length === 0) return null;
  const current = status.account?.current;
  const legend = current?.requests ? current.legend : undefined;
  // Without a bar, the skipped and invalid reports explain why the period has no requests.
  const isFolded = (line: string): boolean =>
    legend ? !line.startsWith(THIS_PERIOD) : /^(?:Earlier|Last period|Carried):/.test(line);
  const folded = lines.filter(isFolded);
  return (
    <div class="period">
      <div>
        {current && legend ? (
          <RequestBar outcomes={current.outcomes} legend={legend} />
        ) : (
          <Lines lines={lines.filter((line) => !isFolded(line))} />
        )}
        {folded.length === 0 ? null : (
          <details>
            <summary>Earlier requests and other reports</summary>
            <Lines lines={folded} />
          </details>
        )}
      </div>
      <Budget privacy={status.privacy} />
    </div>
  );
}

const Lines = ({ lines }: { lines: readonly string[] }): JSX.Element => (
  <>
    {lines.map((line) => (
      <p key={line}>{renderInlineCode(line)}</p>
    ))}
  </>
);

function RequestBar({
  outcomes,
  legend,
}: Pick<Period, 'outcomes'> & { legend: NonNullable<Period['legend']> }): JSX.Element {
  const others = legend.parts.filter(({ outcome }) => outcome !== 'waiting');
  const parts = legend.parts.map((part) => {
    const series = others.includes(part) ? 2 + (others.indexOf(part) % OTHER_COLOURS) : 1;
    return { ...part, background: `var(--series-${series})` };
  });
  return (
    <>
      <p>
        {THIS_PERIOD} <strong>{legend.total}</strong>
      </p>
      <div class="period-bar" aria-hidden="true">
        {parts.map(({ outcome, background }) => (
          <span key={outcome} style={{ flexGrow: outcomes[outcome], background }} />
        ))}
      </div>
      <ul class="period-legend">
        {parts.map(({ outcome, text, background }) => (
          <li key={outcome}>
            <i style={{ background }} />
            {renderInlineCode(text)}
          </li>
        ))}
      </ul>
      {legend.caveat ? <p>{renderInlineCode(legend.caveat)}</p> : null}
    </>
  );
}

/** A limit per request cannot run out, and no budget bounds a round without noise. */
function Budget({ privacy }: Pick<RouterNodeStatus, 'privacy'>): JSX.Element | null {
  if (!privacy || privacy.protects === 'event' || typeof privacy.without_noise === 'number') return null;
  const { spent_rho: spent, budget_rho: budget } = privacy;
  const left = Math.max(0, budget - spent);
  return (
    <div class="period-budget">
      <p>Remaining privacy budget</p>
      <div class="period-bar" aria-hidden="true">
        <span style={{ width: `${budget > 0 ? (100 * left) / budget : 0}%` }} />
      </div>
      <p>
        <RemainingBudget ledger={privacy} spentRho={spent} budgetRho={budget} />
      </p>
    </div>
  );
}
