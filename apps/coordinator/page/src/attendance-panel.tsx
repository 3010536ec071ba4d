/** Shows which routers the recent published rounds include, as a grid. */
import { type ClusterRouters, type RoundAttendance } from '@secagg/coordinator-api/coordinator/replies';
import { type Polled } from '@secagg/dashboard/api/request';
import { Empty, Loaded, Panel, Sign, Status, type Tone } from '@secagg/dashboard/parts/panel.tsx';
import { useState } from 'preact/hooks';

type Router = ClusterRouters['routers'][number];

/** A larger cluster shows only its routers with an absence, and at first only this many. */
const MAX_ROWS = 10;

const CELLS: Readonly<Record<RoundAttendance, { readonly tone: Tone; readonly label: string }>> = {
  included: { tone: 'good', label: 'Included' },
  missed: { tone: 'bad', label: 'Missed' },
  offline: { tone: 'due', label: 'Offline' },
  declined: { tone: 'quiet', label: 'Declined' },
  round_full: { tone: 'quiet', label: 'Round was full' },
  group_too_small: { tone: 'quiet', label: 'Group was too small' },
  joined_late: { tone: 'busy', label: 'Joined too late' },
};

const describeCell = (attendance: string) => CELLS[attendance as RoundAttendance];

/** A later absence outweighs all earlier ones. The result is 0 for a router without an absence. */
const weighAbsences = ({ attendance = [] }: Router): number =>
  attendance.reduce((sum, entry, index) => (entry === null || entry === 'included' ? sum : sum + 2 ** index), 0);

export const AttendancePanel = ({ routers }: { routers: Polled<ClusterRouters> }) => (
  <Panel id="attendance" title="Routers in recent rounds">
    <Loaded from={routers}>
      {({ rounds = [], routers: all }) =>
        rounds.length === 0 ? (
          <Empty title="No rounds to show yet">Each published round adds a column with the routers it includes.</Empty>
        ) : (
          <Attendance rounds={rounds} routers={all.filter(({ attendance }) => attendance)} />
        )
      }
    </Loaded>
  </Panel>
);

function Attendance({ rounds, routers }: { rounds: readonly number[]; routers: readonly Router[] }) {
  const [showsAll, setShowsAll] = useState(false);
  const included = routers.filter(({ attendance }) => attendance?.at(-1) === 'included').length;
  const isLarge = routers.length > MAX_ROWS;
  const listed = routers
    .filter((router) => !isLarge || weighAbsences(router) > 0)
    .sort((a, b) => weighAbsences(b) - weighAbsences(a));
  const rows = showsAll ? listed : listed.slice(0, MAX_ROWS);
  const selection = listed.length > 0 ? ' Only routers with an absence are listed.' : ' No router has an absence.';
  return (
    <>
      <p class="fact">
        <strong>
          {included} of {routers.length}
        </strong>{' '}
        routers are in round {rounds.at(-1)}.{isLarge ? selection : ''}
      </p>
      {rows.length > 0 ? <Grid rounds={rounds} rows={rows} /> : null}
      {listed.length > MAX_ROWS ? (
        <button type="button" class="quiet" onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? 'Show fewer' : `Show all ${listed.length}`}
        </button>
      ) : null}
    </>
  );
}

function Grid({ rounds, rows }: { rounds: readonly number[]; rows: readonly Router[] }) {
  const shown = new Set(rows.flatMap(({ attendance = [] }) => attendance));
  return (
    <>
      <table class="attendance-grid">
        <thead>
          <tr>
            <th scope="col">Round</th>
            {rounds.map((round, index) => (
              <th key={round} scope="col">
                {/* Long numbers do not fit above every column. */}
                <span class={round < 100 || (rounds.length - 1 - index) % 3 === 0 ? undefined : 'unseen'}>{round}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ router, attendance = [] }) => (
            <tr key={router}>
              <th scope="row">{router}</th>
              {attendance.map((entry, index) => (
                <Cell key={rounds[index]} round={rounds[index]} attendance={entry} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <p class="note attendance-legend">
        {Object.entries(CELLS).map(([name, { tone, label }]) =>
          shown.has(name) ? (
            <Status key={name} tone={tone}>
              {label}
            </Status>
          ) : null,
        )}
      </p>
    </>
  );
}

function Cell({ round, attendance }: { round: number; attendance: string | null }) {
  if (attendance === null) return <td />;
  const { tone, label } = describeCell(attendance);
  return (
    <td title={`Round ${round}: ${label}`}>
      <Sign tone={tone} />
      <span class="unseen">{label}</span>
    </td>
  );
}
