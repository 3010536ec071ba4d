/** Lists the steps that lead a cluster to its first usable result. */
import { type ListedRound, type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { type TriggeredCluster } from '../cluster-config';
import { type ClusterHealth } from './health';

type Steps = NonNullable<Overview['clusters'][number]['first_steps']>;

interface Facts extends Pick<ClusterHealth, 'policy' | 'canStart' | 'isBlocked'> {
  readonly planned: TriggeredCluster | undefined;
  readonly latest: ListedRound | undefined;
  /** The round whose result is being served. It has no values only if no other round has any. */
  readonly published: ListedRound | undefined;
  /** The commands that report example traffic to a local fleet. */
  readonly trafficCommands: readonly string[];
}

function describeInput({ plan }: TriggeredCluster, { policy, trafficCommands }: Facts): Steps[number] {
  if (plan.vector) return { text: 'submit a vector to each node' };
  const isSignal = policy.layout?.input === 'signals';
  const text =
    `${isSignal ? 'send reward signals' : 'report traffic'} to the nodes, ` +
    'because a round without data spends privacy budget and publishes no values';
  if (trafficCommands.length > 0) return { text, examples: [...trafficCommands] };
  return { text: isSignal ? text : `${text}. Each node's page shows how to connect a gateway` };
}

function describeRound({ trigger }: TriggeredCluster, { policy: { cluster }, latest, canStart }: Facts): Steps[number] {
  if (latest?.finished_at === null)
    return {
      text: `wait for round ${latest.round}, which is in progress`,
      command: ['round', 'status', '--cluster', cluster, '--round', String(latest.round)],
    };
  if (trigger.kind !== 'manual')
    return { text: 'check again after the next round, which starts automatically', command: ['status'] };
  return canStart
    ? { text: 'start a round', command: ['round', 'start', '--cluster', cluster, '--wait'] }
    : { text: 'check again later, because a round cannot start yet', command: ['status'] };
}

/** Returns undefined once the cluster has a usable result, and while a problem blocks it, whose remedy comes first. */
export function listFirstSteps(facts: Facts): Steps | undefined {
  const { planned, published, isBlocked } = facts;
  if (!planned || isBlocked || (published?.result?.keys ?? 0) > 0) return undefined;
  return [describeInput(planned, facts), describeRound(planned, facts)];
}
