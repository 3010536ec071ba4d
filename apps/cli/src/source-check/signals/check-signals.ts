/** Proposes a fleet for a sample of one router's signals, and reports what its node would count. */
import { type SignalOutcome, type SignalReplay } from '@secagg/gateway-formats/signal-replay';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { ROUTED_REQUESTS_NOTE } from '@secagg/schema/internal/signal/declarations';
import { addTotals, sumPairs } from '@secagg/schema/internal/signal/totals';
import { CommandError, CommandResult, ExitWithStatus } from '../../base/output';
import { getExecutable } from '../../base/own-command';
import { replaySignals } from '../node-thread';
import { formatFleetCommands, formatTrialCommands } from './commands';
import { gatherEvidence } from './evidence';
import { contradict, type Finding, note } from './finding';
import { type PlannedRounds } from '../../authority/init/plan-rounds';
import { type Prediction, predictRound } from './predict-round';
import { type FleetChoices, proposeFleet } from './propose-fleet';
import {
  isRereadable,
  nameSample,
  readSample,
  type SampledSignal,
  STANDARD_INPUT,
  type ValidSignal,
} from './read-sample';
import { formatReport, type Rejection, type SignalCheck } from './report';
import { summariseTraffic } from './round-traffic';
import { measureSpan } from './sample-periods';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

const PRIVATE_NOTICE = "Do not share this report: it contains exact values of your router's private traffic.";
const BOUND_EXCEEDED = 'signal_bound_exceeded';
/** The report states these among its findings and its promises. */
const RESTATED = [BOUND_EXCEEDED, ROUTED_REQUESTS_NOTE.code, 'signal_field_not_collected'];
/** A node counts the requests of a signal with these warnings, but loses a measure. */
const LOST_MEASURES = ['signal_mean_nan', 'signal_fields_withheld'];

/**
 * @param showProgress receives a line from time to time while a large sample is checked
 * @throws CommandError if a file is unreadable, or if the sample has no requests
 */
export async function checkSignals(
  paths: readonly string[],
  choices: FleetChoices,
  defaultFleet: FleetDirectory,
  showProgress: (text: string) => void,
): Promise<CommandResult<SignalCheck>> {
  const sample = await readSample(paths);
  const distinct = listDistinctSignals(sample);
  const evidence = gatherEvidence(distinct);
  if (evidence.models.length === 0)
    throw new CommandError(
      `${nameSample(paths)} has no requests under a name of the form model:task that --models can list`,
    );
  const proposal = proposeFleet(evidence, choices);
  const { periodMs, intervalMs, routers } = proposal.rounds;

  const signals = sample.map(({ body, atMs }) => ({ body, atMs }));
  const replay = await replaySignals({ ...proposal.terms, signals }, (count) =>
    showProgress(`Checked ${count} of ${sample.length} signals`),
  );
  const counting = summariseReplay(sample, replay);
  // The node may have rejected a signal because its times are wrong.
  const accepted = listDistinctSignals(sample.filter((_, index) => replay.outcomes[index] === 'accepted'));
  const timeline = accepted.length > 0 ? accepted : distinct;
  const spanMs = measureSpan(timeline, periodMs) ?? periodMs;
  const traffic = summariseTraffic(replay.totals, spanMs, proposal.rounds);
  const prediction = predictRound(traffic, proposal.rounds);
  const findings = [
    ...evidence.findings,
    ...proposal.findings,
    ...checkBounds(replay),
    ...checkLength(spanMs, intervalMs, distinct.length),
    ...checkBudget(proposal.rounds),
    ...checkOpenPairs(prediction),
  ];
  const losesMeasure = replay.warnings.some(({ code }) => LOST_MEASURES.includes(code));
  const isContradicted = findings.some(({ isContradiction }) => isContradiction);

  const toTrialPath = (path: string): string => (isRereadable(path) ? path : STANDARD_INPUT);
  const trialPaths = [...new Set([...new Set(sample.map(({ path }) => path))].map(toTrialPath))];
  const formatCommands = (executable: string): Pick<SignalCheck, 'commands' | 'trial_commands'> => ({
    commands: formatFleetCommands(proposal, executable, defaultFleet),
    trial_commands: formatTrialCommands(proposal, trialPaths, executable),
  });
  const check: SignalCheck = {
    agrees: !isContradicted && !losesMeasure && counting.lost === 0 && counting.rejections.length === 0,
    notice: PRIVATE_NOTICE,
    sample: {
      signals: sample.length,
      from: new Date(sample[0].atMs).toISOString(),
      to: new Date(sample[sample.length - 1].atMs).toISOString(),
    },
    ...formatCommands('secagg'),
    promises: proposal.promises,
    contradictions: selectFindings(findings, true),
    observations: selectFindings(findings, false),
    counting,
    prediction: { routers, epsilon: proposal.epsilon, period_s: intervalMs / 1000, pairs: prediction.pairs },
  };
  const text = formatReport({
    ...check,
    ...formatCommands(getExecutable()),
    result: prediction.result,
    trialPeriods: spanMs / intervalMs,
    isPiped: trialPaths.includes(STANDARD_INPUT),
  });
  return new CommandResult(check, text, check.agrees ? undefined : new ExitWithStatus(1));
}

/** Omits invalid signals and retries. */
const listDistinctSignals = (sample: readonly SampledSignal[]): ValidSignal[] =>
  [...new Map(sample.map((entry) => [entry.body, entry])).values()].filter(
    (entry): entry is ValidSignal => entry.signal !== undefined,
  );

const selectFindings = (findings: readonly Finding[], wanted: boolean): SignalCheck['contradictions'] =>
  findings.filter(({ isContradiction }) => isContradiction === wanted).map(({ code, detail }) => ({ code, detail }));

function checkBudget({ scheduledMs, intervalMs }: PlannedRounds): Finding[] {
  if (intervalMs === scheduledMs) return [];
  const detail =
    `The privacy budget cannot pay for a round every ${formatDuration(scheduledMs)}. The coordinator would space the rounds ` +
    `about ${formatDuration(intervalMs, 'nearest')} apart, or further if routers are absent, so the prediction is for that interval. ` +
    'The status of the fleet would report this as a problem, so omit --every-s or choose a longer one.';
  return [note('budget_limits_rounds', detail)];
}

/** The advice names no value that depends on the sample, because a fleet's schedule is public. */
function checkOpenPairs({ pairs }: Prediction): Finding[] {
  if (pairs.length === 0 || pairs.some(({ outcome }) => outcome !== 'encrypted')) return [];
  const detail =
    'Every pair has too few requests to be decrypted, so an average round would publish nothing. Repeat the check ' +
    'with a longer --every-s (345600 is four days) or more --routers. If you own every router, pass --owners one instead.';
  return [contradict('all_pairs_encrypted', detail)];
}

function checkLength(spanMs: number, intervalMs: number, signals: number): Finding[] {
  if (spanMs >= intervalMs && signals > 1) return [];
  const detail = `The sample has only one signal or covers less than a round's ${formatDuration(intervalMs, 'nearest')}, so the prediction is rough. Check a longer sample.`;
  return [note('short_sample', detail)];
}

function checkBounds({ warnings }: SignalReplay): Finding[] {
  const warning = warnings.find(({ code }) => code === BOUND_EXCEEDED);
  if (!warning) return [];
  const detail =
    `The node reports that ${warning.detail}. Check that latencies are in seconds and costs in USD per token. If they ` +
    "are, pass --max-latency-s or --max-usd-per-million-tokens. Choose the bound from the router's timeouts and prices, " +
    'and not from this sample, because the bound is public.';
  return [contradict('bound_exceeded', detail)];
}

function summariseReplay(
  sample: readonly SampledSignal[],
  { outcomes, totals, counted, warnings, notes }: SignalReplay,
): SignalCheck['counting'] {
  const requests = sample.reduce((sum, signal, index) => sum + (outcomes[index] === 'retry' ? 0 : signal.requests), 0);
  return {
    requests,
    lost: requests - sumPairs(addTotals(totals), 'requests'),
    counted,
    retries: outcomes.filter((outcome) => outcome === 'retry').length,
    rejections: groupRejections(sample, outcomes),
    warnings: warnings.filter(({ code }) => !RESTATED.includes(code)),
    notes: notes.filter(({ code }) => !RESTATED.includes(code)),
  };
}

/** Combines the errors that differ only in their numbers and quoted names. */
function groupRejections(sample: readonly SampledSignal[], outcomes: readonly SignalOutcome[]): Rejection[] {
  const groups = new Map<string, Rejection>();
  for (const [index, outcome] of outcomes.entries()) {
    if (typeof outcome === 'string') continue;
    const kind = outcome.rejection.replace(/"[^"]*"|\d+/g, '');
    const group = groups.get(kind) ?? { signals: 0, first: sample[index].position, message: outcome.rejection };
    groups.set(kind, { ...group, signals: group.signals + 1 });
  }
  return [...groups.values()];
}
