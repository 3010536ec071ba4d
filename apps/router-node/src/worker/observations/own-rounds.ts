/**
 * Reviews the published rounds that included this node. Only the status may use the findings, because they depend on
 * the node's values without noise.
 */
import { type Condition } from '@secagg/conditions';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol';
import { splitSignalKey } from '@secagg/schema';
import { isClosed, isWatchKey, type PairMinimum } from '@secagg/schema/internal';
import { type ContributedPairs } from '../../store/observations/contributed-pairs';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { requestsEncrypted } from './contribution-conditions';
import { checkAgainstFleet } from './fleet-differences';
import { LastResult } from './last-result';
import { checkMeasureShares } from './measure-shares';

interface Findings {
  readonly warnings: readonly Condition[];
  readonly notes: readonly Condition[];
}

export class OwnRounds {
  private readonly findings = new LastResult<Findings>();

  constructor(private readonly tables: Pick<ObservationTables, 'buckets' | 'contributed'>) {}

  /** @param rounds the verified rounds, latest first */
  review(rounds: readonly KnownRound[]): Findings {
    const { contributed, buckets } = this.tables;
    const { signed } = buckets;
    return this.findings.get([rounds.map(({ round }) => round), contributed.listIds(), signed], () => ({
      // Without a limit per pair, one router with wrong units could cause a warning at all the others.
      warnings: signed ? checkAgainstFleet(rounds, contributed) : [],
      notes: [...checkClosedPairs(rounds, contributed, signed?.minimum), ...checkMeasureShares(rounds, contributed)],
    }));
  }
}

/** Reports the requests that remained encrypted in the latest round that included this node. */
export function checkClosedPairs(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
  minimum: PairMinimum | undefined,
): Condition[] {
  const latest = rounds.find(({ isOurs }) => isOurs);
  if (latest?.source.kind !== 'sums') return [];
  const { cluster, round, layout, source } = latest;
  const pairs = (contributed.get(roundKey(cluster, round)) ?? []).flatMap(({ index, units }) => {
    const key = layout.keys[index];
    if (isWatchKey(key)) return [];
    const { model } = splitSignalKey(key);
    return { key, model, requests: units[0] / layout.fields[0].scale, isOpen: !isClosed(layout, source.sums, index) };
  });
  const openModels = new Set(pairs.filter(({ isOpen }) => isOpen).map(({ model }) => model));
  const closed = pairs.filter(({ isOpen }) => !isOpen);
  const requestsByName = new Map<string, number>();
  for (const { key, model, requests } of closed) {
    const name = openModels.has(model) ? key : model;
    requestsByName.set(name, (requestsByName.get(name) ?? 0) + requests);
  }
  const count = (some: typeof pairs): number => Math.round(some.reduce((sum, { requests }) => sum + requests, 0));
  if (count(closed) === 0) return [];
  const names = [...requestsByName].sort(([, a], [, b]) => b - a).map(([name]) => name);
  return [requestsEncrypted({ round, names, lost: count(closed), total: count(pairs), minimum })];
}
