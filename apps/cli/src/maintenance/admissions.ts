/** Decides which certificate requests the maintainer approves. The caller must hold the directory's lock. */
import { renewsAt } from '@secagg/protocol';
import { type Certificate } from '@secagg/schema';
import { listUnrevoked, renewCertificate } from '../authority';
import { classifyRequests, issueAll, type RelayedRequest } from '../enrolment/approve';
import { getInvitationState } from '../enrolment/invitations';
import { type FleetDirectory } from '../fleet-directory';

const CERTIFICATE_DAYS = 365;

/** Approves preapproved invitations and due renewals. The caller must then sign a roster. */
export function approveRequests(
  directory: FleetDirectory,
  requests: readonly RelayedRequest[],
): { approved: string[]; renewed: string[]; warnings: string[] } {
  const { waiting, refused } = classifyRequests(directory, requests);
  const record = directory.record();
  const admitted = waiting.filter(
    ({ invitation }) => invitation && getInvitationState(record, invitation) === 'preapproved',
  );
  if (admitted.length > 0) issueAll(directory, admitted, CERTIFICATE_DAYS);
  const certificates = new Map(listUnrevoked(directory).map((certificate) => [certificate.id, certificate]));
  const latestMs = Date.now() + directory.policy().clock_tolerance_ms;
  const renewed: string[] = [];
  const warnings = refused.map(({ id, problem }) => `rejected the request of ${id}: ${problem}`);
  for (const { id, enrolment, invitation } of waiting.filter((request) => !admitted.includes(request))) {
    const certificate = certificates.get(id);
    if (!invitation && certificate && isRoutineRenewal(certificate, latestMs)) {
      renewCertificate(directory, { ...certificate, public_key: enrolment.public_key });
      renewed.push(id);
    } else {
      const reason = invitation ? 'this directory did not preapprove its invitation' : 'no renewal request is expected';
      warnings.push(`${id} is waiting for manual approval, because ${reason}; see secagg routers list`);
    }
  }
  return { approved: admitted.map(({ id }) => id), renewed, warnings };
}

/**
 * Only nodes request renewals, and only near the expiry. Approving other requests would let one node force a new roster
 * in every pass, and let the coordinator's machine replace the operator's key.
 */
const isRoutineRenewal = (certificate: Certificate, nowMs: number): boolean =>
  nowMs >= renewsAt(certificate) && certificate.roles.every((role) => role === 'router' || role === 'committee');
