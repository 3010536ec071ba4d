/** Validates and stores the body of `PUT /v1/signal`. */
import { defaultFields, MAX_LAYOUT_KEYS, type RequestSignal, SecaggError } from '@secagg/schema';
import {
  checkRequestSignal,
  listWithheldFields,
  parseRequestSignal,
  type WithheldField,
} from '@secagg/schema/internal';
import { type ObservationTables } from '../store/observation-tables';
import { decodeText, parseJson } from './json-text';
import { type ValueBounds } from './values';

export interface SignalBody {
  readonly body: Uint8Array;
  /** True if the node's privacy unit is `request`. */
  readonly isPerRequest: boolean;
  readonly bounds: ValueBounds;
}

type Tables = Pick<ObservationTables, 'localSignal' | 'own'>;

/**
 * @returns the values that a round with these bounds will have to withhold
 * @throws SecaggError `policy` if the signal belongs to another cluster, `duplicate` if it could count a request twice,
 * or `malformed` or `invalid`
 */
export function acceptSignal(
  tables: Tables,
  { body, isPerRequest, bounds }: SignalBody,
  cluster: string,
  nowMs: number,
): WithheldField[] {
  const signal = parseRequestSignal(parseJson(decodeText(body), 'the body', MAX_LAYOUT_KEYS), MAX_LAYOUT_KEYS);
  if (signal.cluster_hash !== cluster)
    throw new SecaggError('policy', 'the signal belongs to another cluster', { path: 'cluster_hash' });
  if (isPerRequest) {
    checkRequestSignal(signal, tables.localSignal.coveredUntilMs, nowMs);
    rejectObservedPairs(tables, signal);
  }
  tables.localSignal.put(signal, isPerRequest);
  if (!isPerRequest) return [];
  const { latency_s: latencyBoundSeconds, cost_usd: costBoundUsdPerToken } = bounds;
  const cost = costBoundUsdPerToken !== undefined;
  return listWithheldFields(defaultFields({ quality: true, cost, latencyBoundSeconds, costBoundUsdPerToken }), signal);
}

/** A gateway that reports a model–task pair in both ways would have its requests counted twice. */
function rejectObservedPairs({ own }: Tables, signal: RequestSignal): void {
  const observed = own.listKeysSince(signal.period_start === undefined ? 0 : Date.parse(signal.period_start));
  const key = observed.find((candidate) => Object.hasOwn(signal.reward_signals, candidate));
  if (key === undefined) return;
  throw new SecaggError(
    'duplicate',
    `the signal could count a request twice: the node also received observations of ${key} in or just before its ` +
      'period; report each model-task pair in only one way',
    { path: 'reward_signals' },
  );
}
