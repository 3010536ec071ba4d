/** Determines from the test's own record of its batches what a round with carried totals must contain. */
import { type RoundConfig, signalKey } from '@secagg/schema';
import { type CarriedValue } from '@secagg/schema/internal/layout/spans';
import { type Backlog, type Batch } from './backlog';
import { getSlotKey, SHARED_PAIR } from './terms';

/** The earlier batches of which a round repeats a part. */
export interface CarriedBatches {
  /** The round has the requests of their slots. */
  readonly slots: readonly Batch[];
  /** The round has their requests of the shared pair. */
  readonly requests: readonly Batch[];
  /** The round has their scores. */
  readonly scores: readonly Batch[];
}

export const NO_CARRIED_BATCHES: CarriedBatches = { slots: [], requests: [], scores: [] };

/**
 * Lists the batches that the participants must have carried, and records that attempt.
 * @param routers the number of routers on the roster
 */
export function attributeCarried(
  backlog: Backlog,
  { carried, layout }: Pick<RoundConfig, 'carried' | 'layout'>,
  participants: readonly string[],
  routers: number,
): { readonly batches: CarriedBatches; readonly problems: string[] } {
  const rounds = (carried?.rounds ?? []).map(({ round, without = [] }) => ({
    round,
    suppliers: participants.filter((router) => !without.some((id) => id === router)),
  }));
  const problems = rounds
    .filter(({ suppliers }) => 4 * suppliers.length < 3 * routers)
    .map(({ round, suppliers }) => `only ${suppliers.length} of ${routers} routers carry round ${round}`);
  const select = (value: CarriedValue, getPair: (batch: Batch) => typeof SHARED_PAIR): Batch[] =>
    backlog.batches.filter((batch) => {
      const key = signalKey(getPair(batch).model, getPair(batch).task);
      const length = carried?.keys.find((entry) => layout.keys[entry.key] === key)?.[value] ?? 0;
      const span = rounds.slice(rounds.length - length);
      if (!span.some(({ round, suppliers }) => round === batch.publishedIn && suppliers.includes(batch.router)))
        return false;
      const part = `the ${value} of ${key} in batch ${batch.id}`;
      if (backlog.carriedParts.has(part)) problems.push(`${part} have a third attempt`);
      backlog.carriedParts.add(part);
      return true;
    });
  const batches = {
    slots: select('requests', ({ router, slot }) => getSlotKey(router, slot)),
    requests: select('requests', () => SHARED_PAIR),
    scores: select('scores', () => SHARED_PAIR),
  };
  return { batches, problems };
}
