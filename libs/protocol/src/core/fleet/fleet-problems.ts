/** Diagnoses, for `/readyz`, why the verified fleet documents prevent a party from taking part. */
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { formatShortList } from '@secagg/schema/internal/short-list';
import { type Identity, sameBytes } from '../wire/documents';
import { minCommitteeSize, serveTogether } from '../epoch/verified-epoch';
import { certificateOf, type FleetView, ownKey } from './fleet-view';
import { freshnessProblem, type FreshnessStatus } from './freshness';

const MAX_NAMES_SHOWN = 5;
const REASON_OF_CODE = {
  unknown_party: 'not_on_roster',
  revoked: 'certificate_revoked',
  expired: 'certificate_expired',
  wrong_role: 'role_missing',
} as const;
type CertificateReason = (typeof REASON_OF_CODE)[keyof typeof REASON_OF_CODE] | 'key_mismatch';

const REISSUE =
  'have the authority revoke the old certificate, if any (secagg fleet roster --revoke), issue a new one (secagg ' +
  'fleet issue), then sign and publish a roster that includes it';

/**
 * Returns the problem with this party's certificate, or undefined if the roster certifies its key for the role at
 * `nowMs`.
 */
export function certificateProblem(
  view: FleetView,
  identity: Identity,
  role: Role,
  nowMs: number,
): NotReady<CertificateReason> | undefined {
  const { id } = identity;
  try {
    if (sameBytes(certificateOf(view, id, role, nowMs).public_key, identityPublicKey(ownKey(view, identity))))
      return undefined;
    return {
      reason: 'key_mismatch',
      detail: `the roster's key for ${id} does not match the identity key file`,
      action: 'use the key that the certificate was issued for, or revoke the certificate and issue one for this key',
    };
  } catch (error) {
    const reason = error instanceof SecaggError ? REASON_OF_CODE[error.code as keyof typeof REASON_OF_CODE] : undefined;
    if (reason === undefined) throw error;
    const detail =
      reason === 'certificate_expired'
        ? `the certificate of ${id} has expired or is not valid yet`
        : `${(error as SecaggError).message} (version ${view.roster.version})`;
    const action = {
      not_on_roster:
        `have the authority admit this party (secagg routers approve ${id}), or issue its certificate by hand ` +
        '(secagg fleet issue) and publish a roster that includes it',
      certificate_revoked: REISSUE,
      certificate_expired: `have the authority renew the certificate (secagg fleet renew ${id})`,
      role_missing: `revoke the certificate, issue one with the ${role} role, then sign and publish a roster`,
    }[reason];
    return { reason, detail, action: `${action}; or check that this party's id is correct` };
  }
}

/** Reports a policy or roster that has expired or cannot be confirmed as current. */
export function documentProblems(
  { policy, roster }: FleetView,
  freshness: FreshnessStatus,
  nowMs: number,
): NotReady<'documents_expired' | 'documents_stale'>[] {
  const ended = Object.entries({ policy, roster }).flatMap(([name, { not_after_ms: endMs }]) =>
    nowMs > endMs ? [`the ${name} expired at ${new Date(endMs).toISOString()}`] : [],
  );
  const stale = freshnessProblem(freshness);
  const problems: ReturnType<typeof documentProblems> = [];
  if (ended.length > 0)
    problems.push({
      reason: 'documents_expired',
      detail: ended.join(' and '),
      action: 'have the authority sign a new version (secagg fleet policy, secagg fleet roster), then publish it',
    });
  if (stale !== undefined)
    problems.push({
      reason: 'documents_stale',
      detail: stale,
      action:
        'publish the latest policy and roster with a new freshness statement (secagg fleet maintain, or ' +
        'secagg fleet freshness sign and secagg fleet publish)',
    });
  return problems;
}

export const clusterUnknown = (view: FleetView, cluster: string, setting: string): NotReady<'cluster_unknown'> => ({
  reason: 'cluster_unknown',
  detail: `the fleet policy (version ${view.policy.version}) has no cluster ${cluster}`,
  action:
    `set ${setting} to the cluster's hash from fleet.json in the authority's directory, or publish a ` +
    'policy that includes this cluster',
});

/**
 * Reports parties that the policy names but the roster lacks, and whether too few candidates remain to form a
 * committee. A missing candidate is not reported if the others can form a committee.
 */
export function nameProblems(
  view: FleetView,
  cluster: Pick<ClusterPolicy, 'members'>,
  nowMs: number,
): NotReady<'members_unknown' | 'too_few_candidates'>[] {
  const { candidates, max_per_organisation: most } = view.policy.committee;
  const needed = minCommitteeSize(view.policy.committee);
  const certified = candidates.filter((id) => unlessRefused(() => certificateOf(view, id, 'committee', nowMs)));
  const eligible = serveTogether(view, certified);
  const required = new Set([...cluster.members, ...(eligible.length < needed ? candidates : [])]);
  const unknown = [...required].filter((id) => !view.certificates.has(id));
  const problems: ReturnType<typeof nameProblems> = [];
  if (unknown.length > 0)
    problems.push({
      reason: 'members_unknown',
      detail: `the policy names parties that are not on the roster: ${formatIds(unknown)}`,
      action: 'issue their certificates and publish a roster, or publish a policy that does not name them',
    });
  if (eligible.length < needed)
    problems.push({
      reason: 'too_few_candidates',
      detail:
        `the committee needs ${needed} members, but only ${eligible.length} candidates in the policy have a valid ` +
        `committee certificate${most === undefined ? '' : ' and fit within the per-organisation limit'}`,
      action: 'admit the missing candidates, or name others (secagg fleet policy --candidates, secagg fleet publish)',
    });
  return problems;
}

const formatIds = (ids: readonly string[]): string => formatShortList(ids, MAX_NAMES_SHOWN);
