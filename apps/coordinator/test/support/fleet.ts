/**
 * The keys, documents and settings for a real coordinator, whose routers, members and operator the test scripts with
 * parties.ts. A test of real nodes uses `NodeFleet` instead.
 */
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type generateIdentityKey } from '@secagg/crypto';
import { FleetFiles } from '@secagg/fixtures/fleet';
import {
  createPresetTerms,
  type PolicyPreset,
  type PresetOptions,
  type PresetTerms,
} from '@secagg/fixtures/policy-presets';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { clusterTerms, type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterHash, type ClusterPolicy, createClusterHash } from '@secagg/schema';
import { listSignedKeys } from '@secagg/schema/internal/layout/signed-pairs';
import { writeMonitorToken } from '@secagg/test-support/monitor-token';

/** A coordinator's store: a SQLite file, or a new database on this PostgreSQL server. */
export type Store = 'sqlite' | { createDatabase(): string };

export interface CoordinatorFleetOptions extends PresetOptions {
  /** Defaults to `CoordinatorFleet.defaultStore`. */
  readonly store?: Store | undefined;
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
  readonly fleetPolicy?: Partial<
    Pick<PolicyTerms, 'misbehaviour' | 'freshness' | 'protocol_versions' | 'readers' | 'clock_tolerance_ms'>
  >;
  /** The issue time of the documents. Defaults to the current time. */
  readonly issuedAtMs?: number;
}

/** The catalogue of a cluster whose policy signs no pairs. */
export const keys = ['m1:t1', 'm1:t2', 'm2:t1'];

export class CoordinatorFleet extends FleetFiles {
  /** SQLite, unless repeated-on-postgres.full.spec.ts has loaded the spec. */
  static defaultStore: Store = 'sqlite';

  readonly routers: readonly Identity[];
  readonly operator: Identity;
  readonly coordinator: Identity;
  readonly databaseUrl: string | undefined;
  terms: PresetTerms;
  hasPlannedOutage = false;
  readonly plannedErrors: RegExp[] = [];
  /** The routers' latest keys, by id. */
  private readonly readers = new Map<string, Identity>();

  constructor(private readonly options: CoordinatorFleetOptions) {
    const { issuedAtMs, store = CoordinatorFleet.defaultStore } = options;
    super({
      name: 'test-fleet',
      folder: mkdtempSync(join(tmpdir(), 'secagg-coordinator-')),
      cluster: createClusterHash('test', 'a-salt-for-tests-only'),
      ...(issuedAtMs === undefined ? {} : { nowMs: () => issuedAtMs }),
    });
    this.databaseUrl = store === 'sqlite' ? undefined : store.createDatabase();
    this.terms = createPresetTerms(options, options.policy);
    const candidates = options.candidates ?? options.committee.size;
    this.coordinator = this.enrol('coordinator', ['coordinator']);
    this.operator = this.certify('operator', ['operator']);
    this.routers = Array.from({ length: options.routers }, (_, i) =>
      this.certify(`router-${i}`, i < candidates ? ['router', 'committee'] : ['router']),
    );
    for (const router of this.routers) this.readers.set(router.id, router);
    this.sign();
    this.writeDocuments();
  }

  /**
   * Declares that the test makes this fleet's database unavailable. A plan lasts as long as the fleet, because a
   * coordinator may log the failure after the test has finished.
   */
  planOutage(): void {
    this.hasPlannedOutage = true;
  }

  /** Declares that the test causes an error whose log line, as JSON, matches the pattern. */
  planError(pattern: RegExp): void {
    this.plannedErrors.push(pattern);
  }

  /** Replaces a party's certificate, optionally with a new key. */
  certifyAgain({ id, secretKey }: Identity, key?: ReturnType<typeof generateIdentityKey>): Identity {
    this.recertify(id, key?.publicKey);
    const identity = { id, secretKey: key?.secretKey ?? secretKey };
    this.readers.set(id, identity);
    return identity;
  }

  /** Signs a read as the router or member that its query names, and otherwise as the operator. */
  signRead(target: string, atMs: number): string {
    const query = new URLSearchParams(target.split('?')[1]);
    const party = this.readers.get(query.get('router') ?? query.get('member') ?? '') ?? this.operator;
    return createReadSigner(this.authority.publicKey, party)(target, atMs);
  }

  /** Signs new versions of the policy and roster, including all certificates issued so far. */
  sign(revokedSerials: number[] = [], otherTerms: Partial<ClusterPolicy> = {}): FleetDocuments {
    const { committee, candidates, minParticipants = 2, policy: terms, fleetPolicy, otherClusters = [] } = this.options;
    return this.signDocuments(
      {
        ...this.terms.fleet,
        ...fleetPolicy,
        clusters: [this.cluster, ...otherClusters].sort().map((cluster) =>
          clusterTerms(cluster, {
            min_participants_per_group: minParticipants,
            max_round_rho_units: 2 ** 45,
            budget_rho_units: 2 ** 50,
            ...this.terms.cluster,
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

  /** Signs new documents with another preset. */
  switchPreset(preset: PolicyPreset, otherTerms: Partial<ClusterPolicy>): FleetDocuments {
    const { routers, committee, minParticipants } = this.options;
    this.terms = createPresetTerms({ routers, committee, minParticipants, preset });
    return this.sign([], otherTerms);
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
      monitorTokenFile: writeMonitorToken(this.folder),
      ...(this.databaseUrl === undefined ? {} : { databaseUrl: this.databaseUrl }),
      logLevel: 'warn',
      timings: { reportGraceMs: 100, answerGraceMs: 500, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 120_000 },
      clusters: [
        {
          cluster: this.cluster,
          keys: this.terms.cluster.layout?.pairs ? listSignedKeys(this.terms.cluster.layout.pairs) : keys,
          minParticipantsPerGroup: this.options.minParticipants ?? 2,
          maxParticipants: Math.max(this.options.routers, this.options.minParticipants ?? 2),
          privacy: { rho: this.terms.rho },
          sendDelayMs: 0,
          // No test waits for this deadline. A round closes when it is full, or when the test moves the clock.
          durationMs: 600_000,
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
