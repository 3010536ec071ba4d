/** The panels about the node's part in the fleet: rounds, the privacy ledger and the certificate. */
import { type BudgetHistoryPage, type RouterNodeStatus } from '@secagg/client';
import { usePolled } from '@secagg/dashboard/api/request';
import { formatCount, formatDate, formatRelativeTime, truncateId } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { Empty, Fact, Panel, Status, type Tone } from '@secagg/dashboard/parts/panel.tsx';
import { type ContributionRow, listContributionRows } from './contribution-rows';
import { LedgerPanel } from './ledger-panel';

export const SLOW_POLL_MS = 60_000;

interface Props {
  readonly status: RouterNodeStatus;
  readonly now: number;
}

export function FleetPanels({ status, now }: Props) {
  const [last] = status.participations;
  const ledger = usePolled<BudgetHistoryPage>(
    '/v1/budget/history?limit=20',
    SLOW_POLL_MS,
    last && `${last.round} ${last.state}`,
  );
  return (
    <>
      <ContributionsPanel status={status} />
      <LedgerPanel privacy={status.privacy} bound={status.privacy_bound} history={ledger} now={now} />
      <CertificatePanel status={status} now={now} />
    </>
  );
}

type Participation = RouterNodeStatus['participations'][number];

const states: Record<Participation['state'], { readonly tone: Tone; readonly word: string }> = {
  prepared: { tone: 'busy', word: 'Sending' },
  sent: { tone: 'busy', word: 'Awaiting outcome' },
  included: { tone: 'good', word: 'Included' },
  left_out: { tone: 'due', word: 'Excluded' },
  aborted: { tone: 'due', word: 'Round aborted' },
  undecided: { tone: 'due', word: 'Round undecided' },
};

const NOT_JOINED = { tone: 'quiet', word: 'Not joined' } as const;

function Contribution({ round, state, period }: ContributionRow) {
  const { tone, word } = state ? states[state] : NOT_JOINED;
  return (
    <li>
      <span>{round === null ? `Without a round, until ${formatDate(period?.until ?? '')}` : `Round ${round}`}</span>
      {round === null ? null : <Status tone={tone}>{word}</Status>}
      {period ? <small class="outcomes">{period.summary}</small> : null}
    </li>
  );
}

const Contributions = ({ rows, isReady }: { rows: readonly ContributionRow[]; isReady: boolean }) =>
  rows.length === 0 ? (
    <Empty title="No rounds yet">
      {isReady ? 'The node will join the next round that its limits and the fleet policy allow.' : undefined}
    </Empty>
  ) : (
    <ul class="rows">
      {rows.map((row) => (
        <Contribution key={`${row.round} ${row.period?.until}`} {...row} />
      ))}
    </ul>
  );

const ContributionsPanel = ({
  status: { account, not_ready: notReady, participations, privacy, shared_comparisons },
}: {
  status: RouterNodeStatus;
}) => (
  <Panel id="given" title="Contributions">
    {account ? <p class="fact">This period: {renderInlineCode(account.current.summary)}</p> : null}
    {account?.carried ? <p class="fact">Carried: {renderInlineCode(account.carried.summary)}</p> : null}
    {shared_comparisons ? <p class="fact">{shared_comparisons.summary}</p> : null}
    <Contributions rows={listContributionRows({ participations, account })} isReady={notReady.length === 0} />
    <p class="note">
      Each round receives an encrypted sum
      {typeof privacy?.without_noise === 'number' ? ', which in at least one round had no noise' : ' with noise'}. The
      fleet never sees individual requests.
    </p>
  </Panel>
);

/** The reasons in the status for which a certificate on the roster is not valid. */
const CERTIFICATE_FAULTS: Readonly<Partial<Record<string, string>>> = {
  certificate_revoked: 'Revoked',
  certificate_expired: 'Expired, or not valid yet',
  key_mismatch: 'Issued for another key',
};

function Validity({ status, ends, isDue }: { status: RouterNodeStatus; ends: string; isDue: boolean }) {
  const fault = status.not_ready.map(({ reason }) => CERTIFICATE_FAULTS[reason]).find(Boolean);
  if (fault)
    return (
      <Fact name="State">
        <Status tone="bad">{fault}</Status>
      </Fact>
    );
  return <Fact name="Valid until">{isDue ? <Status tone="due">{formatDate(ends)}</Status> : formatDate(ends)}</Fact>;
}

/** Shows the node's identity in the fleet, as certified by the authority. */
const CertificatePanel = ({ status, now }: { status: RouterNodeStatus; now: number }) => {
  const { certificate, fleet, cluster, cluster_name: name, committee, totals } = status;
  return (
    <Panel id="standing" title="Certificate">
      {certificate ? (
        <dl class="facts">
          <Validity status={status} ends={certificate.ends} isDue={certificate.is_due} />
          <Fact name="Issued to">
            {status.id} of {certificate.organisation}
          </Fact>
          <Fact name="Fleet">{fleet}</Fact>
          <Fact name="Cluster">{name ?? <code>{truncateId(cluster)}</code>}</Fact>
          <Fact name="Committee">
            {committee && committee.seats.length > 0
              ? `member in epoch ${Math.max(...committee.seats)}`
              : 'not a member'}
          </Fact>
          {totals ? (
            <Fact name="Other cohorts">
              {totals.newest
                ? `latest total ${formatRelativeTime(totals.newest, now)}, ${formatCount(totals.kept)} stored`
                : 'no totals yet'}
            </Fact>
          ) : null}
        </dl>
      ) : (
        <Empty title="This node has no certificate on the roster">
          Ask the fleet's authority to approve this node. Until then, it collects observations but sends nothing.
        </Empty>
      )}
    </Panel>
  );
};
