/** Submits a sample of signals to a temporary store, which a round empties after each period. */
import { hash } from 'node:crypto';
import { type Condition } from '@secagg/conditions';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type SignalOutcome, type SignalReplay, type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { SecaggError } from '@secagg/schema';
import { addTotals, selectPairs, type SignalWarning } from '@secagg/schema/internal';
import { toWarning } from '../../conditions/reader';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { acceptSignal } from './accept-signal';
import { describeSignals } from './describe-signals';

const ROUND_KEY = 'sample/1';

export function replaySignals(request: SignalReplayRequest): SignalReplay {
  const { dataDir, signals, settings, cluster, periodMs, signedLayout, roundLayout } = request;
  let nowMs = signals[0].atMs;
  const tables = openObservationTables({ dataDir, cluster, hash: (text) => hash('sha256', text), now: () => nowMs });
  try {
    tables.periods.setTerms({ minMs: periodMs, layout: signedLayout });
    // With periods, the quota of unlisted pairs does not apply.
    const rules = { ...settings, aliases: createAliases(NO_ALIASES), maxUnlistedObservations: 0 };
    const getPeriod = (index: number): number => Math.floor((signals[index].atMs - signals[0].atMs) / periodMs);
    const outcomes: SignalOutcome[] = [];
    let rounds: Rounds = { totals: addTotals([]), counted: 0, warnings: [], notes: [] };
    for (const [index, { body, atMs }] of signals.entries()) {
      nowMs = atMs;
      outcomes.push(submit(() => acceptSignal(tables, { body: Buffer.from(body) }, rules, nowMs)));
      if (index === signals.length - 1 || getPeriod(index + 1) > getPeriod(index))
        rounds = addRound(rounds, tables, roundLayout, nowMs);
    }
    return { outcomes, ...rounds };
  } finally {
    tables.close();
  }
}

type Rounds = Omit<SignalReplay, 'outcomes'>;

function submit(accept: () => number | 'retry'): SignalOutcome {
  try {
    return accept() === 'retry' ? 'retry' : 'accepted';
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    return error.details.reason === 'retry' ? 'retry' : { rejection: error.message };
  }
}

function addRound(
  earlier: Rounds,
  tables: ObservationTables,
  layout: SignalReplayRequest['roundLayout'],
  nowMs: number,
): Rounds {
  const { localSignal } = tables;
  const state = describeSignals(tables, layout, nowMs);
  const matched = addTotals([localSignal.sumWaiting()], createRoundMatcher(layout));
  tables.transaction(() => {
    localSignal.takeAll(ROUND_KEY);
    localSignal.remove(ROUND_KEY);
  });
  return {
    totals: addTotals([earlier.totals, selectPairs(matched, layout, true)]),
    counted: earlier.counted + (state?.counted ?? 0),
    warnings: addNew(earlier.warnings, state?.warnings),
    notes: addNew(earlier.notes, state?.notes),
  };
}

const addNew = (known: readonly SignalWarning[], conditions: readonly Condition[] = []): SignalWarning[] => [
  ...known,
  ...conditions.filter(({ reason }) => !known.some(({ code }) => code === reason)).map(toWarning),
];
