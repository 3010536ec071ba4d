/** Declares the conditions of the fleet's documents, which nodes, coordinators and `secagg doctor` all report. */
import { type Condition, defineCondition } from '@secagg/conditions/condition';
import { type NotReady } from '@secagg/schema/internal/readiness';

/** The service that has the condition. */
interface Party {
  readonly id: string;
  /** `operator` if the service is a coordinator. */
  readonly owner: 'node_owner' | 'operator';
  /** The name of the setting that selects the service's cluster. */
  readonly clusterSetting: string;
}

interface Facts extends Party {
  readonly detail: string;
}

const getDetail = ({ detail }: Pick<Facts, 'detail'>): string => detail;
const CHECK_ID = "or check that this party's id is correct";

const documentsExpired = defineCondition<Facts>({
  reason: 'documents_expired',
  title: 'A fleet document has expired',
  summary: 'The policy or the roster has expired.',
  severity: 'broken',
  detail: getDetail,
  remedies: () => [{ actor: 'authority', text: 'renew and publish the documents', command: ['fleet', 'renew'] }],
});

const documentsStale = defineCondition<Facts>({
  reason: 'documents_stale',
  title: 'The freshness statement is outdated',
  summary: 'There is no recent [freshness statement](fleet.md#keeping-documents-fresh).',
  severity: 'broken',
  detail: getDetail,
  remedies: () => [
    {
      actor: 'operator',
      text: 'start the maintainer, which publishes the latest documents with a new freshness statement',
      command: ['fleet', 'maintain'],
    },
  ],
});

const notOnRoster = defineCondition<Facts>({
  reason: 'not_on_roster',
  title: 'The roster lacks this certificate',
  summary: 'The roster has no [certificate](fleet.md#certificates-and-the-roster) for this id.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ id, owner }) => [
    owner === 'node_owner'
      ? { actor: 'authority', text: 'admit this node', command: ['routers', 'approve', id] }
      : { actor: 'authority', text: 'issue its certificate, and publish a roster that includes it' },
    { actor: owner, text: CHECK_ID },
  ],
});

export const certificateRevoked = defineCondition<Pick<Facts, 'detail' | 'owner'>, 'certificate_revoked'>({
  reason: 'certificate_revoked',
  title: 'The certificate is revoked',
  summary: 'The authority has revoked the certificate.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner }) =>
    owner === 'node_owner'
      ? [
          { actor: 'operator', text: 'send a new invitation if this node may return' },
          { actor: owner, text: 'then stop the node, join with that invitation, and start the node again' },
        ]
      : [{ actor: 'authority', text: 'issue a certificate for a new key, and publish a roster that includes it' }],
});

const certificateExpired = defineCondition<Facts>({
  reason: 'certificate_expired',
  title: 'The certificate is not valid now',
  summary: 'The certificate has expired, or is not valid yet.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ id }) => [{ actor: 'authority', text: 'renew the certificate', command: ['fleet', 'renew', id] }],
});

const roleMissing = defineCondition<Facts>({
  reason: 'role_missing',
  title: 'The certificate lacks a role',
  summary: 'The certificate lacks a role that the service needs.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner }) => [
    { actor: 'authority', text: 'revoke the certificate, issue one with that role, and publish the roster' },
    { actor: owner, text: CHECK_ID },
  ],
});

const keyMismatch = defineCondition<Facts>({
  reason: 'key_mismatch',
  title: 'The certificate is for another key',
  summary: 'The certificate is for another key.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner }) => [
    { actor: owner, text: 'use the key that the certificate was issued for' },
    { actor: 'authority', text: 'replace the certificate if that key is lost' },
  ],
});

const clusterUnknown = defineCondition<Facts>({
  reason: 'cluster_unknown',
  title: 'The cluster is unknown',
  summary: 'The policy lacks the configured cluster. `secagg fleet show --json` lists the hashes.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner, clusterSetting }) => [
    { actor: owner, text: `set ${clusterSetting} to the hash of one of the fleet's clusters` },
    { actor: 'authority', text: 'publish a policy that includes this cluster if the setting is correct' },
  ],
});

const membersUnknown = defineCondition<Facts>({
  reason: 'members_unknown',
  title: 'Some members are not on the roster',
  summary: 'The policy names parties that are not on the roster, as it does until every founder has joined.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner }) => [
    { actor: owner, text: 'if the fleet is new, wait for them to join' },
    { actor: 'authority', text: 'admit them, or remove them from the policy if they will not join' },
  ],
});

const tooFewCandidates = defineCondition<Facts>({
  reason: 'too_few_candidates',
  title: 'There are too few committee candidates',
  summary: 'Too few committee candidates have a valid certificate.',
  severity: 'broken',
  detail: getDetail,
  remedies: ({ owner }) => [
    { actor: owner, text: 'if the fleet is new, wait for the other candidates to join' },
    {
      actor: 'authority',
      text: 'admit the missing candidates, or name others if they will not join or exceed --max-per-organisation',
    },
  ],
});

export const FLEET_CONDITIONS = {
  documents_expired: documentsExpired,
  documents_stale: documentsStale,
  not_on_roster: notOnRoster,
  certificate_revoked: certificateRevoked,
  certificate_expired: certificateExpired,
  role_missing: roleMissing,
  key_mismatch: keyMismatch,
  cluster_unknown: clusterUnknown,
  members_unknown: membersUnknown,
  too_few_candidates: tooFewCandidates,
};

/** Adds the remedies to a problem that `@secagg/protocol` has found in the documents. */
export const toFleetCondition = (
  { reason, detail }: NotReady<keyof typeof FLEET_CONDITIONS>,
  party: Party,
): Condition => FLEET_CONDITIONS[reason]({ ...party, detail });
