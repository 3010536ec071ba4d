/** Finds the nodes that receive the files, and checks that they accept exports before any file is read. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { SecaggError } from '@secagg/schema';
import { CommandError, pluralise, UsageError } from '../base/output';
import { isLocalFleet } from '../fleet-directory/fleet-lookup';
import { formatLocalUrl, planLayout } from '../local-fleet/options';
import { isFleetRunning } from '../local-fleet/preflight';
import { getServiceUrl, readOwnToken } from '../node/local-set-up';
import { readToken } from '../requests/clients';
import { adviseOnMissingNode } from '../target/local-service';
import { type Target } from '../target/target';
import { ExportClient } from './export-client';

const STARTUP_WAIT_MS = 120_000;
const STARTUP_POLL_MS = 500;

export interface Destination {
  /** The node's id, or its URL without any password. */
  readonly name: string;
  readonly client: ExportClient;
  /** The files that the node receives. */
  readonly paths: readonly string[];
}

export interface NodeChoice {
  readonly node?: string;
  readonly tokenFile?: string;
}

/** The times of the calls that a node accepts. */
export interface Window {
  /** The time of the oldest call that the node accepts. Undefined if a call needs no time. */
  readonly earliestMs: number | undefined;
  /** The fleet's signed period, if it has one. */
  readonly periodMs: number | undefined;
}

export const isTrial = (target: Target, { node }: NodeChoice): boolean =>
  node === undefined && target.findRecord() !== undefined && isLocalFleet(target.fleet);

/** The caller closes the clients. */
export function findDestinations(target: Target, paths: readonly string[], choice: NodeChoice): Destination[] {
  const connect = (url: string, findToken = (): string | undefined => target.findNodeToken(url)): ExportClient =>
    new ExportClient({ url, token: choice.tokenFile === undefined ? findToken() : readToken(choice.tokenFile) });
  if (choice.node !== undefined)
    return [{ name: parseServiceUrl(choice.node).shown, client: connect(choice.node), paths }];
  if (isTrial(target, choice))
    return assignTrialNodes(target, paths).map(({ url, ...node }) => ({ ...node, client: connect(url) }));
  const node = target.findNode();
  if (!node)
    throw new UsageError(
      `there is no node or trial here; pass --node or --dir, or ${adviseOnMissingNode(target, 'secagg fleet up --local')}`,
    );
  const url = getServiceUrl(node);
  return [{ name: node.id ?? url, client: connect(url, () => readOwnToken(node)), paths }];
}

function assignTrialNodes(target: Target, paths: readonly string[]): { name: string; url: string; paths: string[] }[] {
  const { fleet } = target;
  const { nodes } = planLayout(target.preferFleet()?.init_options);
  if (paths.length > nodes.length)
    throw new UsageError(
      `in a trial, each file goes to one node, but there are ${paths.length} files for ${pluralise(nodes.length, 'node')}; ` +
        "put each router's files in one directory, and pass the directories",
    );
  // Another node could be listening on the ports of a stopped trial.
  if (!isFleetRunning(fleet))
    throw new CommandError(
      `the trial in the directory ${fleet.path} is not running; repeat its fleet up command, or select a node with --dir`,
    );
  return (paths.length === 1 ? nodes : nodes.slice(0, paths.length)).map((node, index) => ({
    name: node.id,
    url: formatLocalUrl(node),
    paths: [paths[index % paths.length]],
  }));
}

/** The nodes of a trial may still be joining when the user pastes the next command. */
export async function waitUntilReady({ name, client }: Destination, onWait: () => void): Promise<void> {
  const deadlineMs = performance.now() + STARTUP_WAIT_MS;
  for (;;) {
    try {
      return await client.ready({ attempts: 1 });
    } catch (error) {
      if (!(error instanceof SecaggError) || error.code !== 'unavailable') throw error;
      if (performance.now() > deadlineMs)
        throw new CommandError(`the node ${name} is not ready; secagg status shows why`, { cause: error });
      onWait();
      await sleep(STARTUP_POLL_MS);
    }
  }
}

/** @throws CommandError if the node is unreachable, or accepts no exports */
export async function fetchWindow({ name, client }: Destination, inTrial: boolean): Promise<Window> {
  try {
    const { periods } = await client.status();
    const { earliest_ms: earliestMs } = await client.postCalls(new Uint8Array());
    return { earliestMs: earliestMs ?? undefined, periodMs: periods?.min_ms };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    if (inTrial && error.details.reason === 'gateway')
      throw new CommandError(
        `the node ${name} has received reports from a gateway or an example, whose calls could count twice; ` +
          'stop this trial, and start another trial with --dir',
      );
    const problem = error.code === 'not_found' ? 'it is not a node of version 0.20.0 or later' : error.message;
    throw new CommandError(`cannot send to ${name}: ${problem}`, { cause: error });
  }
}
