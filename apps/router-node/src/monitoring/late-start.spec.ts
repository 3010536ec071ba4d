import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { predictLateStart } from './late-start';

const MINUTE_MS = 60_000;
const PERIOD_MINUTES = 360;
const toTime = (minutes: number): string => new Date(minutes * MINUTE_MS).toISOString();

/** Predicts for the last router. @param admissions the minute at which each router was admitted */
function predict(admissions: number[], nextRound?: number): boolean {
  const certificates = admissions.map((minutes, serial) => ({
    id: `router-${serial}`,
    serial,
    roles: ['router'],
    not_before_ms: minutes * MINUTE_MS,
  }));
  const view = {
    policy: { clusters: [{ cluster: 'c', members: [], min_participants_per_group: 3 }] },
    certificates: new Map(certificates.map((certificate) => [certificate.id, certificate])),
    revoked: new Set(),
  } as unknown as FleetView;
  const own = admissions[admissions.length - 1];
  return predictLateStart(view, {
    id: `router-${admissions.length - 1}`,
    cluster: 'c',
    periods: { mark: toTime(own), min_ms: PERIOD_MINUTES * MINUTE_MS },
    results: { next_at: toTime(nextRound ?? own + PERIOD_MINUTES) },
  } as never);
}

it.each([
  ['joins hours after enough founders', [0, 0, 1, 2, 3, 180], true],
  ['joins within ten minutes of the founders', [0, 0, 1, 2, 3, 12], false],
  ['completes the minimum of routers', [0, 0, 180], false],
  ['joins with another router that the quorum needs', [0, 0, 0, 0, 179, 180], false],
  ['joined before the others', [180, 180, 180, 0], false],
])('judges a node that %s', (_, admissions, isLate) => expect(predict(admissions)).toBe(isLate));

it('expects to skip a round that is due before a full period', () => {
  expect([predict([0, 0, 0, 0], 100), predict([0, 0, 0, 0], 360)]).toEqual([true, false]);
});
