/**
 * Records which routers each published round includes, and why it lacks the others. The reasons rely on polls, which
 * are only hints, so they affect nothing but the status.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type RoundAttendance } from '@secagg/coordinator-api/coordinator/replies';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { listRouters } from '@secagg/protocol/internal/core/round/periods';
import { type PartyId } from '@secagg/schema';
import { roundLacksRouters, routersMissRounds } from '../conditions/router-conditions';
import { type AttendanceHistory, type KnownAbsences, type RouterHistory } from '../store/attendance-store';
import { type Contacts } from './contacts';
import { type RouterActivity } from './router-activity';
import { eligibleRouters } from './routers';

const MAX_ROUNDS = 12;
/** The number of rounds whose {@link KnownAbsences} are retained. */
const MAX_EXPLAINED_ROUNDS = 50;

export interface PollRecords {
  readonly contacts: Pick<Contacts, 'get'>;
  readonly routerActivity: Pick<RouterActivity, 'get' | 'findDecline'>;
}

type PublishedRound = Pick<RoundState, 'verified' | 'proposal' | 'headers'>;

/** Adds a published round to the history. A round that is not the latest changes nothing, so a write can be repeated. */
export function addRound(
  before: AttendanceHistory,
  round: PublishedRound,
  polls: PollRecords,
  nowMs: number,
): AttendanceHistory {
  const { config, view, policy } = round.verified;
  if (config.round <= (before.rounds.at(-1) ?? 0)) return before;
  const histories = new Map(before.routers.map((history) => [history.router, history]));
  const contributions = describeContributions(round);
  const listed = new Set(listRouters(view, policy));
  // If several clusters admit every router, only contributions and polls show which routers belong to this one.
  const isExpected = (router: string): boolean => {
    const { cluster } = polls.routerActivity.get(router);
    if (listed.has(router) || contributions.has(router)) return true;
    return cluster === undefined ? histories.has(router) : cluster === config.cluster;
  };
  const routers = eligibleRouters(view, config.cluster)
    .filter(isExpected)
    .map((router): RouterHistory => {
      const earlier = histories.get(router) ?? {
        router,
        hasContributed: false,
        attendance: before.rounds.map(() => null),
      };
      const latest = contributions.get(router) ?? explainAbsence(earlier, round, polls, nowMs);
      return {
        router,
        hasContributed: earlier.hasContributed || latest === 'included',
        attendance: [...earlier.attendance, latest].slice(-MAX_ROUNDS),
      };
    });
  return { ...before, rounds: [...before.rounds, config.round].slice(-MAX_ROUNDS), routers };
}

/** Explains a closed round's absences from the latest polls, so call this soon after it has closed. */
export function explainAbsences(
  { verified: { config, view, policy }, accepted }: Pick<RoundState, 'verified' | 'accepted'>,
  { contacts, routerActivity }: PollRecords,
  nowMs: number,
): KnownAbsences {
  const listed = listRouters(view, policy);
  const isExpected = (router: string): boolean => routerActivity.get(router).cluster === config.cluster;
  const expected = listed.length > 0 ? listed : eligibleRouters(view, config.cluster).filter(isExpected);
  const absent = expected.filter((router) => !accepted.has(router as PartyId));
  // A node that declined the round may have stopped since.
  const hasDeclined = (router: string): boolean =>
    routerActivity.findDecline(router) !== undefined &&
    (routerActivity.get(router).lastMs ?? 0) >= config.round_time_ms;
  const online = absent.filter((router) => hasDeclined(router) || contacts.get(router, nowMs).isConnected !== false);
  const declined = online.filter((router) => routerActivity.findDecline(router) !== undefined).sort();
  const possible = accepted.size + online.length - declined.length;
  const wasHopeless = absent.length > 0 && possible < config.min_participants_per_group * config.groups;
  return { round: config.round, declined, wasHopeless };
}

export const findAbsences = ({ absences }: AttendanceHistory, round: number): KnownAbsences | undefined =>
  absences?.find((entry) => entry.round === round);

/** Retains the first explanation of a round, so that a write can be repeated. */
export function addAbsences(before: AttendanceHistory, added: KnownAbsences): AttendanceHistory {
  if (findAbsences(before, added.round) || (added.declined.length === 0 && !added.wasHopeless)) return before;
  return { ...before, absences: [...(before.absences ?? []), added].slice(-MAX_EXPLAINED_ROUNDS) };
}

function describeContributions({ proposal }: PublishedRound): Map<string, RoundAttendance> {
  const { groups = [], excluded = [] } = proposal?.set ?? {};
  const contributions = new Map<string, RoundAttendance>();
  for (const { members } of groups) for (const { header } of members) contributions.set(header.router, 'included');
  for (const { router, reason } of excluded) contributions.set(router, reason === 'unusable' ? 'missed' : reason);
  return contributions;
}

function explainAbsence(
  earlier: RouterHistory,
  round: PublishedRound,
  { contacts, routerActivity }: PollRecords,
  nowMs: number,
): RoundAttendance {
  const { declines, mark } = routerActivity.get(earlier.router);
  if (hasJoinedLate(earlier, round, mark?.markMs)) return 'joined_late';
  if (contacts.get(earlier.router, nowMs).isConnected === false) return 'offline';
  if (declines) return 'declined';
  return round.headers.length >= round.verified.config.max_participants ? 'round_full' : 'missed';
}

/** Returns whether a new or replaced node lacks the start of the round's period. */
function hasJoinedLate(
  { router, hasContributed, attendance }: RouterHistory,
  { verified: { config, view } }: PublishedRound,
  markMs = 0,
): boolean {
  const { start_ms: startMs, round_time_ms: endMs } = config;
  if (startMs === undefined) return false;
  // A node that prepared a contribution has moved its mark to the end of the period.
  const lacksPeriod = markMs > startMs && markMs !== endMs;
  const hasNewCertificate = (view.certificates.get(router as PartyId)?.not_before_ms ?? 0) > startMs;
  // A renewal also yields a new certificate, and a short retention also causes a late mark.
  const isNew = !hasContributed && !attendance.includes('joined_late');
  return lacksPeriod ? isNew || hasNewCertificate : isNew && hasNewCertificate && markMs !== endMs;
}

const isAbsence = (attendance: RoundAttendance | null | undefined): boolean =>
  typeof attendance === 'string' && attendance !== 'included' && attendance !== 'joined_late';

interface Audience {
  /** The routers that may join the cluster now. */
  readonly eligible: readonly string[];
  /** The routers whose absence another condition already explains. */
  readonly explained: readonly string[];
  readonly isConnected: (router: string) => boolean;
  /** Whether the caller may see which routers are missing. The severity never depends on it. */
  readonly withNames: boolean;
}

export function checkRoundAttendance({ rounds, routers }: AttendanceHistory, audience: Audience): Condition[] {
  const round = rounds.at(-1);
  if (round === undefined) return [];
  const eligible = new Set(audience.eligible);
  const absent = routers.filter(({ router, attendance }) => eligible.has(router) && isAbsence(attendance.at(-1)));
  const isFailing = ({ router, hasContributed, attendance }: RouterHistory): boolean =>
    hasContributed &&
    attendance.slice(-2).every((entry) => entry === 'missed') &&
    audience.isConnected(router) &&
    !audience.explained.includes(router);
  const describe = (selected: readonly RouterHistory[]) => ({
    round,
    count: selected.length,
    names: audience.withNames ? selected.map(({ router }) => router).sort() : [],
  });
  const failing = absent.filter(isFailing);
  const conditions: Condition[] = failing.length > 0 ? [routersMissRounds(describe(failing))] : [];
  if (absent.length > failing.length) conditions.push(roundLacksRouters(describe(absent)));
  return conditions;
}
