/** Writes a test fleet's keys and documents to disk for a real coordinator. */
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type generateIdentityKey } from '@secagg/crypto';
import { clusterTerms, type FleetDocuments, type Identity, type PolicyTerms } from '@secagg/protocol';
import { type ClusterHash, type ClusterPolicy, createClusterHash } from '@secagg/schema';
import { TrialFleetDirectory } from '@secagg/sandbox/fleet';

export interface CoordinatorFleetOptions {
  readonly routers: number;
  readonly committee: { readonly size: number; readonly threshold: number };
  /** How many of the first routers are committee candidates. Defaults to the committee size. */
  readonly candidates?: number;
  readonly minParticipants?: number;
  /** Overrides for the cluster's policy. */
  readonly policy?: Partial<ClusterPolicy>;
  /** Additional clusters to include in the policy, with the same terms. */
  readonly otherClusters?: readonly ClusterHash[];
  /** Overrides for the fleet policy. */
  readonly fleetPolicy?: Partial<Pick<PolicyTerms, 'misbehaviour' | 'freshness' | 'protocol_versions' | 'readers'>>;
  /** The issue time of the documents. Defaults to the current time. */
  readonly issuedAtMs?: number;
}

export const keys = ['m1:t1', 'm1:t2', 'm2:t1'];

let newDatabase: (() => string) | undefined;

/** Makes fleets created after this call use PostgreSQL databases from `create` instead of SQLite files. */
export function useDatabases(create: () => string): void {
  newDatabase = create;
}

export class CoordinatorFleet extends TrialFleetDirectory {
  readonly routers: readonly Identity[];
  readonly operator: Identity;
  readonly coordinator: Identity;
  readonly databaseUrl = newDatabase?.();

  constructor(private readonly options: CoordinatorFleetOptions) {
    const { issuedAtMs } = options;
    super({
      name: 'test-fleet',
      folder: mkdtempSync(join(tmpdir(), 'secagg-coordinator-')),
      cluster: createClusterHash('test', 'a-salt-for-tests-only'),
      ...(issuedAtMs === undefined ? {} : { nowMs: () => issuedAtMs }),
    });
    const candidates = options.candidates ?? options.committee.size;
    this.coordinator = this.enrol('coordinator', ['coordinator']);
    this.operator = this.certify('operator', ['operator']);
    this.routers = Array.from({ length: options.routers }, (_, i) =>
      this.certify(`router-${i}`, i < candidates ? ['router', 'committee'] : ['router']),
    );
    this.sign();
    this.writeDocuments();
  }

  /** Replaces a party's certificate, optionally with a new key. */
  certifyAgain({ id, secretKey }: Identity, key?: ReturnType<typeof generateIdentityKey>): Identity {
    this.recertify(id, key?.publicKey);
    return { id, secretKey: key?.secretKey ?? secretKey };
  }

  /** Signs new versions of the policy and roster, including all certificates issued so far. */
  sign(revokedSerials: number[] = [], otherTerms: Partial<ClusterPolicy> = {}): FleetDocuments {
    const { committee, candidates, minParticipants = 2, policy: terms, fleetPolicy, otherClusters = [] } = this.options;
    return this.signDocuments(
      {
        ...fleetPolicy,
        clusters: [this.cluster, ...otherClusters].sort().map((cluster) =>
          clusterTerms(cluster, {
            min_participants_per_group: minParticipants,
            max_round_rho_units: 2 ** 45,
            budget_rho_units: 2 ** 50,
            unsafe_no_noise: true,
            ...terms,
            ...otherTerms,
          }),
        ),
        committee: {
          ...committee,
          candidates: this.routers.slice(0, candidates ?? committee.size).map(({ id }) => id),
        },
      },
      revokedSerials,
    );
  }

  /** Returns the contents of a coordinator configuration file, with relative paths. */
  config(overrides: object = {}, plan: object = {}): Record<string, unknown> {
    return {
      port: 0,
      dataDir: 'data',
      identityKeyFile: 'coordinator.key',
      authorityKeyFile: 'authority.pub',
      policyFile: 'policy.cbor',
      rosterFile: 'roster.cbor',
      ...(this.databaseUrl === undefined ? {} : { databaseUrl: this.databaseUrl }),
      logLevel: 'warn',
      timings: { reportGraceMs: 100, answerGraceMs: 500, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 120_000 },
      clusters: [
        {
          cluster: this.cluster,
          keys,
          minParticipantsPerGroup: this.options.minParticipants ?? 2,
          maxParticipants: Math.max(this.options.routers, this.options.minParticipants ?? 2),
          privacy: { rho: 'unsafe-none' },
          sendDelayMs: 0,
          durationMs: 20_000,
          ...plan,
        },
      ],
      ...overrides,
    };
  }

  writeConfig(config: object): string {
    return this.write('config.json', JSON.stringify(config));
  }

  /** Writes a file, recreating the directory if it was deleted. */
  override write(name: string, content: Uint8Array | string, mode?: number): string {
    mkdirSync(this.folder, { recursive: true });
    return super.write(name, content, mode);
  }
}
