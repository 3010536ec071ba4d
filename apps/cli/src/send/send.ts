/** Reports logs or signals to a node, or to the nodes of a trial (docs/reference/send.md). */
import { type ColumnMap } from '@secagg/call-logs';
import { SecaggError } from '@secagg/schema';
import { UsageError } from '../base/output';
import { type Target } from '../target/target';
import { Delivery, type Payload } from './delivery';
import {
  type Destination,
  fetchWindow,
  findDestinations,
  isTrial,
  type NodeChoice,
  waitUntilReady,
  type Window,
} from './destinations';
import { LogPayload } from './log-payload';
import { listNotices, type NodeReport, type SendReport } from './report';
import { containsSignals, readSignals } from './signal-payload';

export interface SendOptions extends NodeChoice {
  readonly columns?: ColumnMap;
}

interface ReadFiles {
  readonly payload: Payload;
  readonly files: SendReport['files'];
}

/**
 * Checks every node and reads every file before it sends anything.
 * @throws CommandError if a node accepts no exports, or if a file is unusable
 */
export async function sendFiles(
  target: Target,
  paths: readonly string[],
  options: SendOptions,
  showProgress: (text: string) => void,
): Promise<SendReport> {
  const trial = isTrial(target, options);
  const destinations = findDestinations(target, paths, options);
  try {
    const windows: Window[] = [];
    for (const destination of destinations) {
      if (trial) await waitUntilReady(destination, () => showProgress(`Waiting for ${destination.name} to start`));
      windows.push(await fetchWindow(destination, trial));
    }

    const isCopied = destinations.length > paths.length;
    const read: ReadFiles[] = [];
    for (const [index, destination] of (isCopied ? destinations.slice(0, 1) : destinations).entries()) {
      showProgress(`Reading ${destination.paths.join(', ')}`);
      // Each node applies its own limit to the calls that it receives.
      read.push(await readFiles(destination.paths, options, isCopied ? undefined : windows[index].earliestMs));
    }

    const nodes = await Promise.all(
      destinations.map((destination, index) =>
        deliver(destination, windows[index], read[isCopied ? 0 : index].payload),
      ),
    );
    const notices = listNotices({ isTrial: trial, isCopied, nodes });
    return { trial, files: read.flatMap(({ files }) => files), nodes, notices };
  } finally {
    await Promise.all(destinations.map(({ client }) => client.close()));
  }
}

async function readFiles(
  paths: readonly string[],
  { columns }: SendOptions,
  earliestMs: number | undefined,
): Promise<ReadFiles> {
  const kinds = new Set<boolean>();
  for (const path of paths) kinds.add(await containsSignals(path));
  if (kinds.size > 1)
    throw new UsageError('some files contain signals and others calls, which could count twice; send only one kind');
  if (kinds.has(true)) return { payload: await readSignals(paths, earliestMs), files: [] };
  const payload = new LogPayload(earliestMs);
  const files: SendReport['files'][number][] = [];
  for (const path of paths) files.push({ path, ...(await payload.read(path, columns)) });
  return { payload, files };
}

async function deliver({ name, client, paths }: Destination, window: Window, payload: Payload): Promise<NodeReport> {
  const delivery = new Delivery(payload.total);
  let problem: string | undefined;
  try {
    await payload.send(client, delivery);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    problem = error.message;
  }
  return {
    node: name,
    paths,
    unit: payload.unit,
    period_s: window.periodMs === undefined ? undefined : window.periodMs / 1000,
    earliest: window.earliestMs === undefined ? undefined : new Date(window.earliestMs).toISOString(),
    ...delivery.build(problem),
  };
}
