/** The panels about the node's part in the fleet: rounds, the privacy ledger and the certificate. */
import { type BudgetHistoryPage, type RouterNodeStatus } from '@secagg/client';
import { usePolled } from '@secagg/dashboard/api/request';
import { formatCount, formatDate, formatRelativeTime, truncateId } from '@secagg/dashboard/parts/format';
import { Empty, Fact, Panel, Status, type Tone } from '@secagg/dashboard/parts/panel';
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

const ContributionsPanel = ({
  status: { observations, participations, privacy, shared_comparisons },
}: {
  status: RouterNodeStatus;
}) => (
  <Panel id="given" title="Contributions">
    <p class="fact">
      <strong>{formatCount(observations.waiting)}</strong> requests are waiting for a round
      {observations.taken > 0 ? `; ${formatCount(observations.taken)} are in rounds with no outcome yet` : ''}.
    </p>
    {shared_comparisons ? <p class="fact">{shared_comparisons.summary}</p> : null}
    {participations.length === 0 ? (
      <Empty title="No rounds yet">The node will join the next round that its limits and the fleet policy allow.</Empty>
    ) : (
      <ul class="rows">
        {participations.map(({ round, state }) => (
          <li key={round}>
            <span>Round {round}</span>
            <Status tone={states[state].tone}>{states[state].word}</Status>
          </li>
        ))}
      </ul>
    )}
    <p class="note">
      Each round receives an encrypted sum
      {typeof privacy?.without_noise === 'number' ? ', which in at least one round had no noise' : ' with noise'}. The
      fleet never sees individual requests.
    </p>
  </Panel>
);

/** Shows the node's identity in the fleet, as certified by the authority. */
const CertificatePanel = ({ status, now }: { status: RouterNodeStatus; now: number }) => {
  const { certificate, fleet, cluster, cluster_name: name, committee, totals } = status;
  return (
    <Panel id="standing" title="Certificate">
      {certificate ? (
        <dl class="facts">
          <Fact name="Valid until">
            {certificate.is_due ? (
              <Status tone="due">{formatDate(certificate.ends)}</Status>
            ) : (
              formatDate(certificate.ends)
            )}
          </Fact>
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
