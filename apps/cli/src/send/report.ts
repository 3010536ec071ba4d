/** The result of `secagg send`, and its text form. */
import { describeAccount, type LogAccount } from '@secagg/call-logs';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { CommandError } from '../base/output';
import { wrap } from '../base/text-layout';
import { type DeliveryReport, type Payload } from './delivery';

const WIDTH = 120;
/** A period needs several exports, or it could fall between two of them (docs/design/privacy-analysis.md, "Limits of periods"). */
const EXPORTS_PER_PERIOD = 6;

export interface NodeReport extends DeliveryReport {
  readonly node: string;
  readonly paths: readonly string[];
  readonly unit: Payload['unit'];
  /** The fleet's signed period. Absent if it has none. */
  readonly period_s: number | undefined;
  /** The time of the oldest call that the node accepts. Absent if a call needs no time. */
  readonly earliest: string | undefined;
}

/** The JSON output. */
export interface SendReport {
  readonly trial: boolean;
  /** The account of each log's rows. */
  readonly files: readonly (LogAccount & { readonly path: string })[];
  readonly nodes: readonly NodeReport[];
  readonly notices: readonly string[];
}

const formatCount = (count: number): string => count.toLocaleString('en-US');
const countUnits = (count: number, unit: string): string => `${formatCount(count)} ${unit}${count === 1 ? '' : 's'}`;

interface Situation {
  readonly isTrial: boolean;
  /** True if several nodes have received the same file. */
  readonly isCopied: boolean;
  readonly nodes: readonly NodeReport[];
}

function adviseOnSchedule(periodMs: number, unit: Payload['unit']): string {
  const period = formatDuration(periodMs);
  const interval = formatDuration(periodMs / EXPORTS_PER_PERIOD, 'nearest').replace(/^1 /, '');
  // Signals that each covered a whole period would count their requests several times.
  const overlap = unit === 'call' ? `, and let each export cover the last ${period}` : '';
  return `This fleet counts only the ${unit}s of the last ${period}. Send them at least every ${interval}${overlap}.`;
}

export function listNotices({ isTrial, isCopied, nodes }: Situation): string[] {
  const [{ period_s: periodS, unit }] = nodes;
  return [
    isCopied &&
      `This result is not private. Every node has received the same ${unit}s, so the sum shows this file's own values.`,
    isTrial &&
      `A trial counts ${unit}s of any age in its next round, whereas a production fleet counts only those of one period.`,
    periodS !== undefined && adviseOnSchedule(1000 * periodS, unit),
  ].filter((notice) => notice !== false);
}

function explainSkip(reason: string, { earliest, period_s: periodS }: NodeReport): string {
  if (reason === 'no_time') return 'without a time; add a column with the time of each call';
  if (reason === 'future') return "dated after the node's clock; check that the times state their zone, or are in UTC";
  if (reason !== 'too_old') return `as ${reason}`;
  const cause = periodS === undefined ? '' : 'they are older than one period, or ';
  return `from before ${earliest ?? "the node's limit"}, because ${cause}the node cannot check whether they have counted`;
}

function formatNode(report: NodeReport, { trial }: SendReport): string[] {
  const { node, paths, unit, total, accepted, duplicate, skipped, rejected, unlisted, warnings, unsent, error } =
    report;
  const details = [
    duplicate > 0 && `skipped ${formatCount(duplicate)} that the node had already received`,
    ...Object.entries(skipped).map(([reason, count]) => `skipped ${formatCount(count)} ${explainSkip(reason, report)}`),
    ...rejected.map(({ count, message }) => `rejected ${formatCount(count)}, starting with: ${message}`),
    unlisted > 0 &&
      `rounds ignore ${countUnits(unlisted, unit)} whose model the fleet does not list; secagg names lists the names`,
    ...warnings.map((warning) => `warning: ${warning}`),
    error !== undefined && `stopped before the last ${formatCount(unsent)}: ${error}`,
  ].filter((line) => line !== false);
  return [
    `${node}: accepted ${formatCount(accepted)} of ${countUnits(total, unit)}${trial ? ` from ${paths[0]}` : ''}`,
    ...details.flatMap((line) => wrap(line, WIDTH - 2)).map((line) => `  ${line}`),
  ];
}

export function formatSendReport(report: SendReport): string {
  const files = report.files.flatMap((file) => {
    const [summary, ...details] = describeAccount(file);
    return [`${file.path}: ${summary}`, ...details];
  });
  const nodes = report.nodes.flatMap((node) => formatNode(node, report));
  return [files, nodes, report.notices.flatMap((notice) => wrap(notice, WIDTH))]
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}

/** Returns an error if a node has stopped responding, or if nothing in its files can reach a round. */
export function findFailure({ nodes }: SendReport): CommandError | undefined {
  const stopped = nodes.find(({ error }) => error !== undefined);
  if (stopped)
    return new CommandError(
      `${stopped.node} has not acknowledged ${countUnits(stopped.unsent, stopped.unit)}; repeat this command, which counts nothing twice`,
    );
  const unserved = nodes.find(
    ({ total, accepted, duplicate, unlisted }) => total > 0 && accepted + duplicate <= unlisted,
  );
  return (
    unserved && new CommandError(`no ${unserved.unit} for ${unserved.node} can enter a round; see the reasons above`)
  );
}
