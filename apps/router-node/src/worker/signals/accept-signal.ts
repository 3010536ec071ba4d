/**
 * Validates and stores the body of `PUT /v1/signal`, on the observation store's thread.
 *
 * The node cannot see a signal's requests, so the producer clips each one and declares the bound. A bound in the node's
 * configuration would not be enough, because the coordinator can choose a round's layout.
 */
import { type Aliases } from '@secagg/gateway-formats/aliases';
import { quoteBareNumbers } from '@secagg/gateway-formats/json/bare-numbers';
import { decodeText, parseJson } from '@secagg/host/json-text';
import { type RequestSignal } from '@secagg/schema';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { type SignalWarning } from '@secagg/schema/internal/layout/signal-report';
import {
  checkCluster,
  checkEntries,
  clampMeans,
  type SignalDeclarations,
} from '@secagg/schema/internal/signal/declarations';
import { addDeclaredMeasures, type DeclaredMeasures } from '@secagg/schema/internal/signal/declared-measures';
import { parseLocalSignal } from '@secagg/schema/internal/signal/local-signal';
import { type SignalTotals, sumPairs, sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { type SignalSubmission } from '../../store/observations/signals/accepted-signals';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { admitPairs } from './admit-pairs';
import { checkPeriodTerms } from './check-period-terms';
import { checkOrder, findRetry } from './check-repetition';

type Tables = Pick<
  ObservationTables,
  'localSignal' | 'buckets' | 'periods' | 'account' | 'exports' | 'durably' | 'transaction'
>;

interface SignalRules extends SignalDeclarations, DeclaredMeasures {
  readonly severalSenders?: boolean | undefined;
  readonly aliases: Aliases;
}

/**
 * The effect that one request may have on the successes of a rounded signal. A round scales the signal further if its
 * fields allow less.
 */
const MAX_ROUNDED_EFFECT = 1.7;

/** A first signal cannot overlap an earlier one, so the node accepts it without this declaration. */
const UNDECLARED_PERIOD: SignalWarning = {
  code: 'signal_period_undeclared',
  detail: 'the latest signal has no period_start, and the node will reject the next signal that has none',
  action:
    'send period_start, or declare signalPeriodsDisjoint (--signal-periods-disjoint) if no request is in two signals',
};

/**
 * @returns the number of requests that were stored, or `retry` for a repeated signal that is not an error
 * @throws SecaggError `policy` if the signal belongs to another cluster, `duplicate` if it could count a request twice,
 * or `malformed`, `invalid` or `too_large`
 */
export function acceptSignal(
  tables: Tables,
  submission: SignalSubmission,
  rules: SignalRules,
  nowMs: number,
): number | 'retry' {
  const { localSignal } = tables;
  const { records, scope } = localSignal;
  const conflict = submission.isExported && tables.exports.checkGateway(nowMs);
  if (conflict) throw conflict;
  const { signal, warning, nanWarning, notes: omissions } = parseSubmission(submission, rules);
  checkCluster(signal, rules, scope.cluster, 'policy');
  const digests = localSignal.accepted.computeDigests(submission, signal);
  addDeclaredMeasures(signal, rules);
  // Rejecting a mean above its bound would lose exactly the periods in which a model was slow or timed out.
  const falseBounds = rules.signalRateDecimals === undefined ? clampMeans(signal) : [];
  checkEntries(signal, rules);
  const reported = sumDeclared(signal, rules);

  if (rules.severalSenders) {
    const retry = findRetry(tables, { signal, digests, nowMs });
    if (retry === 'body') tables.transaction(() => records.count('repeated', sumPairs(reported, 'requests'), nowMs));
    if (retry) return 'retry';
  } else checkOrder(tables, { signal, digests, nowMs }, rules);

  const { previous } = localSignal;
  checkPeriodTerms(tables, signal, reported, nowMs);
  const endMs = Date.parse(signal.timestamp);
  const totals = tables.periods.isStale(endMs, nowMs) ? undefined : admitPairs(tables, reported, rules.aliases);
  const startMs = signal.period_start === undefined ? undefined : Date.parse(signal.period_start);
  const notes = [...omissions];
  if (!rules.severalSenders) notes.push(...describeOrder(tables, signal));
  if (startMs === undefined && !rules.signalPeriodsDisjoint && !rules.severalSenders) notes.push(UNDECLARED_PERIOD);

  return tables.durably('signal-put', () => {
    if (totals) localSignal.add({ ...totals, endMs });
    // Both checks need every signal, because the owner can change severalSenders between a signal and its retry.
    localSignal.accepted.add(digests, endMs, nowMs);
    if (!previous || endMs >= previous.endMs) localSignal.previous = { endMs, sequence: signal.aggregation_round };
    records.put('latest', { startMs: startMs ?? Math.min(previous?.endMs ?? 0, endMs), notes }, nowMs);
    records.addFalseBounds(falseBounds, nowMs);
    if (warning) records.put('invalidNames', warning, nowMs);
    if (nanWarning) records.put('nanMeans', nanWarning, nowMs);
    const requests = sumPairs(reported, 'requests');
    if (requests > 0) tables.account.recordArrival(nowMs);
    if (requests > 0 && !submission.isExported) tables.exports.recordGatewayReport(nowMs);
    if (!totals) {
      tables.account.count({ stale: requests }, nowMs);
      tables.periods.countStale(requests);
      records.count('stale', requests, nowMs);
      return 0;
    }
    const accepted = sumPairs(totals, 'requests');
    records.count('discarded', requests - accepted, nowMs);
    tables.account.count({ unlisted: requests - accepted }, nowMs);
    if (tables.periods.terms) tables.periods.countExpired({ unlisted: requests - accepted });
    return accepted;
  });
}

/** @throws SecaggError `malformed`, `invalid` or `too_large` */
export function parseSubmission(
  { body }: SignalSubmission,
  declared: DeclaredMeasures,
): ReturnType<typeof parseLocalSignal> {
  // Python writes the undefined mean of an idle or unscored pair as a bare `NaN`.
  const value = parseJson(decodeText(quoteBareNumbers(body)), 'the body', MAX_LAYOUT_KEYS);
  return parseLocalSignal(value, declared, MAX_LAYOUT_KEYS);
}

/** Describes the signs that a single sender repeats requests. */
function describeOrder({ localSignal }: Tables, signal: RequestSignal): SignalWarning[] {
  const { period_start: start } = signal;
  const notes: SignalWarning[] = [];
  if (start === undefined && signal.aggregation_round < (localSignal.previous?.sequence ?? 0))
    notes.push({
      code: 'signal_round_decreased',
      detail: 'aggregation_round decreased, so the node assumes that the router has restarted',
      action: 'check that the router does not send old signals with new timestamps',
    });
  return notes;
}

const sumDeclared = (signal: RequestSignal, { signalRateDecimals: decimals }: SignalDeclarations): SignalTotals =>
  sumRequestSignal(signal, decimals === undefined ? undefined : { decimals, maxEffect: MAX_ROUNDED_EFFECT });
