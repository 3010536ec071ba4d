/**
 * Finds the declarations that a sample of signals does not refute. Nothing here may yield a bound, a limit or a
 * schedule, because the fleet publishes those, and epsilon does not cover their choice.
 */
import { type RequestSignal, splitSignalKey } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { checkEntries } from '@secagg/schema/internal/signal/declarations';
import { parseLocalSignal } from '@secagg/schema/internal/signal/local-signal';
import { OPTIONAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { canBeListed } from '../../base/parse';
import { contradict, type Finding, note } from './finding';
import { type ValidSignal } from './read-sample';
import { checkRepeatedRequests, MAX_RESTART_SHARE } from './repeated-requests';
import { checkRoundedMeans } from './rounded-means';
import { listEntries, listSteps, type SignalEntry } from './series';

type Sample = readonly Pick<ValidSignal, 'body' | 'signal'>[];

export interface Evidence {
  readonly clusterHash: string;
  readonly models: readonly string[];
  /** Excludes the task that every fleet has. */
  readonly tasks: readonly string[];
  /** The measures that the fleet can publish, apart from success. */
  readonly measures: readonly string[];
  /** The measures that the signals do not declare themselves. */
  readonly declaredMeasures: readonly string[];
  readonly rateDecimals: number | undefined;
  readonly senders: 'dated' | 'disjoint' | 'several';
  readonly findings: readonly Finding[];
}

/** With this many decimal places, an ordinary signal is exact enough for the node. */
const HARMLESS_DECIMALS = 5;
const MAX_DECIMALS = 15;
const EPSILON = 1e-9;
/** A counter that always falls to 1 indicates deployments rather than workers, so it may fall more often. */
const MAX_RESET_SHARE = 0.25;

/** @param sample valid signals without retries, in the order of their timestamps */
export function gatherEvidence(sample: Sample): Evidence {
  const clusterHash = findCommonest(sample.map(({ signal }) => signal.cluster_hash));
  const ownSample = sample.filter(({ signal }) => signal.cluster_hash === clusterHash);
  const own = ownSample.map(({ signal }) => signal);
  const findings: Finding[] = [];
  const rateDecimals = findRounding(own, findings);
  const measures =
    rateDecimals === undefined ? findMeasures(ownSample, findings) : { measures: [], declaredMeasures: [] };
  const senders = findSenders(own, findings);
  findings.push(...checkRoundedMeans(own, measures.measures), ...checkRepeatedRequests(own, senders === 'several'));
  if (own.some((signal) => signal.participant_count > 1))
    findings.push(
      note(
        'several_participants',
        "A participant_count exceeds 1. Check that these are one router's own signals, and not aggregated results.",
      ),
    );
  return { clusterHash, ...listNames(own), ...measures, rateDecimals, senders, findings };
}

function findCommonest(values: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0][0];
}

function listNames(signals: readonly RequestSignal[]): Pick<Evidence, 'models' | 'tasks'> {
  const keys = new Set(signals.flatMap((signal) => Object.keys(signal.reward_signals)));
  const pairs = [...keys].filter((key) => !isWatchKey(key)).map(splitSignalKey);
  const collect = (part: 'model' | 'task'): string[] =>
    [...new Set(pairs.map((pair) => pair[part]))].filter(canBeListed).sort();
  return { models: collect('model'), tasks: collect('task').filter((task) => task !== GENERAL_TASK) };
}

const getDistanceFromWhole = (value: number): number => Math.abs(value - Math.round(value));

/** Returns the decimal places to declare, or undefined if the rates need no declaration or none would be true. */
function findRounding(signals: readonly RequestSignal[], findings: Finding[]): number | undefined {
  const entries = listEntries(signals);
  const getError = ({ success_rate: rate, total_samples: total }: SignalEntry): number =>
    getDistanceFromWhole(rate * total) / total;
  const maxError = entries.reduce((max, entry) => Math.max(max, getError(entry)), 0);
  if (maxError < EPSILON) return undefined;
  const decimals = Array.from({ length: MAX_DECIMALS }, (_, index) => index + 1).find((places) =>
    entries.every(({ success_rate: rate }) => Number(rate.toFixed(places)) === rate),
  );
  const isAccepted = entries.every(({ success_rate, total_samples }) => {
    const signal = { ...signals[0], reward_signals: { pair: { success_rate, total_samples, avg_latency: 0 } } };
    return unlessRefused(() => checkEntries(signal, {}) ?? true);
  });
  if (isAccepted && (decimals ?? Infinity) >= HARMLESS_DECIMALS) {
    findings.push(
      note(
        'rates_nearly_exact',
        'The success rates are slightly rounded. The node accepts those of the sample, but can reject a signal with more requests, so send exact rates if you can.',
      ),
    );
    return undefined;
  }
  if (decimals === undefined || maxError >= 10 ** -decimals) {
    findings.push(
      contradict(
        'rates_not_exact',
        'Some success rates are not the successes divided by total_samples, and rounding does not explain that. Make the router send plain rates, without smoothing or weights.',
      ),
    );
    return undefined;
  }
  findings.push(
    note(
      'rates_rounded',
      `The success rates are rounded to ${decimals} decimal places, so the fleet can publish only counts and success rates. For the other measures, make the router send unrounded values.`,
    ),
  );
  return decimals;
}

/** Returns true if declaring a measure would make the node warn about a missing mean. */
function wouldLoseMean(sample: Sample, { policyName, mean }: (typeof OPTIONAL_MEASURES)[number]): boolean {
  // Only the original text shows whether the router stated a count of 0.
  return sample
    .filter(({ signal }) => listEntries([signal]).some((entry) => entry[mean] === undefined))
    .some(
      ({ body }) => parseLocalSignal(JSON.parse(body), { signalMeasures: [policyName] }, MAX_LAYOUT_KEYS).nanWarning,
    );
}

function findMeasures(sample: Sample, findings: Finding[]): Pick<Evidence, 'measures' | 'declaredMeasures'> {
  const entries = listEntries(sample.map(({ signal }) => signal));
  const measures = ['latency'];
  const declaredMeasures = ['latency'];
  for (const measure of OPTIONAL_MEASURES) {
    const { policyName, mean, count, bound } = measure;
    const present = entries.filter((entry) => entry[mean] !== undefined);
    if (present.length === 0) continue;
    const hasCounts = present.every((entry) => entry[count] !== undefined);
    const lacksBound = bound && sample.some(({ signal }) => signal.request_bounds?.[bound.declared] === undefined);
    const isIncomplete = hasCounts ? lacksBound && wouldLoseMean(sample, measure) : present.length < entries.length;
    if (isIncomplete) {
      findings.push(
        note(
          `${policyName}_incomplete`,
          `Only ${present.length} of ${entries.length} entries have a ${mean}, so not every request has a ${policyName}, and the commands omit that measure. To include it, make the router send ${count} in every entry, even if it is 0.`,
        ),
      );
      continue;
    }
    measures.push(policyName);
    if (!hasCounts || lacksBound) declaredMeasures.push(policyName);
  }
  return { measures, declaredMeasures };
}

/** `dated` means that the signals' own periods show them to be disjoint. */
function findSenders(signals: readonly RequestSignal[], findings: Finding[]): Evidence['senders'] {
  const steps = listSteps(signals);
  const overlaps = steps.filter(
    ([earlier, { period_start: start }]) => start !== undefined && Date.parse(start) < Date.parse(earlier.timestamp),
  );
  if (overlaps.length === 0 && signals.every((signal) => signal.period_start !== undefined)) return 'dated';
  const restarts = steps.filter(([earlier, later]) => later.aggregation_round < earlier.aggregation_round);
  const hasTie = steps.some(
    ([earlier, later]) =>
      later.aggregation_round === earlier.aggregation_round ||
      Date.parse(later.timestamp) === Date.parse(earlier.timestamp),
  );
  const isAlwaysReset = restarts.every(([, later]) => later.aggregation_round === 1);
  const maxRestarts = (isAlwaysReset ? MAX_RESET_SHARE : MAX_RESTART_SHARE) * steps.length;
  const isSingle = !hasTie && restarts.length <= Math.max(1, maxRestarts);
  if (!isSingle) {
    findings.push(
      note(
        'several_senders',
        'The values of aggregation_round or timestamp repeat or alternate, as with several workers. If one sender repeats its requests instead, the promise of --several-senders is false.',
      ),
    );
    return 'several';
  }
  if (overlaps.length > 0)
    findings.push(
      contradict(
        'periods_overlap',
        `${overlaps.length} signals begin before the previous one ends, although aggregation_round suggests a single sender. Make the router send each request in only one signal.`,
      ),
    );
  return 'disjoint';
}
