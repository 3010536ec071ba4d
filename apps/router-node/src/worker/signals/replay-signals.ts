/** Submits a sample of signals to a store in memory, which each round empties. */
import { hash } from 'node:crypto';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type Condition } from '@secagg/conditions/condition';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type SignalOutcome, type SignalReplay, type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { SecaggError } from '@secagg/schema';
import { selectPairs, type SignalWarning } from '@secagg/schema/internal/layout/signal-report';
import { addTotals, type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { toWarning } from '../../conditions/reader';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { acceptSignal } from './accept-signal';
import { describeSignals } from './describe-signals';

const ROUND_KEY = 'sample/1';
/** The time of a replay depends on the length of the signals' text more than on their number. */
const CHARACTERS_PER_REPORT = 1_000_000;

/** @param onProgress receives the number of signals that have been replayed, unless the sample is small */
export async function replaySignals(
  request: SignalReplayRequest,
  onProgress: (signals: number) => void,
): Promise<SignalReplay> {
  const { signals, settings, cluster, periodMs, intervalMs, signedLayout, roundLayout } = request;
  let nowMs = signals[0].atMs;
  const tables = openObservationTables({
    dataDir: null,
    cluster,
    hash: (text) => hash('sha256', text),
    now: () => nowMs,
  });
  try {
    tables.periods.setTerms({ minMs: periodMs, layout: signedLayout });
    tables.buckets.set(signedLayout.pairs);
    const rules = { ...settings, aliases: createAliases(NO_ALIASES) };
    const getPeriod = (index: number): number => Math.floor((signals[index].atMs - signals[0].atMs) / intervalMs);
    const outcomes: SignalOutcome[] = [];
    const rounds: Rounds = { totals: [], counted: 0, warnings: [], notes: [] };
    let unreported = 0;
    for (const [index, { body, atMs }] of signals.entries()) {
      nowMs = atMs;
      outcomes.push(submit(() => acceptSignal(tables, { body: Buffer.from(body) }, rules, nowMs)));
      if (index === signals.length - 1 || getPeriod(index + 1) > getPeriod(index))
        addRound(rounds, tables, roundLayout, nowMs);
      unreported += body.length;
      if (unreported >= CHARACTERS_PER_REPORT) {
        unreported = 0;
        onProgress(index + 1);
      }
      // The database driver frees its memory only between tasks.
      await yieldToEventLoop();
    }
    return { outcomes, ...rounds };
  } finally {
    tables.close();
  }
}

interface Rounds {
  totals: SignalTotals[];
  counted: number;
  warnings: SignalWarning[];
  notes: SignalWarning[];
}

function submit(accept: () => number | 'retry'): SignalOutcome {
  try {
    return accept() === 'retry' ? 'retry' : 'accepted';
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    return error.details.reason === 'retry' ? 'retry' : { rejection: error.message };
  }
}

function addRound(
  rounds: Rounds,
  tables: ObservationTables,
  layout: SignalReplayRequest['roundLayout'],
  nowMs: number,
): void {
  const { localSignal } = tables;
  const state = describeSignals(tables, layout, nowMs);
  const matched = addTotals([localSignal.sumWaiting()], createRoundMatcher(layout));
  tables.transaction(() => {
    localSignal.takeAll(ROUND_KEY);
    localSignal.remove(ROUND_KEY);
  });
  rounds.totals.push(selectPairs(matched, layout, true));
  rounds.counted += state?.counted ?? 0;
  rounds.warnings = addNew(rounds.warnings, state?.warnings);
  rounds.notes = addNew(rounds.notes, state?.notes);
}

const addNew = (known: readonly SignalWarning[], conditions: readonly Condition[] = []): SignalWarning[] => [
  ...known,
  ...conditions.filter(({ reason }) => !known.some(({ code }) => code === reason)).map(toWarning),
];
