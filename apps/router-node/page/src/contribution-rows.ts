/** Combines the node's rounds with the periods of its account. */
import { type RouterNodeStatus } from '@secagg/client';

type Participation = RouterNodeStatus['participations'][number];

export interface ContributionRow {
  /** Null for a period that no round is known to have covered. */
  readonly round: number | null;
  /** Undefined if the node did not join the round. */
  readonly state: Participation['state'] | undefined;
  /** The end of the period, and the outcomes of its requests. An aborted round has no period. */
  readonly period: { readonly until: string | null; readonly summary: string } | undefined;
}

/** The status lists this many participations. */
const MAX_ROWS = 20;

/** Returns the latest row first. It includes the periods without a contribution, if they had requests. */
export function listContributionRows({
  participations,
  account,
}: Pick<RouterNodeStatus, 'participations' | 'account'>): ContributionRow[] {
  const pending = [...participations];
  const rows: ContributionRow[] = [];
  const addRoundsAbove = (limit: number): void => {
    for (; pending.length > 0 && pending[0].round > limit; pending.shift())
      rows.push({ round: pending[0].round, state: pending[0].state, period: undefined });
  };
  for (const period of account?.periods ?? []) {
    const { round, requests } = period;
    if (round !== null) addRoundsAbove(round);
    const state = pending[0]?.round === round ? pending.shift()?.state : undefined;
    if (state || requests > 0) rows.push({ round, state, period });
  }
  addRoundsAbove(0);
  return rows.slice(0, MAX_ROWS);
}
