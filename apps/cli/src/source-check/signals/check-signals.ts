/** Proposes a fleet for a sample of one router's signals, and reports what its node would count. */
import { type SignalOutcome, type SignalReplay } from '@secagg/gateway-formats/signal-replay';
import { type RequestSignal } from '@secagg/schema';
import { ROUTED_REQUESTS_NOTE, sumPairs } from '@secagg/schema/internal';
import { formatPeriod } from '../../authority/policy/signed-terms/describe';
import { CommandError, CommandResult, ExitWithStatus } from '../../output';
import { replaySignals } from '../node-thread';
import { deferStopSignals } from '../stop-signals';
import { type Finding, gatherEvidence } from './evidence';
import { predictErrors } from './predict-errors';
import { type FleetChoices, proposeFleet } from './propose-fleet';
import { readSample, type SampledSignal } from './read-sample';
import { formatReport, type Rejection, type SignalCheck } from './report';

const PRIVATE_NOTICE = "Do not share this report: it contains exact values of your router's private traffic.";
const BOUND_EXCEEDED = 'signal_bound_exceeded';
/** The report states these among its findings and its promises. */
const RESTATED = [BOUND_EXCEEDED, ROUTED_REQUESTS_NOTE.code];
/** A node counts the requests of a signal with these warnings, but loses a measure. */
const LOST_MEASURES = ['signal_mean_nan', 'signal_fields_withheld'];

/** @throws CommandError if the file is unreadable, or has no requests */
export async function checkSignals(path: string, choices: FleetChoices): Promise<CommandResult<SignalCheck>> {
  const sample = readSample(path);
  const signals = [...new Map(sample.map(({ body, signal }) => [body, signal])).values()].filter(
    (signal) => signal !== undefined,
  );
  const evidence = gatherEvidence(signals);
  if (evidence.models.length === 0)
    throw new CommandError(`${path} has no requests under a name of the form model:task that --models can list`);
  const proposal = proposeFleet(evidence, choices);
  const { periodMs } = proposal.terms;
  const replay = await deferStopSignals(() =>
    replaySignals({ ...proposal.terms, signals: sample.map(({ body, atMs }) => ({ body, atMs })) }),
  );
  const spanMs = measureSpan(signals) ?? periodMs;
  const counting = summariseReplay(sample, replay);
  const findings = [...evidence.findings, ...checkBounds(replay), ...checkLength(spanMs, periodMs, signals.length)];
  const losesMeasure = replay.warnings.some(({ code }) => LOST_MEASURES.includes(code));
  const isContradicted = findings.some(({ isContradiction }) => isContradiction);
  const check: SignalCheck = {
    agrees: !isContradicted && !losesMeasure && counting.lost === 0 && counting.rejections.length === 0,
    notice: PRIVATE_NOTICE,
    sample: {
      signals: sample.length,
      from: new Date(sample[0].atMs).toISOString(),
      to: new Date(sample[sample.length - 1].atMs).toISOString(),
    },
    commands: proposal.commands,
    promises: proposal.promises,
    contradictions: selectFindings(findings, true),
    observations: selectFindings(findings, false),
    counting,
    prediction: {
      routers: choices.routers,
      epsilon: proposal.epsilon,
      period_s: periodMs / 1000,
      pairs: predictErrors(replay.totals, spanMs, proposal, choices),
    },
  };
  return new CommandResult(check, formatReport(check), check.agrees ? undefined : new ExitWithStatus(1));
}

const selectFindings = (findings: readonly Finding[], wanted: boolean): SignalCheck['contradictions'] =>
  findings.filter(({ isContradiction }) => isContradiction === wanted).map(({ code, detail }) => ({ code, detail }));

/** Returns the time that the signals cover, or undefined if they do not show it. */
function measureSpan(signals: readonly RequestSignal[]): number | undefined {
  const [first] = signals;
  const lastMs = Date.parse(signals[signals.length - 1].timestamp);
  const spanMs = lastMs - Date.parse(first.period_start ?? first.timestamp);
  if (spanMs <= 0) return undefined;
  // Without its start, the first signal is assumed to be as long as the others.
  const ends = new Set(signals.map(({ timestamp }) => Date.parse(timestamp))).size;
  return first.period_start === undefined ? (spanMs * ends) / (ends - 1) : spanMs;
}

function checkLength(spanMs: number, periodMs: number, signals: number): Finding[] {
  if (spanMs >= periodMs && signals > 1) return [];
  const detail = `The sample has only one signal or covers less than a round's ${formatPeriod(periodMs)}, so the prediction is rough. Check a whole day.`;
  return [{ code: 'short_sample', isContradiction: false, detail }];
}

function checkBounds({ warnings }: SignalReplay): Finding[] {
  const warning = warnings.find(({ code }) => code === BOUND_EXCEEDED);
  if (!warning) return [];
  const detail =
    `The node reports that ${warning.detail}. Check that latencies are in seconds and costs in USD per token. If they ` +
    "are, pass --max-latency-s or --max-usd-per-million-tokens. Choose the bound from the router's timeouts and prices, " +
    'and not from this sample, because the bound is public.';
  return [{ code: 'bound_exceeded', isContradiction: true, detail }];
}

function summariseReplay(
  sample: readonly SampledSignal[],
  { outcomes, totals, counted, warnings, notes }: SignalReplay,
): SignalCheck['counting'] {
  const requests = sample.reduce((sum, signal, index) => sum + (outcomes[index] === 'retry' ? 0 : signal.requests), 0);
  return {
    requests,
    lost: requests - sumPairs(totals, 'requests'),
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
