/** Shows the router's spent and remaining privacy budget. */
import { type BudgetHistoryPage, type RouterNodeStatus } from '@secagg/client';
import { type RouterPrivacy } from '@secagg/coordinator-api/shared-status';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatNumber, formatRelativeTime } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { Empty, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { RemainingBudget } from '@secagg/dashboard/parts/remaining-budget.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';
import { type JSX } from 'preact';

interface Props {
  readonly privacy: RouterPrivacy | null;
  readonly bound: RouterNodeStatus['privacy_bound'];
  readonly history: Polled<BudgetHistoryPage>;
  readonly now: number;
}

/** Rounds up to two decimal places, or to one from 10, as `secagg budget show` does. */
function formatEpsilon(epsilon: number): string {
  const scale = epsilon < 10 ? 100 : 10;
  return String(Math.ceil(scale * epsilon - 1e-6) / scale);
}

export const LedgerPanel = ({ privacy, bound, history, now }: Props) => (
  <Panel id="ledger" title="Privacy ledger">
    {privacy ? (
      <>
        <p class="fact">
          {typeof privacy.without_noise === 'number' ? (
            <strong>Exact values were published.</strong>
          ) : (
            <Spending privacy={privacy} bound={bound} />
          )}
        </p>
        {bound && typeof privacy.without_noise !== 'number' ? <Bound bound={bound} privacy={privacy} /> : null}
        <Loaded from={history}>{({ entries }) => <Entries entries={entries} privacy={privacy} now={now} />}</Loaded>
        <p class="note">{renderInlineCode(privacy.protected ?? '')}</p>
      </>
    ) : (
      <Empty title="No ledger yet">The ledger starts once the node has the fleet's policy and roster.</Empty>
    )}
  </Panel>
);

function Spending({ privacy, bound }: Pick<Props, 'bound'> & { privacy: RouterPrivacy }): JSX.Element {
  const period = privacy.window_days ? ` in the last ${privacy.window_days} days` : '';
  const spent = formatNumber((bound ?? privacy).spent_epsilon);
  return privacy.protects === 'event' ? (
    <>
      The budget applies to <strong>each request separately</strong>. All rounds{period} together have epsilon {spent},
      which is not limited.
    </>
  ) : (
    <>
      <RemainingBudget ledger={privacy} spentRho={privacy.spent_rho} budgetRho={privacy.budget_rho} /> Spent{period}:
      epsilon {spent}.
    </>
  );
}

const Bound = ({ bound, privacy }: { bound: NonNullable<Props['bound']>; privacy: RouterPrivacy }) => (
  <p class="note">
    Epsilon is at most {formatEpsilon(bound.round_epsilon)} in a round
    {privacy.protects === 'event' ? '' : `, and ${formatEpsilon(bound.budget_epsilon)} for the whole budget`}.{' '}
    {renderInlineCode(
      bound.reason ??
        (bound.quotas
          ? 'The fleet has quotas, so this holds at any traffic, if a request changes neither when other reports arrive nor when the node claims them for a round.'
          : ''),
    )}
  </p>
);

const kinds = { charged: 'Charged', corrected: 'Corrected to', released: 'Refunded' } as const;

const Entries = ({
  entries,
  privacy: { budget_rho: budget, protects },
  now,
}: Pick<BudgetHistoryPage, 'entries'> & { privacy: RouterPrivacy; now: number }) =>
  entries.length === 0 ? (
    <Empty title="No charges yet">Each round is charged before any data is sent.</Empty>
  ) : (
    <Table
      panel="ledger"
      rows={entries}
      keyOf={({ id }) => id}
      columns={[
        { title: 'Round', kind: 'number', cell: ({ round }) => round },
        { title: 'Entry', cell: ({ kind }) => kinds[kind] },
        {
          title: protects === 'event' ? 'Share of limit' : 'Budget share',
          kind: 'number',
          cell: ({ rho }) => (rho === null || budget === 0 ? '–' : `${formatNumber((100 * rho) / budget)}%`),
        },
        { title: 'When', kind: 'number', cell: ({ at }) => formatRelativeTime(at, now) },
      ]}
    />
  );
