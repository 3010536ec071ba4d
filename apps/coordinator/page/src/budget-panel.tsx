/** Shows the remaining privacy budget, its history and how long it is projected to last. */
import { type BudgetOutlook, type ClusterBudget } from '@secagg/coordinator-api/coordinator/replies';
import { type Polled } from '@secagg/dashboard/api/request';
import { Chart } from '@secagg/dashboard/parts/chart.tsx';
import { Explained } from '@secagg/dashboard/parts/explained.tsx';
import { formatDate, formatNumber, formatPercent } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { Empty, Fact, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { RemainingBudget } from '@secagg/dashboard/parts/remaining-budget.tsx';
import { DAY_MS } from '@secagg/schema/internal/time-units';

const SHARE_NOTE = 'Percentages are based on rho because, unlike epsilon, it adds up across rounds.';

export const BudgetPanel = ({ budget, isPlanned }: { budget: Polled<ClusterBudget>; isPlanned: boolean }) => (
  <Panel id="budget" title="Privacy budget">
    {isPlanned ? (
      <Loaded from={budget}>{(known) => <Budget budget={known} />}</Loaded>
    ) : (
      <Empty title="No rounds are configured for this cluster">
        The ledger is kept by the coordinator that starts the cluster's rounds.
      </Empty>
    )}
  </Panel>
);

function Budget({ budget }: { budget: ClusterBudget }) {
  const { rho, epsilon, window_days: days, next_round_rho: next, outlook } = budget;
  const isExact = typeof budget.without_noise === 'number';
  const isPerRequest = budget.protects === 'event';
  const period = days === null ? 'in total' : `in the last ${days} days`;
  const limit = formatNumber(epsilon.budget);
  return (
    <>
      <p class="fact">
        {isExact ? (
          <strong>Exact values were published.</strong>
        ) : (
          <RemainingBudget ledger={budget} spentRho={rho.spent} budgetRho={rho.budget} />
        )}{' '}
        {forecast(budget)}
      </p>
      {outlook && rho.spent > 0 ? <BurnDown outlook={outlook} /> : null}
      <dl class="facts">
        {isPerRequest && !isExact ? (
          <>
            <Fact name="Highest cost of a request">{`epsilon ${formatNumber(epsilon.request)} of ${limit}`}</Fact>
            <Fact name={`All rounds ${period}`}>{`epsilon ${formatNumber(epsilon.spent)}, not limited`}</Fact>
          </>
        ) : (
          <Fact name={`Spent ${period}`}>
            {isExact ? 'unbounded' : `epsilon ${formatNumber(epsilon.spent)} of ${limit}`}
          </Fact>
        )}
        <Fact name="Rounds charged">{budget.rounds}</Fact>
        <Fact name="Next round">
          {next === null ? (
            '–'
          ) : (
            <Explained
              note={SHARE_NOTE}
            >{`${formatNumber((100 * next) / rho.budget)}% of ${isPerRequest ? "a request's limit" : 'the budget'}`}</Explained>
          )}
        </Fact>
      </dl>
      <p class="note">{renderInlineCode(budget.protected)}</p>
    </>
  );
}

function forecast(budget: ClusterBudget): string {
  const { rho, refusal, outlook, window_days: days } = budget;
  if (refusal)
    return refusal.available_at === null
      ? 'No round can start.'
      : `The next round can start on ${formatDate(refusal.available_at)}, when earlier spending leaves the window.`;
  if (budget.next_round_rho === null) return 'Rounds without noise have no finite privacy cost.';
  if (!outlook) return 'The limit applies to each request separately, so rounds can continue.';
  if (rho.spent === 0) return 'No budget has been spent yet.';
  if (outlook.ahead.length < 2) return 'There is not enough data to project an end date.';
  if (outlook.runs_out !== null) return `The budget is projected to last until ${formatDate(outlook.runs_out)}.`;
  return days === null
    ? 'The budget is projected to last for more than a year.'
    : 'The budget is not projected to run out, because earlier rounds leave the window in time.';
}

function BurnDown({ outlook: { past, ahead } }: { outlook: BudgetOutlook }) {
  const days = [...past, ...ahead.slice(1)].map(({ day }) => Date.parse(day) / DAY_MS);
  const gap = (length: number): null[] => Array.from({ length }, () => null);
  const shares = (of: BudgetOutlook['past']): number[] => of.map(({ left }) => left);
  return (
    <Chart
      label="Remaining budget at the end of each day, with the projection as a dashed line"
      positions={days}
      lines={[
        { colour: 1, values: [...shares(past), ...gap(ahead.length - 1)] },
        { colour: 1, isDashed: true, values: [...gap(past.length - 1), ...shares(ahead)] },
      ]}
      from={0}
      to={1}
      max={1}
      xText={(day) => formatDate(new Date(day * DAY_MS).toISOString().slice(0, 10), 'short')}
      yText={formatPercent}
    />
  );
}
