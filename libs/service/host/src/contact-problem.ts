/** Finds the cause of a failed request to the coordinator, and its remedies. */
import { type Condition, type Remedy } from '@secagg/conditions/condition';
import { type SecaggError } from '@secagg/schema';
import { type RouterNodeReason } from '@secagg/schema/internal/readiness';
import { CONTACT_CONDITIONS } from './contact-conditions';
import { certificateRevoked } from './fleet-conditions';

/** Leaves space for the causes of eight addresses. */
const MAX_DETAIL_LENGTH = 600;

/**
 * The likely cause of a failed request to the coordinator. Responses are unsigned, so this is only a hint for the
 * operator and never affects a node's behaviour.
 */
type ContactReason = Extract<RouterNodeReason, `coordinator_${string}` | 'certificate_revoked'>;

export function contactProblem(error: SecaggError): Condition {
  const reason = classifyContactError(error);
  const { problem } = error.details;
  const detail = `${error.code}: ${typeof problem === 'string' ? problem : error.message}`.slice(0, MAX_DETAIL_LENGTH);
  if (reason === 'certificate_revoked') return certificateRevoked({ detail, owner: 'node_owner' });
  const condition = CONTACT_CONDITIONS[reason](detail);
  return { ...condition, remedies: listProxyRemedies(error, condition.remedies) };
}

/** Returns the transport's advice if a proxy caused the error, and otherwise the condition's general remedies. */
function listProxyRemedies({ details }: SecaggError, general: readonly Remedy[]): readonly Remedy[] {
  const { advice, status, dropped, outboundProxy } = details;
  if (typeof advice !== 'string') return general;
  const remedy: Remedy = { actor: 'node_owner', text: advice };
  if (outboundProxy === true) return [remedy];
  // The node's own network can also drop a connection.
  if (dropped === true) return [{ ...remedy, actor: 'operator' }, ...general];
  if (typeof status !== 'number') return general;
  if (status >= 500) return [{ ...remedy, actor: 'operator' }];
  if (status < 300 || status === 404) return general;
  return [remedy, { actor: 'operator', text: 'if the proxy is in front of the coordinator, correct it there' }];
}

function classifyContactError({
  code,
  details: { unreachable, network, foreign, status, outboundProxy },
}: SecaggError): ContactReason {
  // A TLS error of the node's own proxy reveals nothing about the coordinator's certificate.
  if (outboundProxy === true) return status === 407 ? 'coordinator_refuses' : 'coordinator_unreachable';
  if (unreachable === true) return classifyNetworkError(typeof network === 'string' ? network : '');
  const isBusy = typeof status === 'number' && (status >= 500 || status === 429 || status === 408);
  if (isBusy) return 'coordinator_unavailable';
  if (foreign === true) return [401, 403].includes(status as number) ? 'coordinator_refuses' : 'coordinator_not_secagg';
  if (status === undefined) {
    // The response was successful, but its body could not be decoded or verified.
    if (['malformed', 'not_canonical', 'too_large'].includes(code)) return 'coordinator_not_secagg';
    // The message is complete and correctly encoded, but does not match this release's schema.
    if (code === 'invalid') return 'coordinator_other_release';
    return ['bad_signature', 'bad_certificate'].includes(code) ? 'coordinator_other_fleet' : 'coordinator_outdated';
  }
  // If only members can read the roster, this response is how a node learns of its revocation.
  if (code === 'revoked') return 'certificate_revoked';
  // A different Secagg service would not have any of the coordinator's routes.
  return code === 'not_found' || code === 'method_not_allowed' ? 'coordinator_not_secagg' : 'coordinator_refuses';
}

function classifyNetworkError(network: string): ContactReason {
  if (CERTIFICATE.test(network)) return 'coordinator_certificate';
  if (HANDSHAKE.test(network)) return 'coordinator_tls';
  return network.startsWith('HPE_') ? 'coordinator_not_secagg' : 'coordinator_unreachable';
}

/** Node and OpenSSL error codes for an untrusted certificate and for a failed TLS handshake. */
const CERTIFICATE =
  /^(DEPTH_ZERO_SELF_SIGNED_CERT|SELF_SIGNED_CERT_IN_CHAIN|UNABLE_TO_.*|CERT_.*|ERR_TLS_CERT_.*|HOSTNAME_MISMATCH|INVALID_(CA|PURPOSE)|ERROR_IN_CERT_.*|PATH_LENGTH_EXCEEDED)$/;
const HANDSHAKE = /^(EPROTO|ERR_SSL_.*|ERR_TLS_.*)$/;

/** Returns true if a connection error code indicates a TLS problem, which retrying will not fix. */
export const isTlsCode = (code: string | undefined): boolean =>
  code !== undefined && (CERTIFICATE.test(code) || HANDSHAKE.test(code));
