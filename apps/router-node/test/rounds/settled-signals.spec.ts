/** Precomputed data may wait for another round only if its contribution can never be decrypted. */
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { type ObservationTables, openObservationTables } from '../../src/store/observations/observation-tables';

interface Input {
  readonly addAndTake: (roundKey: string) => void;
  readonly isWaiting: () => boolean;
}

const RETURNS: Record<ClaimOutcome, boolean> = { unused: true, published: false, abandoned: false };
const catalogue = { keys: ['m:t'] };
const signal = sumRequestSignal({ reward_signals: { 'm:t': { success_rate: 1, avg_latency: 1, total_samples: 5 } } });
let tables: ObservationTables;

const INPUTS: Record<string, Input> = {
  'a signal': {
    addAndTake(roundKey) {
      tables.localSignal.add({ ...signal, endMs: 1 });
      tables.localSignal.take(roundKey, catalogue, {} as never, 1);
    },
    isWaiting: () => tables.localSignal.hasData(catalogue),
  },
  "a period's signal": {
    addAndTake(roundKey) {
      tables.periods.setTerms({ minMs: 60_000, layout: createSignedLayout({ input: 'signals' }) });
      tables.localSignal.add({ ...signal, endMs: 1 });
      tables.localSignal.takeAll(roundKey);
    },
    isWaiting: () => tables.localSignal.sumPeriod(0).totals !== undefined,
  },
  'a vector': {
    addAndTake(roundKey) {
      tables.localVector.put({ after: 0, values: Float64Array.of(1) }, 1);
      tables.localVector.take(roundKey);
    },
    isWaiting: () => tables.localVector.waiting(0, 9) !== undefined,
  },
};

function settle(roundKey: string, outcome: ClaimOutcome): void {
  tables.claims.put({ roundKey, observations: 0 });
  expect(tables.claims.settleNextChunk(roundKey, outcome)).toBe(true);
}

beforeEach(() => {
  tables = openObservationTables({ dataDir: null, hash: (id) => id, now: () => 1 });
});
afterEach(() => tables.close());

describe.each(Object.entries(INPUTS))('%s that a round has claimed', (_, { addAndTake, isWaiting }) => {
  beforeEach(() => addAndTake('cluster/1'));

  it.each(Object.entries(RETURNS))('waits again after the outcome %s: %p', (outcome, returns) => {
    settle('cluster/1', outcome as ClaimOutcome);
    expect(isWaiting()).toBe(returns);
  });

  it.each(['published', 'abandoned'] as const)('cannot return later if the round was %s', (outcome) => {
    settle('cluster/1', outcome);
    settle('cluster/1', 'unused');
    expect(isWaiting()).toBe(false);
  });

  it('does not return when another round aborts', () => {
    settle('cluster/2', 'unused');
    expect(isWaiting()).toBe(false);
  });
});
