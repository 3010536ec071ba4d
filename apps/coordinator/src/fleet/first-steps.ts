import { type Due } from '@secagg/client';
import { type CoordinatorState } from '@secagg/protocol';
import { formatNames, toDue } from './due';
import { listRosterRouters } from './routers';

/** The problems that every fleet has until its nodes are admitted. */
const CONSEQUENCES = [
  'members_unknown',
  'too_few_candidates',
  'no_epoch',
  'roster_too_small',
  'schedule',
  'no_periods',
];

/**
 * If the fleet still waits for its first nodes, replaces the consequences with one step.
 * @param needed The number of routers that a round needs.
 */
export function withFirstSteps({ view, latestRound }: CoordinatorState, needed: number, due: Due[]): Due[] {
  const routers = listRosterRouters(view).length;
  const isForming = latestRound.size === 0 && due.some(({ reason }) => reason === 'members_unknown');
  if (routers > 0 && !isForming) return due;
  const { committee, clusters } = view.policy;
  const named = new Set([...committee.candidates, ...clusters.flatMap(({ members }) => members)]);
  const absent = [...named].filter((id) => !view.certificates.has(id));
  const admitted =
    routers === 0
      ? 'no router has been admitted yet'
      : `${routers} ${routers === 1 ? 'router has' : 'routers have'} joined`;
  const step = toDue({
    reason: routers === 0 ? 'no_routers' : 'fleet_forming',
    severity: 'broken',
    detail:
      `${admitted}, and a round needs ${needed}` +
      (absent.length > 0 ? `; the nodes that have yet to join include ${formatNames(absent)}` : ''),
    action:
      'let each node join while `secagg fleet maintain` runs; `secagg routers invite NAME --preapprove` issues a missing invitation',
    command: 'secagg join URL INVITATION --start',
  });
  return [step, ...due.filter(({ reason }) => !CONSEQUENCES.includes(reason))];
}
