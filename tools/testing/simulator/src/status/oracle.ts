/**
 * Compares a node's status with the truth. A symptom is required only well above the node's thresholds, and forbidden
 * only if its cause is absent, so that the oracle does not repeat the node's rules.
 */
import { type RouterNodeStatus } from '@secagg/client';
import { count, type Counts } from '@secagg/sandbox/report';
import { sum } from '@secagg/sandbox/statistics';
import { type FaultKind, isNodeFault } from './long-faults';
import { countLost, type TruePeriod, type Truth } from './truth';

/** The facts about a node that the test knows without reading its status. */
export interface Situation {
  readonly truth: Truth;
  /** The fault that is active now. */
  readonly fault: FaultKind | undefined;
  /** The faults that have been active since the start of the last period whose round included the node. */
  readonly recentFaults: ReadonlySet<FaultKind>;
  /** The batches that the running process has rejected in a row. */
  readonly rejectedBatches: number;
  /** Whether the gateway's latest reports used a new name for its main model. */
  readonly isRenamed: boolean;
  /** The time since the node's last report, in signed periods. It is 0 before the first report. */
  readonly silentPeriods: number;
  /** The number of rounds that have aborted since the last published one. */
  readonly abortedRounds: number;
}

interface Expectation {
  /** The severity with which the status must show the symptom, or false if the symptom is not required. */
  readonly required: 'broken' | 'due' | 'note' | false;
  readonly isAllowed: boolean;
}

const MIN_LOST_REQUESTS = 20;
/** With these faults, a node cannot fetch, verify or store the outcome of a round. */
const BLINDING_FAULTS: readonly (FaultKind | undefined)[] = ['cut-link', 'full-disk', 'slow-clock'];

/** Returns a message for each difference between the status and the truth. */
export const checkStatus = (status: RouterNodeStatus, situation: Situation): string[] => [
  ...checkAccount(status, situation),
  ...checkSymptoms(status, situation),
  ...checkVerdict(status, situation),
];

function checkAccount({ account }: RouterNodeStatus, { truth, fault }: Situation): string[] {
  if (!account) return ['the status has no account'];
  // The scenes' closed models never open, so their carried requests stay encrypted too.
  const entries = [account.current, ...account.periods].map(({ outcomes: { carried, ...outcomes }, ...entry }) => ({
    ...entry,
    outcomes: carried ? addCounts([outcomes, { encrypted: carried }]) : outcomes,
  }));
  const expected = addCounts([truth.current, ...truth.periods.map(({ outcomes }) => outcomes)]);
  const requests = sum(entries.map((entry) => entry.requests));
  const problems = compareCounts('all periods', { requests: sumCounts(expected) }, { requests });
  if (BLINDING_FAULTS.includes(fault)) return problems;

  const lost = sum(entries.map((entry) => entry.lost));
  problems.push(
    ...compareCounts('all periods', expected, addCounts(entries.map(({ outcomes }) => outcomes))),
    ...compareCounts('all periods', { lost: countLost(expected) }, { lost }),
    ...compareCounts('the current period', truth.current, account.current.outcomes),
  );
  // Missed rounds can share an entry, so only the contributions can be compared round by round.
  const getContributed = ({ published = 0, encrypted = 0 }: Counts): Counts => ({ published, encrypted });
  for (const { round, outcomes } of truth.periods) {
    const shown = addCounts(entries.filter((entry) => entry.round === round).map((entry) => entry.outcomes));
    problems.push(...compareCounts(`round ${round}`, getContributed(outcomes), getContributed(shown)));
  }
  return problems;
}

function expectSymptoms(situation: Situation): Record<string, Expectation> {
  const { truth, fault, recentFaults, rejectedBatches, isRenamed, silentPeriods, abortedRounds } = situation;
  const periods = listUnrecoveredPeriods(truth);
  const isBlind = BLINDING_FAULTS.includes(fault);
  const hasWrongClock = fault === 'fast-clock' || fault === 'slow-clock';
  const lastPeriod = truth.periods.at(-1);
  const wasLastPeriodSilent = lastPeriod !== undefined && sumCounts(lastPeriod.outcomes) === 0;
  return {
    requests_lost: {
      required: !isBlind && periods.some(isMostlyLost) && 'due',
      isAllowed: periods.some(({ outcomes }) => countLost(outcomes) >= MIN_LOST_REQUESTS),
    },
    writes_failing: { required: rejectedBatches >= 3 && 'broken', isAllowed: recentFaults.has('full-disk') },
    clock_off: { required: hasWrongClock && 'broken', isAllowed: hasWrongClock },
    names_stopped_matching: { required: isRenamed && 'due', isAllowed: isRenamed },
    gateway_silent: {
      required: fault === 'silent-gateway' && wasLastPeriodSilent && silentPeriods > 1 && 'note',
      isAllowed: silentPeriods >= 1,
    },
    rounds_failing: {
      required: !isNodeFault(fault) && abortedRounds > 0 && (abortedRounds === 1 ? 'note' : 'due'),
      isAllowed: abortedRounds > 0 || isBlind,
    },
  };
}

function checkSymptoms({ due = [] }: RouterNodeStatus, situation: Situation): string[] {
  return Object.entries(expectSymptoms(situation)).flatMap(([reason, { required, isAllowed }]) => {
    const shown = due.find((problem) => problem.reason === reason);
    if (required && shown?.severity !== required)
      return [`expected ${reason} with severity ${required}, got ${shown?.severity ?? 'none'}`];
    return shown && !isAllowed ? [`expected no ${reason}, got "${shown.detail}"`] : [];
  });
}

function checkVerdict({ due = [] }: RouterNodeStatus, situation: Situation): string[] {
  const { truth, fault, recentFaults, abortedRounds } = situation;
  const problems = due.filter(({ severity }) => severity !== 'note');
  if (problems.length === 0)
    return listUnrecoveredPeriods(truth).some(isMostlyLost) ? ['the node is well, but has lost most of a period'] : [];

  // A corrected clock must leave no problem except for its losses. Other causes may show until the next round.
  const mayShowCause = [...recentFaults].some((kind) => isNodeFault(kind) && !kind.endsWith('-clock'));
  if (isNodeFault(fault) || mayShowCause || abortedRounds > 0) return [];
  // `checkSymptoms` decides whether these two are justified.
  const allowed = ['requests_lost', 'names_stopped_matching'];
  // Repeated exclusions can reveal a node's averages, and a later round does not undo that.
  if (truth.periods.filter(({ isIncluded }) => !isIncluded).length >= 3) allowed.push('often_excluded');
  return problems
    .filter(({ reason }) => !allowed.includes(reason))
    .map(({ reason, detail }) => `expected the node to be well, got ${reason}: ${detail}`);
}

/** Returns the periods after which no later round has included the node. */
const listUnrecoveredPeriods = ({ periods }: Truth): TruePeriod[] =>
  periods.filter((_, index) => !periods.slice(index + 1).some(({ isIncluded }) => isIncluded));

function isMostlyLost({ outcomes }: TruePeriod): boolean {
  const { unlisted = 0 } = outcomes;
  const lost = countLost(outcomes);
  return lost >= MIN_LOST_REQUESTS && lost > (sumCounts(outcomes) - unlisted) / 2;
}

function compareCounts(subject: string, expected: Counts, actual: Counts): string[] {
  const format = (counts: Counts): string => JSON.stringify(counts, Object.keys(counts).sort());
  return format(expected) === format(actual)
    ? []
    : [`expected the account of ${subject} to be ${format(expected)}, got ${format(actual)}`];
}

function addCounts(all: readonly Counts[]): Counts {
  const total: Counts = {};
  for (const [name, requests] of all.flatMap((counts) => Object.entries(counts))) count(total, name, requests);
  return total;
}

const sumCounts = (counts: Counts): number => sum(Object.values(counts));
