/**
 * Files that are transferred between an online machine and the authority's offline machine: requests in one direction
 * and signed documents in the other. Both are JSON with base64-encoded messages, which the reader verifies.
 */
import { type FleetDocuments, type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type EnrolmentRequest, type FreshnessProof, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { enrolmentMessage, enrolmentRequestMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import * as z from 'zod';
import { jsonText, readJson, replaceFile } from '../base/files';
import { type FleetDirectory } from './fleet-directory';
import { CommandError } from '../base/output';

export interface RelayedRequest {
  /** The party's id according to the relay; not yet verified. */
  readonly id: string;
  readonly request: EnrolmentRequest;
}

/** The content of a file of requests. */
interface RequestsFile {
  readonly requests: readonly RelayedRequest[];
  /** The coordinator's documents, not yet verified. Releases up to 0.15.0 omit them. */
  readonly published: FleetDocuments | undefined;
}

/** The content of a file of signed documents. */
export interface SignedFile {
  readonly view: FleetView;
  readonly freshness: FreshnessProof | undefined;
  readonly delegation: Signed | undefined;
}

const pairSchema = z.strictObject({ policy: z.base64(), roster: z.base64() });
const requestsSchema = z.strictObject({ requests: z.array(z.base64()), published: pairSchema.optional() });
const documentsSchema = pairSchema.extend({ freshness: z.base64().optional(), freshness_key: z.base64().optional() });

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const bytes = (value: string): Uint8Array => new Uint8Array(Buffer.from(value, 'base64'));
const encodeSigned = (signed: Signed): string => text(signedMessage.encode(signed));
const decodeSigned = (value: string): Signed => signedMessage.decode(bytes(value));

const encodePair = ({ policy, roster }: FleetDocuments): z.infer<typeof pairSchema> => ({
  policy: encodeSigned(policy),
  roster: encodeSigned(roster),
});

const decodePair = ({ policy, roster }: z.infer<typeof pairSchema>): FleetDocuments => ({
  policy: decodeSigned(policy),
  roster: decodeSigned(roster),
});

function read<T extends z.ZodType>(path: string, schema: T, what: string): z.output<T> {
  const found = schema.safeParse(readJson(path));
  if (!found.success) throw new CommandError(`${path} does not contain ${what}`);
  return found.data;
}

/** @param encoded a base64-encoded enrolment request */
export const decodeRequest = (encoded: string): RelayedRequest => {
  const request = enrolmentRequestMessage.decode(bytes(encoded));
  return { id: enrolmentMessage.decode(request.body).id, request };
};

export function writeRequests(path: string, { requests, published }: RequestsFile): void {
  const encoded = requests.map(({ request }) => text(enrolmentRequestMessage.encode(request)));
  replaceFile(path, jsonText({ requests: encoded, published: published && encodePair(published) }));
}

export function readRequests(path: string): RequestsFile {
  const { requests, published } = read(path, requestsSchema, 'certificate requests');
  return { requests: requests.map(decodeRequest), published: published && decodePair(published) };
}

/** @param key the online key's delegation, if it was re-signed. Otherwise the online machine already has it. */
export function writeSigned(path: string, directory: FleetDirectory, key?: Signed): void {
  const freshness = directory.freshness();
  const signed = {
    ...encodePair(directory.documents()),
    freshness: freshness && text(freshnessProofMessage.encode(freshness)),
    freshness_key: key && encodeSigned(key),
  };
  replaceFile(path, jsonText(signed));
}

/** Reads the file, and verifies its policy and roster with the directory's key. */
export function readSigned(path: string, directory: FleetDirectory): SignedFile {
  const found = read(path, documentsSchema, 'signed documents');
  return {
    view: verifyFleet(directory.publicKey(), decodePair(found)),
    freshness: found.freshness === undefined ? undefined : freshnessProofMessage.decode(bytes(found.freshness)),
    delegation: found.freshness_key === undefined ? undefined : decodeSigned(found.freshness_key),
  };
}

/** Replaces the documents in the fleet directory with those in the file. */
export function importSigned({ view, freshness, delegation }: SignedFile, directory: FleetDirectory): void {
  // After a hand-over, new invitations must use the new authority key.
  directory.writeAuthorityKey(view.authorityKey);
  directory.writeDocument('policy', view.documents.policy);
  directory.writeDocument('roster', view.documents.roster);
  if (freshness) directory.writeFreshness(freshness);
  if (delegation) directory.writeDocument('freshness-key', delegation);
}
