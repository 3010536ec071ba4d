/** Explains an empty signal in words. The values come from withheld-diagnosis.ts. */
import { type RoundConfig, type ScreenedResult } from '@secagg/schema';
import { type PublishedResult } from '../core/result/published-result';
import { diagnoseEmptySignal, type Diagnosis, type Remedy } from './withheld-diagnosis';

/** The coordinator cannot distinguish misspelt pairs from low traffic, because nodes never send unlisted names. */
const CHECK_NAMES = "Also check each node's signalReport for pairs that the catalogue lacks";

const NO_LATENCY =
  'no model-task pair has enough requests with a latency, which a signal requires; `without_latency` has their other values';

const format = (value: number): string => Math.ceil(value).toLocaleString('en-US');

/** If the signal is empty, lists the changes that would produce a result, with the values that they need. */
export function explainEmptySignal(
  result: ScreenedResult<PublishedResult>,
  config: RoundConfig,
): { reason?: 'all_withheld'; message?: string } {
  if (Object.keys(result.signal.reward_signals).length > 0) return {};
  if (result.without_latency) return { reason: 'all_withheld', message: NO_LATENCY };
  return {
    reason: 'all_withheld',
    message: `${describeDiagnosis(diagnoseEmptySignal(result, config))}. ${CHECK_NAMES}`,
  };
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
