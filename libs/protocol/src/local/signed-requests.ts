/**
 * Authenticates a node's messages with the services' signed reads (docs/design/protocol.md, "Signed reads"). Writes are
 * signed too, because their errors reveal which rounds exist.
 */
import { type PartyId, SecaggError } from '@secagg/schema';
import { MAX_READ_SKEW_MS, verifyReader } from '../core/coordinator/readers';
import { signRead } from '../core/fleet/signed-read';
import { type CoordinatorKeys, type RouterKeys } from './party-keys';
import { type TransportRequest } from './transport-messages';

/** One text for all causes, so that a stranger cannot test which names are on the roster. */
const UNKNOWN_SIGNER =
  "the message is not signed by one of this fleet's routers; check that the node and the coordinator have keys from " +
  'the same call of createSecureAggregationKeys, and that the node runs version 0.20.0 or later';

/** Omits the body, which has a signature of its own. No route of the services has this path. */
function getTarget(request: TransportRequest): string {
  const query = new URLSearchParams(request.round === undefined ? {} : { round: request.round });
  return `/classes/${request.type}?${query.toString()}`;
}

export function signRequest({ id, party }: RouterKeys, request: TransportRequest, atMs: number): TransportRequest {
  const keys = { authorityKey: party.state.view.authorityKey, party: id, secretKeys: [party.identity.secretKey] };
  return { ...request, signature: signRead(keys, getTarget(request), Math.floor(atMs)) };
}

/**
 * Returns the party that has signed a request.
 * @throws SecaggError `bad_token`, which has the detail `now_ms` if only the time is wrong, or `expired`.
 */
export function authenticate({ party: { state }, clock }: CoordinatorKeys, request: TransportRequest): PartyId {
  const nowMs = clock();
  const reader = verifyReader(state, request.signature ?? '', getTarget(request), nowMs);
  if (reader?.signer === undefined || (request.type === 'poll' && request.party !== reader.signer))
    throw new SecaggError('bad_token', UNKNOWN_SIGNER);
  if (reader.reads !== 'everything')
    throw new SecaggError(reader.code, `the keys of ${reader.signer} have expired by the coordinator's clock`);
  if (Math.abs(nowMs - reader.signedAtMs) <= MAX_READ_SKEW_MS) return reader.signer;
  const problem = `the signature's time differs from the coordinator's clock by more than ${MAX_READ_SKEW_MS} ms`;
  throw new SecaggError('bad_token', problem, { now_ms: Math.floor(nowMs) });
}
