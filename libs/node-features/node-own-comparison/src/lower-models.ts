/** Finds the models whose success rate or quality is clearly lower at this gateway than at the other members. */
import { splitSignalKey } from '@secagg/schema';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { type OwnDifference } from '@secagg/schema/internal/own-values';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { listDifferences } from './compare-with-others';
import { type LowerModel } from './conditions';

/** This is one day at the default interval, so the note clears within a day of a fix. */
export const COMPARED_ROUNDS = 4;
const MAX_MODELS = 50;
/** Every round tests every model. With three standard errors, 1% of the statuses of equal members had the note. */
export const MIN_ERRORS = 4;
/**
 * The whole 95% interval must show at least this loss. Members always differ a little, so enough traffic would
 * otherwise give half of them a note.
 */
const MIN_LOSSES = { success_rate: 0.01, quality_score: 0.02 };
const QUANTITIES = ['success_rate', 'quality_score'] as const;

/**
 * Checks the gateway's busiest models, and returns them in that order.
 * @param rounds compatible rounds, latest first
 * @param readPart returns the gateway's vector, or undefined if the round's sums have none
 */
export function listLowerModels<Round extends PoolableRound>(
  rounds: readonly Round[],
  readPart: (round: Round) => Float64Array | undefined,
): LowerModel[] {
  const parts = new Map(rounds.map((round) => [round, readPart(round)]));
  return listBusiestModels(parts).flatMap((model) => {
    const differences = listDifferences(model, rounds, (round) => parts.get(round), QUANTITIES);
    const measures = QUANTITIES.filter((quantity) => isLower(differences[quantity], MIN_LOSSES[quantity]));
    return measures.length > 0 ? { model, measures } : [];
  });
}

function isLower(difference: OwnDifference | undefined, minLoss: number): boolean {
  if (!difference?.is_clear || difference.high === null) return false;
  const error = (difference.high - difference.value) / 2;
  return difference.high < -minLoss && difference.value < -MIN_ERRORS * error;
}

export function listBusiestModels(parts: ReadonlyMap<PoolableRound, Float64Array | undefined>): string[] {
  const unitsByModel = new Map<string, number>();
  for (const [{ layout }, part] of parts) {
    const samples = layout.fields.findIndex(({ name }) => name === 'samples');
    for (const [k, key] of layout.keys.entries()) {
      const units = part?.[k * layout.fields.length + samples] ?? 0;
      if (units <= 0 || isWatchKey(key)) continue;
      const { model } = splitSignalKey(key);
      unitsByModel.set(model, (unitsByModel.get(model) ?? 0) + units);
    }
  }
  const sorted = [...unitsByModel].sort(([, a], [, b]) => b - a);
  return sorted.slice(0, MAX_MODELS).map(([model]) => model);
}
