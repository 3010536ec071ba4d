/**
 * The fleet authority: an offline key that signs the roster of parties and the policy for rounds
 * (docs/design/protocol.md, "Fleet documents" and "Epochs"). The functions in this file are pure, so the CLI, the demo
 * and the tests all create fleets the same way.
 */
import { generateIdentityKey, signMessage } from '@secagg/crypto/internal/identity';
import { tolerance } from '@secagg/crypto/internal/replication/committee';
import {
  type Bytes,
  type ClusterHash,
  type ClusterPolicy,
  type FleetPolicy,
  type PartyId,
  type RandomBytes,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import {
  certificateMessage,
  type HandOver,
  handOverMessage,
  policyMessage,
  type Role,
  rosterMessage,
} from '@secagg/schema/internal/messages/fleet';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { isSignedBy, signDocument } from '../wire/documents';
import { corruptCandidates } from './fleet-view';

export interface Authority {
  readonly fleet: string;
  /** The Ed25519 public key that every party is configured to trust. */
  readonly publicKey: Bytes;
  /** The 32-byte Ed25519 seed. No running service needs it. */
  readonly secretKey: Bytes;
}

export const createAuthority = (fleet: string, random: RandomBytes): Authority => ({
  fleet,
  ...generateIdentityKey(random),
});

export interface CertificateRequest {
  readonly id: string;
  /** The party's roles, in any order. */
  readonly roles: readonly Role[];
  /** The party's 32-byte Ed25519 public key. The secret key never leaves the party. */
  readonly publicKey: Bytes;
  readonly organisation: string;
  /** Must be unique within the fleet, because certificates are revoked by serial number. */
  readonly serial: number;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/**
 * Signs a certificate for a party.
 * @throws SecaggError `invalid` if the request violates the schema or its validity period is empty.
 */
export function issueCertificate(authority: Authority, request: CertificateRequest): Signed {
  if (request.notAfterMs <= request.notBeforeMs)
    throw new SecaggError('invalid', 'the certificate must expire after it becomes valid', { path: 'not_after_ms' });
  const body = {
    v: 1 as const,
    fleet: authority.fleet,
    serial: request.serial,
    id: request.id as PartyId,
    roles: [...new Set(request.roles)].sort(),
    organisation: request.organisation,
    public_key: request.publicKey,
    not_before_ms: request.notBeforeMs,
    not_after_ms: request.notAfterMs,
  };
  return signDocument(certificateMessage, authority.fleet, body, authority.secretKey);
}

export interface RosterTerms {
  readonly version: number;
  readonly issuedAtMs: number;
  readonly notAfterMs: number;
  /** One certificate per party, in any order. */
  readonly certificates: readonly Signed[];
  readonly revokedSerials?: readonly number[];
  /** Every hand-over in the fleet's history, up to the current authority key. */
  readonly handOvers?: readonly HandOver[];
}

/**
 * Signs a roster.
 * @throws SecaggError `bad_certificate` if a certificate was not signed by this authority, a party has two
 * certificates, or a serial number is used twice.
 */
export function signRoster(authority: Authority, terms: RosterTerms): Signed {
  const entries = terms.certificates.map((signed) => {
    if (!isSignedBy(certificateMessage, authority.fleet, signed, authority.publicKey)) {
      throw new SecaggError('bad_certificate', 'a certificate in the roster is not signed by this authority');
    }
    const { id, serial } = certificateMessage.decode(signed.body);
    return { id, serial, signed };
  });
  entries.sort((a, b) => (a.id < b.id ? -1 : 1));
  entries.forEach(({ id }, i) => {
    if (i > 0 && entries[i - 1].id === id)
      throw new SecaggError('bad_certificate', `the roster has two certificates for ${id}`, { party: id });
  });
  if (new Set(entries.map(({ serial }) => serial)).size !== entries.length)
    throw new SecaggError('bad_certificate', 'two certificates have the same serial number');
  const body = {
    v: 1 as const,
    fleet: authority.fleet,
    version: terms.version,
    issued_at_ms: terms.issuedAtMs,
    not_after_ms: terms.notAfterMs,
    certificates: entries.map(({ signed }) => signed),
    revoked_serials: [...new Set(terms.revokedSerials)].sort((a, b) => a - b),
    ...(terms.handOvers?.length ? { hand_overs: [...terms.handOvers] } : {}),
  };
  return signDocument(rosterMessage, authority.fleet, body, authority.secretKey);
}

/**
 * Creates a hand-over from one authority key to the next. Both keys sign it, so neither can be named without its
 * holder's consent.
 */
export function handOver(from: Authority, to: Authority): HandOver {
  const { fleet } = from;
  const body = handOverMessage.encode({ v: 1, fleet, previous: from.publicKey, next: to.publicKey });
  const [signature, next_signature] = [from, to].map(({ secretKey }) =>
    signMessage(secretKey, { type: handOverMessage.type, fleet }, body),
  );
  return { body, signature, next_signature };
}

/** A policy without the fields that the authority fills in. */
export type PolicyTerms = Omit<FleetPolicy, 'v' | 'fleet'>;

/**
 * Validates and signs a policy.
 * @throws SecaggError `invalid` if the policy violates the schema. Throws `policy` if the committee is not viable, if a
 * cluster is listed twice, or if a cluster's assumed number of colluders is below the number of corrupt committee
 * candidates that may be among its routers.
 */
export function signPolicy(authority: Authority, terms: PolicyTerms): Signed {
  const { size, threshold, candidates } = terms.committee;
  const reject = (what: string): never => {
    throw new SecaggError('policy', what);
  };
  if (size < 2 * threshold - 1)
    reject(`a committee with threshold ${threshold} needs at least ${2 * threshold - 1} members, got ${size}`);
  tolerance(size, threshold);
  if (candidates.length < size)
    reject(`too few committee candidates: expected at least ${size}, got ${candidates.length}`);
  if (new Set(terms.clusters.map(({ cluster }) => cluster)).size !== terms.clusters.length)
    reject('a cluster is listed twice');
  for (const cluster of terms.clusters) {
    const corrupt = corruptCandidates(terms.committee, cluster);
    // Rounds without noise give no privacy guarantee. If such a cluster runs a round with noise, every party applies
    // this check to the round.
    if (!cluster.unsafe_no_noise && cluster.min_assumed_colluders < corrupt)
      reject(
        `cluster ${cluster.cluster}: its routers may include ${corrupt} corrupt committee candidates, so at least ` +
          `${corrupt} colluders must be assumed, got ${cluster.min_assumed_colluders}; raise the ` +
          'number, or list cluster members that are not candidates',
      );
  }
  return signDocument(policyMessage, authority.fleet, { v: 1, fleet: authority.fleet, ...terms }, authority.secretKey);
}

/**
 * A cluster policy in which `min_assumed_colluders` is optional. It defaults to the number of corrupt committee
 * candidates that may be routers of the cluster, or to 0 if rounds without noise are allowed.
 */
export type ClusterTerms = Omit<ClusterPolicy, 'min_assumed_colluders'> &
  Partial<Pick<ClusterPolicy, 'min_assumed_colluders'>>;

/**
 * Fills in the defaults for a cluster: open to all routers on the roster, one group, privacy unit `request` and a
 * 30-day budget window. With the unit `example`, pass `budget_window_days: 0`, because the same examples enter every
 * round and only a lifetime budget limits their total cost.
 */
export const clusterTerms = (
  cluster: ClusterHash,
  terms: Pick<ClusterPolicy, 'min_participants_per_group' | 'max_round_rho_units' | 'budget_rho_units'> &
    Partial<ClusterPolicy>,
): ClusterTerms => ({
  members: [],
  privacy_units: ['request'],
  max_groups: 1,
  budget_window_days: 30,
  min_delta_inverse: 10_000,
  unsafe_no_noise: false,
  ...terms,
  cluster,
});

type Committee = FleetPolicy['committee'];
type OptionalTerms = 'version' | 'not_after_ms' | 'suites' | 'sealing_suites' | 'clock_tolerance_ms';
export type RequiredPolicyTerms = Omit<PolicyTerms, OptionalTerms | 'committee' | 'clusters'> &
  Partial<Pick<PolicyTerms, OptionalTerms>> & {
    readonly clusters: readonly ClusterTerms[];
    readonly committee: Omit<Committee, 'max_epoch_ms'> & Partial<Committee>;
  };

/**
 * Fills in the defaults for a policy: valid for a year, X25519 sealing, epochs of at most a week and a clock tolerance
 * of one minute. A lattice suite is allowed for long vectors unless sealing is post-quantum, because the lattice suites
 * make no post-quantum security claim (docs/design/rlwe.md).
 */
export const policyTerms = (terms: RequiredPolicyTerms): PolicyTerms => ({
  version: 1,
  not_after_ms: terms.issued_at_ms + 365 * DAY_MS,
  suites: terms.sealing_suites?.[0] === 'hpke-xwing-sha256-aes256gcm' ? ['pad'] : ['pad', 'rlwe-4096'],
  sealing_suites: ['hpke-x25519-sha256-aes256gcm'],
  clock_tolerance_ms: 60_000,
  ...terms,
  clusters: terms.clusters.map((cluster) => ({
    min_assumed_colluders: cluster.unsafe_no_noise ? 0 : corruptCandidates(terms.committee, cluster),
    ...cluster,
  })),
  committee: { max_epoch_ms: 7 * DAY_MS, ...terms.committee, candidates: [...terms.committee.candidates].sort() },
});
