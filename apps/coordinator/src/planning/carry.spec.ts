import { randomBytes } from 'node:crypto';
import { type Decline } from '@secagg/conditions/declines';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { nameFields } from '@secagg/schema/internal/layout/fields';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type RoundRange } from '@secagg/schema/internal/messages/round-list';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type ClusterPlan } from '../cluster-config';
import { planCarrying } from './carry';

/** The first round of a week. Rounds 1 to 3 took place on the three days before it. */
const NOW_MS = Date.UTC(2027, 0, 7, 12);
const getTime = (round: number): number => NOW_MS - (4 - round) * DAY_MS;
const minimum = { routers: 3, requests: 400, measures: {} };
const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 1000, quotas: true, minimum, carry: true } });

interface Situation {
  /** The rounds that the first routers have retained. The others have all three. */
  readonly retained?: readonly RoundRange[][];
  readonly absent?: { readonly count: number; readonly ids: readonly number[] };
  readonly declines?: readonly Decline[];
  readonly restoredAtMs?: number;
  readonly maxParticipants?: number;
}

/** Returns the minimum of a round among eight routers, and each carried round with the number of routers that lack it. */
function plan({ retained = [], declines = [], absent, restoredAtMs, maxParticipants = 100 }: Situation = {}): [
  number,
  string[],
] {
  const { cluster, coordinator, routers } = new LocalFleet({
    routers: 8,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: NOW_MS,
    policy: { protocol_versions: RECOMMENDED_FLEET_TERMS.protocol_versions },
    cluster: { layout, privacy_units: ['request'], periods: { min_ms: DAY_MS / 4 } },
  });
  const { state } = coordinator;
  const ids = routers.map(({ identity }) => identity.id);
  const span = { afterRound: 0, sinceMs: getTime(0) };
  state.pastRounds.set(cluster, {
    ...pastRounds(state, cluster),
    period: { endMs: getTime(3), participants: 8 },
    spans: {
      fields: nameFields(buildSignedFields(layout)),
      rounds: [1, 2, 3].map((round) => ({ round, startMs: getTime(round - 1), endMs: getTime(round) })),
      spans: { 'm:general': { requests: span, scores: span } },
    },
    ...(absent && {
      aborted: {
        atMs: 0,
        contributions: 6,
        followsFailure: false,
        absent: { ...absent, ids: absent.ids.map((i) => ids[i]) },
      },
    }),
  });
  Object.assign(state.numbering, { restoredAtMs });
  const marks = new Map(
    ids.map((id, i) => [
      id,
      { markMs: getTime(3), decline: declines.at(i), retained: retained[i] ?? [[1, 3] as const] },
    ]),
  );
  const requested = {
    cluster,
    keys: [],
    fields: [],
    privacy: { unit: 'request' },
    minParticipantsPerGroup: 6,
    maxParticipants,
  };
  const planned = planCarrying(state, requested as unknown as ClusterPlan, { marks, durationMs: 1000, nowMs: NOW_MS });
  const rounds = planned.carried?.rounds.map(({ round, without = [] }) => `${round}-${without.length}`) ?? [];
  return [planned.minParticipantsPerGroup, rounds];
}

it.each<[string, Situation, number, string[]]>([
  ['carries every round that all routers have', {}, 6, ['1-0', '2-0', '3-0']],
  ['needs one more router for a new member', { retained: [[]] }, 7, ['1-1', '2-1', '3-1']],
  ['counts the routers that lack a round separately', { retained: [[[2, 3]], [[1, 2]]] }, 7, ['1-1', '2-0', '3-1']],
  ['omits a round that over a quarter lacks', { retained: [[[2, 3]], [[2, 3]], [[2, 3]]] }, 6, ['2-0', '3-0']],
  ['carries nothing if over a quarter has nothing', { retained: [[], [], []] }, 6, []],
  ['carries nothing if the round could not hold its minimum', { retained: [[]], maxParticipants: 6 }, 6, []],
  [
    'does not wait again for an absent router',
    { retained: [[]], absent: { count: 1, ids: [0] } },
    6,
    ['1-0', '2-0', '3-0'],
  ],
  ['does not wait for a router without consent', { retained: [[]], declines: ['consent'] }, 6, ['1-0', '2-0', '3-0']],
  [
    'carries nothing if it would need an exhausted router',
    { retained: [[]], declines: ['limits', 'budget', 'budget'] },
    6,
    [],
  ],
  ['carries nothing after over a quarter has declined', { absent: { count: 3, ids: [0, 1, 2] } }, 6, []],
  ['carries nothing if some absent routers are unknown', { absent: { count: 2, ids: [0] } }, 6, []],
  ['omits the rounds before a restore', { restoredAtMs: getTime(2) + 1 }, 6, ['3-0']],
])('%s', (_, situation, expectedMinimum, rounds) => expect(plan(situation)).toEqual([expectedMinimum, rounds]));
