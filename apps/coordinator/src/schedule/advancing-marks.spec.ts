import { randomBytes } from 'node:crypto';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type ClusterPlan } from '../cluster-config';
import { RouterActivity } from '../fleet/router-activity';
import { checkAdvancingMarks } from './advancing-marks';

const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 1);

const { cluster, coordinator } = new LocalFleet({
  routers: 4,
  committee: { size: 1, threshold: 1 },
  random: randomBytes,
  nowMs: START_MS,
  cluster: { periods: { min_ms: 6 * HOUR_MS }, layout: createSignedLayout(), privacy_units: ['request'] },
});
const plan = { cluster, minParticipantsPerGroup: 2 } as ClusterPlan;

/** Returns a node's mark at a time. Both are in hours since the start. */
type Node = (hours: number) => number;

const steady: Node = () => 0;
const retains =
  (retention: number): Node =>
  (hours) =>
    Math.max(0, hours - retention);
const changesTasksEvery =
  (interval: number): Node =>
  (hours) =>
    hours - (hours % interval);

/** Lets the nodes poll every minute, and returns the details that the status shows at the end. */
function listDetails(hours: number, nodes: readonly Node[], { withNames = true, roundAtHours = 0 } = {}): string[] {
  const activity = new RouterActivity();
  for (let minute = 0; minute <= 60 * hours; minute++)
    for (const [index, getMark] of nodes.entries()) {
      const atMs = START_MS + minute * 60_000;
      activity.recordPoll(`router-${index}`, cluster, undefined, atMs);
      activity.recordMark(`router-${index}`, { markMs: START_MS + getMark(minute / 60) * HOUR_MS, atMs });
    }
  const past = { ...pastRounds(coordinator.state, cluster), announcedAtMs: START_MS + roundAtHours * HOUR_MS };
  const state = { ...coordinator.state, pastRounds: new Map([[cluster, past]]) };
  return checkAdvancingMarks(state, plan, activity, withNames, START_MS + hours * HOUR_MS).map(({ detail }) => detail);
}

describe('when two of four nodes retain two hours of a six-hour period', () => {
  const nodes = [steady, steady, retains(2), retains(2)];

  it('names them once their marks have advanced for a period', () => {
    expect(listDetails(7.9, nodes)).toEqual([]);
    expect(listDetails(8.1, nodes)).toEqual([expect.stringMatching(/2 nodes retain .*: router-2, router-3$/)]);
  });

  it('names them only to authorised callers', () => {
    expect(listDetails(9, nodes, { withNames: false })).toEqual([expect.not.stringContaining('router-')]);
  });

  it('reports nothing within a period of the last round', () => {
    expect(listDetails(9, nodes, { roundAtHours: 4 })).toEqual([]);
  });
});

it.each<[string, Node[]]>([
  ['the other nodes suffice', [steady, steady, steady, retains(2)]],
  ['a deferral outlasts a retention that covers the period', [12, 12, 12, 12].map(retains)],
  ['the tasks keep changing', [4, 4, 4, 4].map(changesTasksEvery)],
  ['a change of tasks delays the other nodes', [...[4, 4, 4].map(changesTasksEvery), retains(2)]],
  ['two nodes have just joined', [steady, steady, ...[22, 22].map(changesTasksEvery)]],
])('reports nothing if %s', (_, nodes) => {
  expect(listDetails(23, nodes)).toEqual([]);
});
