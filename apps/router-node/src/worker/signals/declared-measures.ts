/** Adds the owner's declarations to an unmodified GAP-371 signal, which cannot show its bounds and counts. */
import { type RequestSignal } from '@secagg/schema';
import { type Config } from '../../config';

export type DeclaredMeasures = Pick<Config, 'signalMeasures' | 'signalMaxLatencyS' | 'signalMaxCostUsdPerToken'>;

/** Changes the signal in place. Its own declarations have precedence, and nothing is inferred from its values. */
export function addDeclaredMeasures(signal: RequestSignal, declared: DeclaredMeasures): void {
  const { signalMeasures: measures = [], signalMaxLatencyS: latency, signalMaxCostUsdPerToken: cost } = declared;
  if (latency !== undefined && measures.includes('latency')) (signal.request_bounds ??= {}).latency_s ??= latency;
  if (cost !== undefined && measures.includes('cost')) (signal.request_bounds ??= {}).cost_usd_per_token ??= cost;
  for (const entry of Object.values(signal.reward_signals)) {
    if (measures.includes('quality')) entry.quality_samples ??= entry.total_samples;
    if (measures.includes('cost')) entry.cost_samples ??= entry.total_samples;
  }
}
