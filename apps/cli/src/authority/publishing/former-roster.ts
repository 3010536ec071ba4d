/**
 * Compares a publication with a published roster that a former key of the authority signed. A thief may have signed
 * that roster, so it can only cause a rejection, and nothing in it is merged.
 */
import { type FleetDocuments, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError } from '@secagg/schema';
import { type HandOver, handOverMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { isOutcomeUnknown } from '../../base/failure';
import { CommandError } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { type Warn } from './merge-parties';
import { listLosses } from './roster-losses';

/** A node responds with these codes, because it does not serve the documents. */
const NO_ROUTE_CODES: readonly string[] = ['not_found', 'method_not_allowed'];

/** Returns undefined unless a key that one of the hand-overs replaced has signed the documents. */
export function verifyUnderFormerKey(
  handOvers: readonly HandOver[] | undefined,
  documents: FleetDocuments,
): FleetView | undefined {
  for (const { body } of handOvers ?? []) {
    const { previous } = handOverMessage.decode(body);
    const view = unlessRefused(() => verifyFleet(previous, documents));
    // Verification follows the roster's own hand-overs, which may lead to a thief's key.
    if (view && sameBytes(view.authorityKey, previous)) return view;
  }
  return undefined;
}

/**
 * Does nothing unless a former key signed the served documents.
 * @param next the documents to publish
 * @throws CommandError if they would undo a part of the served roster, or their versions are too low to replace it
 */
export function checkFormerRoster(directory: FleetDirectory, next: FleetView, served: FleetDocuments): void {
  const published = verifyUnderFormerKey(next.roster.hand_overs, served);
  if (!published) return;
  const losses = listLosses(directory, next, published);
  const isLater = next.policy.version > published.policy.version && next.roster.version > published.roster.version;
  if (losses.length === 0 && isLater) return;
  const problem = losses.length > 0 ? `would ${losses.join('; ')}` : 'need higher versions';
  throw new CommandError(
    `nothing was published, because the new documents (${formatVersions(next)}) ${problem}. A former key of the ` +
      `authority signed the coordinator's documents (${formatVersions(published)}), so they cannot be merged; ` +
      'follow docs/reference/recovery.md, "A rejected hand-over"',
  );
}

const formatVersions = ({ policy, roster }: FleetView): string => `policy ${policy.version}, roster ${roster.version}`;

export const describeUncompared = ({ message }: SecaggError): string =>
  "could not compare the documents with the coordinator's roster, so check with secagg fleet show that they list " +
  `every member and revoke every party that must stay out: ${message}`;

/** Tries the directory's keys first, because a coordinator accepts documents even with a token that cannot read. */
async function fetchServed(url: string, directory: FleetDirectory, tokenFile?: string): Promise<FleetDocuments> {
  try {
    return await withCoordinator(url, { directory }, (client) => client.fleet());
  } catch (error) {
    if (tokenFile === undefined || !(error instanceof SecaggError) || isOutcomeUnknown(error.code)) throw error;
    return withCoordinator(url, { tokenFile }, (client) => client.fleet());
  }
}

/**
 * Applies {@link checkFormerRoster} to every service, if the documents follow a hand-over. A coordinator that denies
 * the read must still receive them, because it learns the authority's new key only from the documents.
 * @param tokenFile the token of the only service, which is either a node or a coordinator
 * @returns the error of each unavailable service. Do not publish to those services, because they were not checked.
 * @throws CommandError if a roster fails the check
 */
export async function checkFormerRosters(
  directory: FleetDirectory,
  documents: FleetDocuments,
  urls: readonly string[],
  warn: Warn,
  tokenFile?: string,
): Promise<Map<string, SecaggError>> {
  const unavailable = new Map<string, SecaggError>();
  if (!rosterMessage.decode(documents.roster.body).hand_overs) return unavailable;
  const next = verifyFleet(directory.publicKey(), documents);
  const check = async (url: string): Promise<void> => {
    try {
      checkFormerRoster(directory, next, await fetchServed(url, directory, tokenFile));
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (isOutcomeUnknown(error.code)) unavailable.set(url, error);
      else if (!NO_ROUTE_CODES.includes(error.code)) warn(describeUncompared(error));
    }
  };
  await Promise.all(urls.map(check));
  return unavailable;
}
