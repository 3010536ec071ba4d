/**
 * Files that are transferred between an online machine and the authority's offline machine: requests in one direction
 * and signed documents in the other. Both are JSON with base64-encoded messages, which the reader verifies.
 */
import { verifyFleet } from '@secagg/protocol';
import {
  enrolmentMessage,
  type EnrolmentRequest,
  enrolmentRequestMessage,
  freshnessProofMessage,
  type Signed,
  signedMessage,
} from '@secagg/schema';
import * as z from 'zod';
import { jsonText, readJson, replaceFile } from '../../files';
import { type FleetDirectory } from './fleet-directory';
import { CommandError } from '../../output';

export interface RelayedRequest {
  /** The party's id according to the relay; not yet verified. */
  readonly id: string;
  readonly request: EnrolmentRequest;
}

const requestsSchema = z.strictObject({ requests: z.array(z.base64()) });
const documentsSchema = z.strictObject({
  policy: z.base64(),
  roster: z.base64(),
  freshness: z.base64().optional(),
  freshness_key: z.base64().optional(),
});

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const bytes = (value: string): Uint8Array => new Uint8Array(Buffer.from(value, 'base64'));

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

export const writeRequests = (path: string, requests: readonly RelayedRequest[]): void =>
  replaceFile(
    path,
    jsonText({ requests: requests.map(({ request }) => text(enrolmentRequestMessage.encode(request))) }),
  );

export const readRequests = (path: string): RelayedRequest[] =>
  read(path, requestsSchema, 'certificate requests').requests.map(decodeRequest);

/** @param key the online key's delegation, if it was re-signed. Otherwise the online machine already has it. */
export function writeSigned(path: string, directory: FleetDirectory, key?: Signed): void {
  const { policy, roster } = directory.documents();
  const freshness = directory.freshness();
  const signed = {
    policy: text(signedMessage.encode(policy)),
    roster: text(signedMessage.encode(roster)),
    freshness: freshness && text(freshnessProofMessage.encode(freshness)),
    freshness_key: key && text(signedMessage.encode(key)),
  };
  replaceFile(path, jsonText(signed));
}

/** Replaces the documents in the fleet directory with those in the file. */
export function importSigned(path: string, directory: FleetDirectory): void {
  const found = read(path, documentsSchema, 'signed documents');
  const signed = (value: string): Signed => signedMessage.decode(bytes(value));
  const documents = { policy: signed(found.policy), roster: signed(found.roster) };
  const freshness = found.freshness === undefined ? undefined : freshnessProofMessage.decode(bytes(found.freshness));
  const key = found.freshness_key === undefined ? undefined : signed(found.freshness_key);
  // After a hand-over, new invitations must use the new authority key.
  directory.writeAuthorityKey(verifyFleet(directory.publicKey(), documents).authorityKey);
  directory.writeDocument('policy', documents.policy);
  directory.writeDocument('roster', documents.roster);
  if (freshness) directory.writeFreshness(freshness);
  if (key) directory.writeDocument('freshness-key', key);
}
