/** The result of `check-source --signals`, and its text form. */
import { MEASURES, type SignalWarning } from '@secagg/schema/internal';
import { formatPeriod } from '../../authority/policy/signed-terms/describe';
import { alignColumns, pluralise } from '../../output';
import { wrap } from '../../terminal/layout';
import { type Finding } from './evidence';
import { type PairPrediction } from './predict-errors';
import { type Proposal } from './propose-fleet';

/** The signals that the node rejects with the same kind of error. */
export interface Rejection {
  readonly signals: number;
  /** The position in the file of the signal to which `message` applies. */
  readonly first: string;
  readonly message: string;
}

/** The JSON output. */
export interface SignalCheck extends Pick<Proposal, 'commands' | 'promises'> {
  /** False if the sample contradicts a promise, or if the node would lose requests or a declared measure. */
  readonly agrees: boolean;
  readonly notice: string;
  readonly sample: { readonly signals: number; readonly from: string; readonly to: string };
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

const WIDTH = 80;
const MAX_SHOWN_PAIRS = 40;

const formatCount = (count: number): string => count.toLocaleString('en-US');
const formatParagraph = (text: string): string => wrap(text, WIDTH).join('\n');
const formatList = (items: readonly string[]): string =>
  items.map((item) => `- ${wrap(item, WIDTH - 2).join('\n  ')}`).join('\n');

/** Returns nothing if the list is empty. */
const formatSection = (title: string, items: readonly string[]): string[] =>
  items.length > 0 ? [`${formatParagraph(title)}\n${formatList(items)}`] : [];

export function formatReport(check: SignalCheck): string {
  const { notice, sample, agrees, contradictions, observations } = check;
  return [
    formatParagraph(notice),
    formatParagraph(`The sample has ${pluralise(sample.signals, 'signal')}, from ${sample.from} to ${sample.to}.`),
    ...formatSection(
      'The sample shows:',
      observations.map(({ detail }) => detail),
    ),
    ...formatCommands(check),
    ...formatCounting(check.counting),
    ...formatPrediction(check.prediction),
    ...formatSection(
      'The sample contradicts these promises:',
      contradictions.map(({ detail }) => detail),
    ),
    formatParagraph(
      agrees
        ? 'The sample contradicts no promise, and the node loses no request.'
        : 'The check failed. Fix the contradictions, rejections and warnings above, and repeat it before you run the commands.',
    ),
  ].join('\n\n');
}

function formatCommands({ commands, promises }: SignalCheck): string[] {
  return [
    '1. Commands',
    formatParagraph(
      "The models and tasks are only suggestions. Check them against the router's configuration, because the fleet's " +
        'names and bounds are public, and epsilon does not cover their choice. No bound, limit or schedule comes from the sample.',
    ),
    `${formatParagraph('Create the fleet with your own URL and node names, and start its coordinator:')}\n  ${commands.init}\n  ${commands.up}`,
    `${formatParagraph('Start a node next to each router, with its own invitation. Nodes on one machine each need their own --port:')}\n  ${commands.join}`,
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
    '2. What the node would count',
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

function formatPrediction({ routers, epsilon, period_s: periodS, pairs }: SignalCheck['prediction']): string[] {
  const title = `3. Prediction for ${routers} similar routers`;
  if (pairs.length === 0) return [title, 'No request reaches a round.'];
  const fields = MEASURES.map(({ mean }) => mean).filter((field) =>
    pairs.some((pair) => pair.standard_errors?.[field]),
  );
  const formatError = (error: number | undefined): string => {
    if (error === undefined) return '-';
    return error < 1e-4 ? error.toExponential(1) : String(Number(error.toPrecision(2)));
  };
  const rows = pairs
    .slice(0, MAX_SHOWN_PAIRS)
    .map(({ key, requests, outcome, standard_errors: errors }) => [
      key,
      formatCount(requests),
      outcome,
      ...fields.map((field) => formatError(errors?.[field])),
    ]);
  const count = (wanted: PairPrediction['outcome']): number => pairs.filter(({ outcome }) => outcome === wanted).length;
  const remarks = [
    pairs.length > MAX_SHOWN_PAIRS && `Pass --json to see all ${pairs.length} pairs.`,
    count('encrypted') > 0 &&
      `Too few requests leave ${pluralise(count('encrypted'), 'pair')} encrypted. If you own every router, pass --owners one, which decrypts every pair.`,
    count('withheld') > 0 &&
      `Results withhold ${pluralise(count('withheld'), 'pair')} as mostly noise, unless you combine several rounds.`,
  ].filter((remark) => remark !== false);
  return [
    title,
    formatParagraph(
      `These are the requests and the standard errors of an average round, with one round every ${formatPeriod(periodS * 1000)} at epsilon ${epsilon}:`,
    ),
    alignColumns([['Pair', 'Requests', 'Result', ...fields], ...rows]).join('\n'),
    ...remarks.map(formatParagraph),
  ];
}
