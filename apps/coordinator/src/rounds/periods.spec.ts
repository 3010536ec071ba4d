import { randomBytes } from 'node:crypto';
import { LocalFleet, pastRounds } from '@secagg/protocol';
import { createSignedLayout } from '@secagg/schema/internal';
import { type ClusterPlan } from '../cluster-config';
import { RouterActivity } from '../fleet/routers';
import { findNextPeriod } from './periods';

const HOUR_MS = 3_600_000;

/** Returns the start for a cluster of four routers whose last announcement was at time 50. */
function findStart(marks: readonly (number | undefined)[], publishedMs?: number): number | undefined {
  const { cluster, coordinator, routers } = new LocalFleet({
    routers: 4,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: Date.UTC(2026, 0, 1),
    cluster: { periods: { min_ms: 6 * HOUR_MS }, layout: createSignedLayout(), privacy_units: ['request'] },
  });
  const { state } = coordinator;
  const published = publishedMs !== undefined && { period: { endMs: publishedMs, participants: 4 } };
  state.pastRounds.set(cluster, { ...pastRounds(state, cluster), announcedAtMs: 50, ...published });
  const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;
  return findNextPeriod(state, plan, new Map(marks.map((mark, i) => [routers[i].identity.id, mark])))?.startMs;
}

describe('the start of the next period', () => {
  it.each([
    ['is unknown with half of the routers', [1, 2], undefined, undefined],
    ['includes nodes that were created together', [1, 2, 3, 4], undefined, 4],
    ['excludes a node that was created much later', [1, 2, 3, HOUR_MS], undefined, 3],
    ['is the last publication if enough nodes accept it', [1, 40, 40, 45], 40, 40],
    ['follows an undecided round', [40, 50, 50, 50], 40, 50],
    ['is the last announcement if nodes lack the new policy', [undefined, undefined, undefined], undefined, 50],
  ])('%s', (_, marks, publishedMs, expected) => {
    expect(findStart(marks, publishedMs)).toBe(expected);
  });
});

it('ignores a forged later mark while the node polls', () => {
  const activity = new RouterActivity();
  activity.recordPoll('router', 'cluster', undefined, 1000);
  for (const markMs of [5, 999]) activity.recordMark('router', { markMs, atMs: 1000 });
  expect(activity.listMarks('cluster', 1000).get('router')).toBe(5);
});
