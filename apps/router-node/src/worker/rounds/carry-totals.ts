/** Applies the rules for carried totals to a round's data (docs/design/protocol.md, "Carried totals"). */
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RoundConfig } from '@secagg/schema';
import { carryTotals, splitTotals } from '@secagg/schema/internal/layout/carried-totals';
import { carriesTotals } from '@secagg/schema/internal/layout/fields';
import { type CarriedTotals } from '../../store/observations/claims/carried-totals';
import { type ObservationStoreOptions } from '../messages';
import { type ChosenData } from './choose-data';

/**
 * Adds the totals that a round carries to the data's vector, and stores the period's own totals, in the caller's
 * transaction.
 * @throws SecaggError `policy` if the store lacks any totals that the round names for this node
 */
export function applyCarrying(
  table: CarriedTotals,
  { config: settings, identity }: ObservationStoreOptions,
  config: RoundConfig,
  { vector, unscaled, pairLimit }: Pick<ChosenData, 'vector' | 'unscaled' | 'pairLimit'>,
  nowMs: number,
): void {
  const { cluster, layout, start_ms: startMs } = config;
  if (startMs === undefined || !carriesTotals(layout.fields)) return;
  // A limit per requester cannot be applied to totals.
  const retains = settings.requestsPerRequester === undefined;
  const canCarry = retains && !table.isCarrying;
  const own = unscaled ?? { totals: vector, isRounded: false };
  const totals = splitTotals(layout, startMs, own);
  carryTotals(config, vector, own, {
    router: identity.id,
    pairLimit,
    getRetained: (round) => (canCarry ? table.get(roundKey(cluster, round), layout, nowMs) : undefined),
  });
  if (retains) table.put(config, totals);
}
