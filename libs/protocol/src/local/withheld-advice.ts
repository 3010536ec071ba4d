/** Explains an empty signal in words. The values come from withheld-diagnosis.ts. */
import { type RoundConfig, type ScreenedResult } from '@secagg/schema';
import { listMeasureNotes } from '@secagg/schema/internal/layout/measure-notes';
import { type PublishedResult } from '../core/result/published-result';
import { diagnoseEmptySignal, type Diagnosis, type Remedy } from './withheld-diagnosis';

/** The coordinator cannot distinguish misspelt pairs from low traffic, because nodes never send unlisted names. */
const CHECK_NAMES = "Also check each node's signalReport for pairs that the catalogue lacks";

const NEEDS_LATENCY = 'which a signal requires; `without_latency` has their other values';

const format = (value: number): string => Math.ceil(value).toLocaleString('en-US');

/** If the signal is empty, lists the changes that would produce a result, with the values that they need. */
export function explainEmptySignal(
  result: ScreenedResult<PublishedResult>,
  config: RoundConfig,
): { reason?: 'all_withheld'; message?: string } {
  if (Object.keys(result.signal.reward_signals).length > 0) return {};
  if (result.without_latency) return { reason: 'all_withheld', message: describeMissingLatency(result) };
  return {
    reason: 'all_withheld',
    message: `${describeDiagnosis(diagnoseEmptySignal(result, config))}. ${CHECK_NAMES}`,
  };
}

/** More requests would not help a latency that the routers clipped, or that only one router supplied. */
function describeMissingLatency({ withheld, details }: ScreenedResult<PublishedResult>): string {
  const encrypted = withheld.filter(({ measure, reason }) => measure === 'avg_latency' && reason === 'few_suppliers');
  if (encrypted.length === 0 && !Object.values(details).some(({ clipped }) => clipped?.avg_latency))
    return `no model-task pair has enough requests with a latency, ${NEEDS_LATENCY}`;
  const notes = listMeasureNotes({ withheld: encrypted, details });
  return `no model-task pair has a measured latency, ${NEEDS_LATENCY}. ${notes.join(' ')}`;
}

function describeDiagnosis(diagnosis: Diagnosis): string {
  if (diagnosis.cause === 'no_requests') return 'no router reported requests for any model-task pair in the catalogue';
  if (diagnosis.cause === 'closed_pairs')
    return (
      `too few routers used any model-task pair, so every pair remained encrypted; a pair needs more than about ` +
      `${format(diagnosis.requests)} requests in a round, of which each router supplies at most ` +
      `${format(diagnosis.requestsPerRouter)}; lengthen the period, list fewer tasks, or send rounded rates with more ` +
      'decimal places'
    );
  const cause = `no model-task pair has enough requests relative to the noise (about ${format(diagnosis.noise)} per count)`;
  return `${cause}; ${describeRemedy(diagnosis.remedy)}`;
}

const describeRemedy = (remedy: Remedy): string =>
  remedy.kind === 'raise_epsilon'
    ? `raise privacy.epsilon, because a router counts at most ${format(remedy.pairLimit)} requests per pair`
    : `report at least ${format(remedy.requests)} requests for one pair across all routers`;
