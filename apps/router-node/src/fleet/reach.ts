/**
 * Lets a node rejoin a fleet whose numbers have moved out of its reach (docs/design/protocol.md, "Numbers and
 * backups"). The owner's setting only widens the upper limit, so the node still never answers a number twice.
 */
import { isWithinReach, MAX_FIRST_NUMBER } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type NumberGap } from '../conditions/number-conditions';
import { type Config, named } from '../config';
import { type Node } from '../node';

interface RoleJournal {
  readonly state: { readonly reachFrom?: number };
  append(events: readonly { readonly type: 'reach-extended'; readonly from: number }[]): void;
}

/** Copies the setting `reachFrom` into the state of a role, where the protocol's checks read it. */
export function applyReach({ config, log }: Pick<Node, 'config' | 'log'>, journal: RoleJournal): void {
  const { reachFrom: from = 0 } = config;
  if (from === (journal.state.reachFrom ?? 0)) return;
  journal.append([{ type: 'reach-extended', from }]);
  if (from > 0)
    log.warn({ reach_from: from }, `accepting distant round and epoch numbers, because ${named('reachFrom')} is set`);
}

/**
 * Returns the gap if the node must reject a number as too low or too high. Ignores a number that `reachFrom` cannot
 * cover, because no honest coordinator uses it.
 * @param highest the highest number that the node has accepted, or 0 if there is none
 */
export function findGap(
  kind: NumberGap['kind'],
  offered: number,
  highest: number,
  { reachFrom = 0 }: Pick<Config, 'reachFrom'>,
): NumberGap | undefined {
  const isDistant = offered <= MAX_FIRST_NUMBER && highest > 0 && !isWithinReach(offered, Math.max(highest, reachFrom));
  return offered <= highest || isDistant ? { kind, offered, highest } : undefined;
}
