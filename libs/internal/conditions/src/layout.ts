/**
 * Arranges a status for people. A healthy node often has four notes, which would fill a phone's first screen. The
 * pages and `secagg status` share these rules. The JSON retains every note, because scripts may depend on them.
 */
import { type Remedy } from './condition';
import { type Problem } from './render';
import { describeSkipReason } from './skip-reasons';

type Entry = Pick<Problem, 'reason' | 'severity'> & {
  readonly remedies?: readonly Pick<Remedy, 'command'>[] | undefined;
};

type Counts = Readonly<Record<string, number>>;

/** The fields of a node's status that describe its requests. */
interface RequestStatus {
  readonly account?: {
    readonly current: { readonly summary: string };
    readonly periods: readonly { readonly summary: string }[];
    readonly carried?: { readonly summary: string } | undefined;
  } | null;
  readonly requests?: { readonly summary: string; readonly not_counted: readonly { readonly detail: string }[] } | null;
  readonly reports?: { readonly rejected: Counts; readonly skipped?: Counts };
}

/** These conditions need the reader's attention, and are notes only because another party can cause them. */
const LEADING_NOTES = ['below_fleet', 'token_rejected'];

/** Only a member can notice a model that the fleet should list, because its name never leaves the node. */
const namesNewModel = ({ reason, remedies = [] }: Entry): boolean =>
  reason === 'names_unlisted' && remedies.some(({ command }) => command?.includes('add-model'));

const isLeading = (entry: Entry): boolean =>
  entry.severity !== 'note' || LEADING_NOTES.includes(entry.reason) || namesNewModel(entry);

/** Separates what the reader must see first from the other notes, and omits the note that a node's account replaces. */
export function arrangeProblems<Item extends Entry>(
  problems: readonly Item[],
  { account }: RequestStatus = {},
): { leading: Item[]; notes: Item[] } {
  const shown = account ? problems.filter(({ reason }) => reason !== 'requests_expired') : problems;
  return { leading: shown.filter(isLeading), notes: shown.filter((problem) => !isLeading(problem)) };
}

/** Starts the line that a page replaces with a bar. */
export const THIS_PERIOD = 'This period:';

/** Describes what happened to a node's requests. A node without an account has only a forecast. */
export function listAccountLines({ account, requests, reports }: RequestStatus): string[] {
  // Skipped and rejected reports never become requests, so the account does not cover them.
  const skipped = listCounts('Skipped reports', reports?.skipped, describeSkipReason);
  if (!account && requests) return [requests.summary, ...requests.not_counted.map(({ detail }) => detail), ...skipped];
  const last = account?.periods.at(0);
  return [
    ...(last ? [`Last period: ${last.summary}`] : []),
    ...(account ? [`${THIS_PERIOD} ${account.current.summary}`] : []),
    ...(account?.carried ? [`Carried: ${account.carried.summary}`] : []),
    ...skipped,
    ...listCounts('Invalid reports', reports?.rejected, (code) => code),
  ];
}

/** Returns one line with the largest count first, or no line if there are no counts. */
function listCounts(subject: string, counts: Counts | undefined, describe: (reason: string) => string): string[] {
  const parts = Object.entries(counts ?? {})
    .sort(([, a], [, b]) => b - a)
    .map(([reason, count]) => `${count.toLocaleString('en-US')} (${describe(reason)})`);
  return parts.length > 0 ? [`${subject} since the node started: ${parts.join(', ')}.`] : [];
}

interface RoutingStatus {
  readonly routing?: { readonly decisions: Counts } | undefined;
  readonly scores?: { readonly routed_requests: number } | undefined;
}

/** Returns true if the node has chosen a request's model since it started, or in the last day. */
export const isRouting = ({ routing, scores }: RoutingStatus): boolean =>
  Object.values(routing?.decisions ?? {}).some((count) => count > 0) || Boolean(scores?.routed_requests);
