/** Lists the cluster's routers with their connectivity and rejections, and pending enrolments. */
import { describeDecline } from '@secagg/conditions/declines';
import { type ClusterRouters, type WaitingEnrolments } from '@secagg/coordinator-api/coordinator/replies';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatDate, formatRelativeTime, toSentence } from '@secagg/dashboard/parts/format';
import { Empty, Loaded, Panel, Status } from '@secagg/dashboard/parts/panel.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';
import { FleetCommand } from './fleet-command';

type RouterRow = ClusterRouters['routers'][number];

interface Props {
  readonly routers: Polled<ClusterRouters>;
  readonly enrolments: Polled<{ readonly enrolments: WaitingEnrolments }>;
  readonly now: number;
}

export const RoutersPanel = ({ routers, enrolments, now }: Props) => (
  <Panel id="routers" title="Routers">
    <Approvals enrolments={enrolments.data?.enrolments ?? []} now={now} />
    <Loaded from={routers}>
      {({ routers: all }) =>
        all.length === 0 ? (
          <Empty title="This cluster has no routers on the roster">
            Invite a router with <code>secagg routers invite</code>. After it joins, it appears here for approval.
          </Empty>
        ) : (
          <List routers={all} now={now} />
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
            <FleetCommand>{`secagg routers approve ${id}=${key}`}</FleetCommand>
          </li>
        ))}
      </ul>
    </div>
  );

/** Sort priority. Routers that need attention come first, and the rest keep their order. */
const getUrgency = (router: RouterRow): number =>
  router.invalid_input ? 3 : router.is_due ? 2 : router.in_contact && !router.declines ? 0 : 1;

const List = ({ routers, now }: { routers: RouterRow[]; now: number }) => (
  <Table
    panel="routers"
    rows={[...routers].sort((a, b) => getUrgency(b) - getUrgency(a))}
    keyOf={({ router }) => router}
    columns={[
      {
        title: 'Router',
        kind: 'head',
        cell: (router) => (
          <>
            {router.router}
            <small>{router.organisation}</small>
          </>
        ),
      },
      { title: 'Status', kind: 'lead', cell: renderStatus },
      {
        title: 'Last seen',
        cell: ({ last_seen: seen }) => (seen === null ? '–' : formatRelativeTime(seen, now)),
      },
      { title: 'Version', cell: (router) => router.version ?? '–' },
      {
        title: 'Valid until',
        cell: ({ ends, is_due: isDue }) =>
          isDue ? <Status tone="due">{formatDate(ends)}</Status> : <span class="date">{formatDate(ends)}</span>,
      },
      {
        title: 'Rejected',
        kind: 'number',
        cell: ({ refusals, last_refusal: refusal }) =>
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

function renderStatus(router: RouterRow) {
  if (router.invalid_input) return <InvalidInput isExcluded={router.invalid_input.is_excluded} />;
  if (router.declines)
    return (
      <>
        <Status tone="due">{router.in_contact ? 'Declines rounds' : 'Offline'}</Status>
        <small>{toSentence(describeDecline(router.declines))}</small>
      </>
    );
  if (router.in_contact) return <Status tone="good">Connected</Status>;
  return router.last_seen === null ? <Status tone="quiet">Not seen yet</Status> : <Status tone="due">Offline</Status>;
}

const InvalidInput = ({ isExcluded }: { isExcluded: boolean }) => (
  <>
    <Status tone="bad">Sent an invalid input</Status>
    <small>{isExcluded ? 'Excluded until it has a new key' : 'Its valid contributions are still accepted'}</small>
  </>
);
