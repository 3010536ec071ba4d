/** Lists the cluster's routers with their connectivity, rejections and suspicion scores, and pending enrolments. */
import { type ClusterRouters, type WaitingEnrolments } from '@secagg/coordinator-api';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatDate, formatPercent, formatRelativeTime } from '@secagg/dashboard/parts/format';
import { type SuspicionReport } from '@secagg/schema';
import { Command, Empty, Loaded, Panel, Status } from '@secagg/dashboard/parts/panel';
import { Table } from '@secagg/dashboard/parts/table';

type RouterRow = ClusterRouters['routers'][number];
type Score = SuspicionReport['routers'][number];

interface Props {
  readonly routers: Polled<ClusterRouters>;
  readonly suspicion: Polled<SuspicionReport>;
  readonly enrolments: Polled<{ readonly enrolments: WaitingEnrolments }>;
  readonly now: number;
}

export const RoutersPanel = ({ routers, suspicion, enrolments, now }: Props) => (
  <Panel id="routers" title="Routers">
    <Approvals enrolments={enrolments.data?.enrolments ?? []} now={now} />
    <Loaded from={routers}>
      {({ routers: all }) =>
        all.length === 0 ? (
          <Empty title="This cluster has no routers on the roster">
            Invite a router with <code>secagg routers invite</code>. After it joins, it appears here for approval.
          </Empty>
        ) : (
          <List
            routers={all}
            scores={new Map(suspicion.data?.routers.map((score) => [score.router, score]))}
            now={now}
          />
        )
      }
    </Loaded>
  </Panel>
);

const Approvals = ({ enrolments, now }: { enrolments: WaitingEnrolments; now: number }) =>
  enrolments.length === 0 ? null : (
    <div class="approvals">
      <strong>Waiting for approval</strong>
      <ul>
        {enrolments.map(({ id, kind, organisation, at, public_key: key }) => (
          <li key={key}>
            {id} of {organisation}, {kind === 'renew' ? 'certificate renewal' : 'new router'}, requested{' '}
            {formatRelativeTime(at, now)}. Check that the key matches the one shown to its owner. The command approves
            only this key.
            <Command>{`secagg routers approve ${id}=${key}`}</Command>
          </li>
        ))}
      </ul>
    </div>
  );

interface Row {
  readonly router: RouterRow;
  readonly score: Score | undefined;
}

/** Sort priority. Routers that need attention come first, and the rest keep their order. */
const urgency = ({ router, score }: Row): number =>
  router.invalid_input || (score && score.named_in_round !== null) ? 3 : router.is_due ? 2 : router.in_contact ? 0 : 1;

const List = ({ routers, scores, now }: { routers: RouterRow[]; scores: Map<string, Score>; now: number }) => (
  <Table
    panel="routers"
    rows={routers
      .map((router): Row => ({ router, score: scores.get(router.router) }))
      .sort((a, b) => urgency(b) - urgency(a))}
    keyOf={({ router }) => router.router}
    columns={[
      {
        title: 'Router',
        kind: 'head',
        cell: ({ router }) => (
          <>
            {router.router}
            <small>{router.organisation}</small>
          </>
        ),
      },
      { title: 'Status', kind: 'lead', cell: renderStatus },
      {
        title: 'Last seen',
        cell: ({ router: { last_seen: seen } }) => (seen === null ? '–' : formatRelativeTime(seen, now)),
      },
      { title: 'Version', cell: ({ router }) => router.version ?? '–' },
      {
        title: 'Valid until',
        cell: ({ router: { ends, is_due: isDue } }) =>
          isDue ? <Status tone="due">{formatDate(ends)}</Status> : formatDate(ends),
      },
      {
        title: 'Rejected',
        kind: 'number',
        cell: ({ router: { refusals, last_refusal: refusal } }) =>
          refusal ? (
            <>
              {refusals}
              <small>
                {refusal.code}, {formatRelativeTime(refusal.at, now)}
              </small>
            </>
          ) : (
            refusals || null
          ),
      },
    ]}
  />
);

function renderStatus({ router, score }: Row) {
  if (router.invalid_input) return <InvalidInput isExcluded={router.invalid_input.is_excluded} />;
  if (score && score.named_in_round !== null) return <Suspect {...score} />;
  if (router.in_contact) return <Status tone="good">Connected</Status>;
  return router.last_seen === null ? <Status tone="quiet">Not seen yet</Status> : <Status tone="due">Offline</Status>;
}

const InvalidInput = ({ isExcluded }: { isExcluded: boolean }) => (
  <>
    <Status tone="bad">Sent an invalid input</Status>
    <small>{isExcluded ? 'Excluded until it has a new key' : 'Its valid contributions are still accepted'}</small>
  </>
);

const Suspect = ({ flagged_rounds: flagged, rounds, base_rate: usual, quarantined_until_round: until }: Score) => (
  <>
    <Status tone="bad">{until === null ? 'Suspect' : `Quarantined until round ${until}`}</Status>
    <small>
      Its group was flagged in {flagged} of {rounds} rounds; the typical rate is {formatPercent(usual)}
    </small>
  </>
);
