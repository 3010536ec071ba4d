/**
 * Decides which certificate requests the maintainer approves. The caller must hold the directory's lock.
 *
 * Each named node has its own invitation, because a reusable token would let one compromised node create enough routers
 * to surround a victim. The directory must have recorded the invitation, because the operator's key may be on the
 * coordinator's machine. The maintainer never retires or promotes a node, because the coordinator controls which nodes
 * appear absent.
 */
import { renewsAt } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type Certificate, SecaggError } from '@secagg/schema';
import { type RelayedRequest } from '../../fleet-directory/offline-transfer';
import { listUnrevoked, renewCertificates } from '../signing/documents';
import { classifyRequests, issueAll, type PendingEnrolment } from '../membership/approve';
import { getInvitationState } from '../membership/invitations';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { deferAdmissions, type LatestResults } from './deferrals';

const CERTIFICATE_DAYS = 365;

/** Approves preapproved invitations and due renewals. The caller must then sign a roster. */
export function approveRequests(
  directory: FleetDirectory,
  requests: readonly RelayedRequest[],
  results: LatestResults,
): { approved: string[]; renewed: string[]; warnings: string[] } {
  const { waiting, refused } = classifyRequests(directory, requests);
  const record = directory.record();
  const certificates = new Map(listUnrevoked(directory).map((certificate) => [certificate.id, certificate]));
  const latestMs = directory.now() + directory.policy().clock_tolerance_ms;
  const admissions: PendingEnrolment[] = [];
  const renewals: Certificate[] = [];
  const warnings = refused.map(({ id, problem }) => `rejected the request of ${id}: ${problem}`);
  const preapproved = waiting.flatMap(({ invitation }) =>
    invitation && getInvitationState(record, invitation) === 'preapproved' ? invitation : [],
  );
  const deferred = deferAdmissions(directory, preapproved, results);
  warnings.push(...deferred.values());
  for (const request of waiting.filter(({ id }) => !deferred.has(id))) {
    const { id, enrolment, invitation } = request;
    const certificate = certificates.get(id);
    if (invitation && getInvitationState(record, invitation) === 'preapproved') {
      admissions.push(request);
    } else if (!invitation && certificate && isRoutineRenewal(certificate, latestMs)) {
      renewals.push({ ...certificate, public_key: enrolment.public_key });
    } else {
      const reason = invitation ? 'this directory did not preapprove its invitation' : 'no renewal request is expected';
      warnings.push(`${id} is waiting for manual approval, because ${reason}; see secagg routers list`);
    }
  }
  const approved = admit(directory, admissions, (warning) => warnings.push(warning));
  renewCertificates(directory, renewals);
  return { approved, renewed: renewals.map(({ id }) => id), warnings };
}

/**
 * Issues the certificates together, and returns the names that received one. A node that the policy cannot include
 * must not block other nodes or the renewals, so a batch that fails is split in half.
 */
function admit(
  directory: FleetDirectory,
  requests: readonly PendingEnrolment[],
  warn: (text: string) => void,
): string[] {
  if (requests.length === 0) return [];
  try {
    issueAll(directory, requests, CERTIFICATE_DAYS);
    return requests.map(({ id }) => id);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    if (requests.length === 1) {
      warn(`cannot approve ${requests[0].id}: ${error.message}`);
      return [];
    }
    const half = Math.ceil(requests.length / 2);
    return [requests.slice(0, half), requests.slice(half)].flatMap((part) => admit(directory, part, warn));
  }
}

/**
 * Only nodes request renewals, and only near the expiry. Approving other requests would let one node force a new roster
 * in every pass, and let the coordinator's machine replace the operator's key.
 */
const isRoutineRenewal = (certificate: Certificate, nowMs: number): boolean =>
  nowMs >= renewsAt(certificate) && certificate.roles.every((role) => role === 'router' || role === 'committee');
