/** Publishes fleet documents to coordinators and nodes, which accept them through the same API. */
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { type FleetDocuments, type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type FreshnessProof, SecaggError } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { addWarnings, CommandResult, CommandError, UsageError } from '../../base/output';
import { checkFormerRosters } from './former-roster';
import { isBehind, fetchPublishedFleet, mergePublished } from './published-fleet';
import { type Warn } from './merge-parties';
import { withClient, readToken } from '../../requests/clients';

/** Maps each URL to `taken` or an error message. */
type Outcomes = Readonly<Record<string, string>>;

export interface Publication {
  readonly published: Outcomes;
}

const formatOutcome = ({ code, message }: SecaggError): string => `${code}: ${message}`;

/** @throws UsageError if the token would be sent to several services */
export function checkTokenTargets(urls: readonly string[], tokenFile: string | undefined): void {
  if (tokenFile !== undefined && urls.length > 1)
    throw new UsageError(
      '--token-file can only be used with a single URL, so that the token is not sent to other services',
    );
}

/**
 * Sends the documents to every URL. An unreachable service does not affect the others.
 * @param tokenFile the file with a node's bearer token
 */
export async function publishTo(
  urls: readonly string[],
  { documents, freshness }: { readonly documents?: FleetDocuments; readonly freshness?: FreshnessProof },
  tokenFile?: string,
): Promise<Outcomes> {
  checkTokenTargets(urls, tokenFile);
  const token = tokenFile === undefined ? undefined : readToken(tokenFile);
  const give = async (client: CoordinatorClient | RouterNodeClient): Promise<string> => {
    try {
      // Send the documents first, because the statement may refer to them.
      if (documents) await client.putFleet(documents);
      if (freshness) await client.putFreshness(freshness);
      return 'taken';
    } catch (error) {
      if (error instanceof SecaggError) return formatOutcome(error);
      throw error;
    }
  };
  const outcomes = urls.map(async (url): Promise<[string, string]> => {
    const ca = readCoordinatorTrust();
    const client = token === undefined ? new CoordinatorClient({ url, ca }) : new RouterNodeClient({ url, ca, token });
    return [parseServiceUrl(url).shown, await withClient(client, give)];
  });
  return Object.fromEntries(await Promise.all(outcomes));
}

const listFailures = (published: Outcomes): string[] =>
  Object.entries(published).flatMap(([url, outcome]) => (outcome === 'taken' ? [] : [`${url}: ${outcome}`]));

/** Returns the result, with a failure that lists any services that did not accept the documents. */
export function published<Done extends Partial<Publication>>(done: Done): CommandResult<Done> {
  const failed = listFailures(done.published ?? {});
  return new CommandResult(done, undefined, failed.length > 0 ? new CommandError(failed.join('\n')) : undefined);
}

/** Sends the directory's documents without any check. */
export async function sendDirectory(directory: FleetDirectory, urls: readonly string[], tokenFile?: string) {
  const documents = directory.documents();
  return {
    published: await publishTo(urls, { documents, freshness: directory.freshness() }, tokenFile),
    policy: directory.policy().version,
    roster: rosterMessage.decode(documents.roster.body).version,
  };
}

/**
 * Sends the directory's documents to the services.
 * @throws CommandError if they would undo a part of a roster from before a hand-over
 */
export async function publishDirectory(
  directory: FleetDirectory,
  urls: readonly string[],
  warn: Warn,
  tokenFile?: string,
) {
  const unavailable = await checkFormerRosters(directory, directory.documents(), urls, warn, tokenFile);
  const available = urls.filter((url) => !unavailable.has(url));
  const done = await sendDirectory(directory, available, tokenFile);
  const skipped = [...unavailable].map(([url, error]) => [parseServiceUrl(url).shown, formatOutcome(error)] as const);
  return { ...done, published: { ...done.published, ...Object.fromEntries(skipped) } };
}

/**
 * Imports changes published from another copy of the fleet directory, so that the next roster does not drop any party.
 */
export async function catchUp(directory: FleetDirectory, url: string, warn: Warn): Promise<FleetView | undefined> {
  const found = await fetchPublishedFleet(directory, url);
  if (found) mergePublished(directory, found, warn);
  return found;
}

/** Collects the warnings of a command's merges. If the command fails, they are appended to its error. */
export async function withMergeWarnings<Result extends object>(run: (warn: Warn) => Promise<Result>): Promise<Result> {
  const warnings = new Set<string>();
  try {
    const result = await run((text) => void warnings.add(text));
    return addWarnings(result, [...warnings]);
  } catch (error) {
    if (error instanceof Error) for (const warning of warnings) error.message += `\nwarning: ${warning}`;
    throw error;
  }
}

const MAX_ATTEMPTS = 3;

/**
 * Signs and publishes, and retries if another operator published from a copy of the fleet directory in the meantime.
 * @param coordinator defaults to the fleet's coordinator
 * @param sign receives the coordinator's current documents; must be safe to call again
 */
export function signAndPublish<Summary extends object>(
  directory: FleetDirectory,
  coordinator: string | undefined,
  sign: (published: FleetView | undefined) => Summary,
): Promise<CommandResult<Summary & Publication>> {
  const url = coordinatorUrl(coordinator, directory);
  const attempt = async (warn: Warn): Promise<Summary & Publication> => {
    for (let tries = 1; ; tries++) {
      const signed = sign(await catchUp(directory, url, warn));
      const done = await publishDirectory(directory, [url], warn);
      const rival =
        listFailures(done.published).length > 0 && tries < MAX_ATTEMPTS && (await fetchPublishedFleet(directory, url));
      if (!rival || !isBehind(directory, rival)) return { ...signed, ...done };
    }
  };
  return directory.withLock(async () => published(await withMergeWarnings(attempt)));
}
