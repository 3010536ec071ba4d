/** The result of `check-source --signals`, and its text form. */
import { type DecodedSums } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { listMeasureNotes } from '@secagg/schema/internal/layout/measure-notes';
import { type SignalWarning } from '@secagg/schema/internal/layout/signal-report';
import { QUANTITIES, type Quantity } from '@secagg/schema/internal/signal/quantities';
import { alignColumns, pluralise } from '../../base/output';
import { readCell } from '../../rounds/result-cells';
import { formatCell } from '../../rounds/result-output';
import { wrap } from '../../base/text-layout';
import { type FleetCommands, MAX_TRIAL_NODES, type TrialCommands } from './commands';
import { type Finding } from './finding';
import { type PairPrediction } from './predict-round';

/** The signals that the node rejects with the same kind of error. */
export interface Rejection {
  readonly signals: number;
  /** The position in the file of the signal to which `message` applies. */
  readonly first: string;
  readonly message: string;
}

/** The JSON output. */
export interface SignalCheck {
  /** False if the sample contradicts a promise, if the node would lose data, or if no pair would be decrypted. */
  readonly agrees: boolean;
  readonly notice: string;
  readonly sample: { readonly signals: number; readonly from: string; readonly to: string };
  readonly commands: FleetCommands;
  readonly trial_commands: TrialCommands;
  readonly promises: readonly string[];
  readonly contradictions: readonly Pick<Finding, 'code' | 'detail'>[];
  readonly observations: readonly Pick<Finding, 'code' | 'detail'>[];
  readonly counting: {
    /** The requests in the sample, without those of retries. */
    readonly requests: number;
    /** The requests that reach no round. */
    readonly lost: number;
    /** The number that the other requests count as, after the limit per pair and the weight of rounded rates. */
    readonly counted: number;
    readonly retries: number;
    readonly rejections: readonly Rejection[];
    readonly warnings: readonly SignalWarning[];
    readonly notes: readonly SignalWarning[];
  };
  readonly prediction: {
    readonly routers: number;
    readonly epsilon: number;
    readonly period_s: number;
    readonly pairs: readonly PairPrediction[];
  };
}

/** Adds what only the text shows. */
interface Report extends SignalCheck {
  /** The predicted result of an average round. */
  readonly result: DecodedSums;
  /** The number of predicted rounds that the sample covers. */
  readonly trialPeriods: number;
  /** Whether a part of the sample came from a pipe. */
  readonly isPiped: boolean;
}

const WIDTH = 80;
/** A trial whose traffic differs more than this from the prediction gets a remark. */
const MAX_TRIAL_DIFFERENCE = 0.1;
const MAX_SHOWN_PAIRS = 40;

const formatCount = (count: number): string => count.toLocaleString('en-US');
const formatParagraph = (text: string): string => wrap(text, WIDTH).join('\n');
const formatList = (items: readonly string[]): string =>
  items.map((item) => `- ${wrap(item, WIDTH - 2).join('\n  ')}`).join('\n');

/** Returns nothing if the list is empty. */
const formatSection = (title: string, items: readonly string[]): string[] =>
  items.length > 0 ? [`${formatParagraph(title)}\n${formatList(items)}`] : [];

const formatStep = (text: string, ...commands: readonly string[]): string =>
  [formatParagraph(text), ...commands].join('\n  ');

const listDetails = (findings: SignalCheck['observations']): string[] => findings.map(({ detail }) => detail);

export function formatReport(report: Report): string {
  const { notice, sample, contradictions, observations } = report;
  return [
    formatParagraph(notice),
    formatParagraph(`The sample has ${pluralise(sample.signals, 'signal')}, from ${sample.from} to ${sample.to}.`),
    ...formatCounting(report.counting),
    ...formatPrediction(report),
    ...formatTrial(report),
    ...formatProduction(report),
    ...formatSection('Remarks on the sample:', listDetails(observations)),
    ...formatSection('Problems:', listDetails(contradictions)),
    formatParagraph(formatVerdict(report)),
  ].join('\n\n');
}

function formatVerdict({ agrees, observations }: SignalCheck): string {
  if (!agrees)
    return 'The check failed. Fix the problems, rejections and warnings above, and repeat it before you run the commands.';
  const verdict = 'The sample contradicts no promise, and the node loses no request.';
  return observations.length > 0 ? `${verdict} Review the remarks above before you run the commands.` : verdict;
}

function formatTrial({ trial_commands: commands, trialPeriods, isPiped, prediction }: Report): string[] {
  const nodes = Math.min(prediction.routers, MAX_TRIAL_NODES);
  const remarks = [
    isPiped && 'secagg send reads standard input, so pipe the same signals into it.',
    (Math.abs(trialPeriods - 1) > MAX_TRIAL_DIFFERENCE || nodes < prediction.routers) &&
      "The trial's traffic differs from that of the predicted round, so it can withhold other values and have other margins.",
  ].filter((remark) => remark !== false);
  return [
    '3. Try it on this machine',
    formatStep(
      `Start a local fleet of ${nodes} nodes. Its directory and results are as private as the sample:`,
      commands.up,
    ),
    formatStep(
      'In a second terminal in this directory, send the sample to each node, and run a round:',
      ...commands.send.split('\n'),
      commands.round,
    ),
    ...(remarks.length > 0 ? [formatParagraph(remarks.join(' '))] : []),
  ];
}

function formatProduction({ commands, promises }: SignalCheck): string[] {
  return [
    '4. Run it in production',
    formatParagraph(
      "The models and tasks are only suggestions. Check them against the router's configuration, because the fleet's " +
        'names and bounds are public, and epsilon does not cover their choice. No bound, limit or schedule comes from the sample.',
    ),
    formatStep(
      'Create the fleet with your own URL and node names, on a machine that accepts no inbound connections:',
      commands.init,
    ),
    formatStep(
      'Copy only the directory that contains coordinator.json to a server, and start the coordinator there, behind a TLS proxy:',
      commands.coordinator,
    ),
    formatStep("Keep the maintainer running on the first machine, which holds the authority's key:", commands.maintain),
    formatStep(
      'Start a node next to each router, with its own name. Nodes on one machine each need their own --port:',
      commands.join,
    ),
    formatParagraph(
      'Then let each router send its signals to PUT /v1/signal of its node, by default at http://127.0.0.1:8500.',
    ),
    ...formatSection(
      'You make these promises. A sample cannot prove them, and epsilon does not hold if one is false:',
      promises,
    ),
  ];
}

function formatCounting({
  requests,
  lost,
  counted,
  retries,
  rejections,
  warnings,
  notes,
}: SignalCheck['counting']): string[] {
  const describe = ({ detail, action }: SignalWarning): string => `${detail}; ${action}`;
  return [
    '1. What the node would count',
    formatParagraph(
      `Of ${formatCount(requests)} requests, ${formatCount(requests - lost)} reach a round and count as ` +
        `${formatCount(counted)}, and ${formatCount(lost)} are lost.` +
        (retries > 0 ? ` The node ignores ${pluralise(retries, 'repeated signal')}.` : ''),
    ),
    ...formatSection(
      'Rejections:',
      rejections.map(({ signals, first, message }) => `${pluralise(signals, 'signal')}, first at ${first}: ${message}`),
    ),
    ...formatSection('Warnings, each from the first round that has it:', warnings.map(describe)),
    ...formatSection('Notes, each from the first round that has it:', notes.map(describe)),
  ];
}

const listEncryptedMeasures = ({ withheld }: DecodedSums): DecodedSums['withheld'] =>
  withheld.filter(({ reason }) => reason === 'few_suppliers');

/** Formats the pairs as the table of `round result` does, so that the user can compare the two. */
function formatPairs(pairs: readonly PairPrediction[], result: DecodedSums): string[][] {
  const isMeasured = ({ standard_errors: errors = {} }: PairPrediction, { name }: Quantity): boolean => name in errors;
  const columns = QUANTITIES.filter(
    (column) => column.name !== 'total_samples' && pairs.some((pair) => isMeasured(pair, column)),
  );
  const encrypted = listEncryptedMeasures(result);
  const rows = pairs.map((pair) => {
    const { key, requests, outcome, borderline } = pair;
    const getMark = (quantity: string): string => (borderline.some((field) => field === quantity) ? '?' : '');
    const cells = columns.map((column) => {
      if (outcome !== 'published' || !isMeasured(pair, column)) return '-';
      const cell = readCell(result, key, column);
      const absence = encrypted.some((entry) => entry.key === key && entry.measure === column.name)
        ? 'encrypted'
        : 'withheld';
      return (cell ? formatCell(cell) : absence) + getMark(column.name);
    });
    return [key, formatCount(requests), outcome + getMark('total_samples'), ...cells];
  });
  return [['model:task', 'requests', 'result', ...columns.map(({ heading }) => heading)], ...rows];
}

function formatPrediction({ prediction: { routers, epsilon, period_s: periodS, pairs }, result }: Report): string[] {
  const title = `2. Prediction for ${routers} similar routers`;
  if (pairs.length === 0) return [title, 'No request reaches a round.'];
  const encrypted = pairs.filter(({ outcome }) => outcome === 'encrypted').length;
  const countEncrypted = ({ key, standard_errors: errors = {} }: PairPrediction): number =>
    listEncryptedMeasures(result).filter((entry) => entry.key === key && String(entry.measure) in errors).length;
  const isAnyWithheld = pairs.some(
    (pair) =>
      pair.outcome === 'withheld' ||
      pair.published.length + countEncrypted(pair) < Object.keys(pair.standard_errors ?? {}).length,
  );
  const remarks = [
    pairs.length > MAX_SHOWN_PAIRS && `Pass --json to see all ${pairs.length} pairs.`,
    encrypted > 0 &&
      `Too few requests leave ${pluralise(encrypted, 'pair')} encrypted. If that affects most requests, a production fleet runs its rounds less often. With --owners one, it decrypts every pair.`,
    pairs.some(countEncrypted) &&
      'An encrypted measure has too few values to show that more than one router supplied it. Combining rounds does not decrypt it.',
    (encrypted > 0 || pairs.some(countEncrypted)) &&
      'This predicts single rounds. By default, a production fleet tries an encrypted pair or quality once more, after one or four weeks.',
    ...listMeasureNotes({ ...result, withheld: [] }),
    isAnyWithheld &&
      'A result withholds the values that are mostly noise, unless you combine enough rounds. Latencies and costs have less noise if your router allows a lower --max-latency-s or --max-usd-per-million-tokens.',
    pairs.some(({ borderline }) => borderline.length > 0) &&
      'A question mark means that only some rounds publish the value, depending on their traffic and their noise.',
  ].filter((remark) => remark !== false);
  return [
    title,
    formatParagraph(
      `This is an average round, with one round every ${formatDuration(periodS * 1000, 'nearest')} at epsilon ${epsilon}. Margins are 95% intervals.`,
    ),
    alignColumns(formatPairs(pairs.slice(0, MAX_SHOWN_PAIRS), result)).join('\n'),
    ...remarks.map(formatParagraph),
  ];
}
