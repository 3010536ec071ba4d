/**
 * The keys, documents and settings for real nodes, whose coordinator the test scripts with `CoordinatorDouble`. A test
 * of a real coordinator uses `CoordinatorFleet` instead.
 */
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConsentReceipt, type RouterNodeClient } from '@secagg/client';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { createNodeOwner } from '@secagg/testbed/node-owner';
import { createPresetTerms, type PresetOptions, type PresetTerms } from '@secagg/fixtures/policy-presets';
import { removeDirectory } from '@secagg/test-support/platform';
import { clusterTerms, type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { createClusterHash, type FreshnessProof } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { HELD_SLOT } from '@secagg/testbed/held-round';
import { type ShiftedClock } from '@secagg/testbed/shifted-clock';
import { writeMonitorToken } from '@secagg/test-support/monitor-token';

export interface NodeFleetOptions extends PresetOptions {
  readonly routers: number;
  /** The first `size` routers are the committee members. */
  readonly committee: { readonly size: number; readonly threshold: number };
  /**
   * Periods need three quarters of a cluster's routers. For a lower minimum, the policy also lists {@link OTHER_CLUSTER},
   * so that the roster does not show how many routers belong to the first cluster.
   */
  readonly minParticipants?: number;
  readonly cluster?: Partial<PolicyTerms['clusters'][number]>;
  /** The default is one day with no grace period. Use null for a policy that requires no freshness statements. */
  readonly freshness?: PolicyTerms['freshness'] | null;
  /** Replaces the round versions that the other options imply. */
  readonly versions?: PolicyTerms['protocol_versions'];
  /** The default is the suite under test. */
  readonly suite?: PolicyTerms['suites'][number];
}

export const OTHER_CLUSTER = createClusterHash('other', 'a-salt-for-tests-only');

export class NodeFleet extends FleetFiles {
  readonly coordinator: Identity;
  readonly routers: readonly Identity[];
  /** A statement that the most recently signed documents are current. */
  freshness!: FreshnessProof;
  /** The clock of the fleet's coordinator double, once there is one. */
  clock: ShiftedClock | undefined;

  constructor(private options: NodeFleetOptions) {
    super({
      name: 'test-fleet',
      folder: mkdtempSync(join(tmpdir(), 'secagg-router-node-')),
      cluster: createClusterHash('test', 'a-salt-for-tests-only'),
    });
    this.coordinator = this.certify('coordinator', ['coordinator']);
    this.routers = Array.from({ length: options.routers }, (_, i) =>
      this.enrol(`router-${i}`, i < options.committee.size ? ['router', 'committee'] : ['router']),
    );
    for (const { id } of this.routers) this.writeStoreKey(id);
    this.sign();
  }

  get terms(): PresetTerms {
    return createPresetTerms(this.options, this.options.cluster);
  }

  /** Signs new versions of the policy and roster. */
  sign(revokedSerials: number[] = []): FleetDocuments {
    const { committee, minParticipants, cluster, suite, versions } = this.options;
    const { freshness = { max_age_ms: DAY_MS, grace_ms: 0 } } = this.options;
    const { terms } = this;
    const isBelowQuorum = terms.cluster.periods && 4 * (minParticipants ?? Infinity) < 3 * this.routers.length;
    this.signDocuments(
      {
        ...(cluster?.layout && { protocol_versions: cluster.layout.pairs ? [1, 3, 4] : [1, 3] }),
        ...terms.fleet,
        ...(versions && { protocol_versions: versions }),
        clusters: (isBelowQuorum ? [this.cluster, OTHER_CLUSTER].sort() : [this.cluster]).map((hash) =>
          clusterTerms(hash, {
            min_participants_per_group: minParticipants ?? 2,
            max_round_rho_units: 2 ** 45,
            budget_rho_units: 2 ** 50,
            privacy_units: ['request'],
            ...terms.cluster,
            ...cluster,
          }),
        ),
        committee: { ...committee, candidates: this.routers.slice(0, committee.size).map(({ id }) => id) },
        ...(freshness ? { freshness } : {}),
        ...(suite ? { suites: [suite] } : {}),
      },
      revokedSerials,
    );
    this.freshness = this.statement();
    return this.documents;
  }

  /** Signs new documents with other options. */
  switchPolicy(options: Partial<NodeFleetOptions>): FleetDocuments {
    this.options = { ...this.options, ...options };
    return this.sign();
  }

  /** Returns one node's settings as environment variables. If the fleet has a coordinator double, its rounds are held. */
  environment(id: string, coordinatorPort: number, overrides: Record<string, string> = {}): Record<string, string> {
    const dataDir = this.at(`${id}-data`);
    mkdirSync(dataDir, { recursive: true });
    return {
      SECAGG_ID: id,
      SECAGG_CLUSTER: this.cluster,
      SECAGG_COORDINATOR_URL: `http://127.0.0.1:${coordinatorPort}`,
      SECAGG_PORT: '0',
      SECAGG_DATA_DIR: dataDir,
      SECAGG_IDENTITY_KEY_FILE: this.keyFile(id),
      SECAGG_AUTHORITY_KEY_FILE: this.at('authority.pub'),
      SECAGG_STORE_KEY_FILE: this.storeKeyFile(id),
      SECAGG_MONITOR_TOKEN_FILE: writeMonitorToken(this.folder),
      SECAGG_UNSAFE_NO_NOISE: 'true',
      SECAGG_MIN_HONEST_PER_GROUP: '1',
      SECAGG_POLL_WAIT_MS: '2000',
      SECAGG_RETRY_MAX_MS: '200',
      SECAGG_SEND_SPREAD_MS: '0',
      SECAGG_LOG_LEVEL: 'debug',
      ...(this.clock && { ...HELD_SLOT, ...this.clock.environment }),
      ...overrides,
    };
  }

  /** Consents to the latest policy as the owner of a node. */
  acceptPolicy(client: RouterNodeClient, id = 'router-0'): Promise<ConsentReceipt> {
    const owner = createNodeOwner(this.routers.find((router) => router.id === id) as Identity);
    return client.acceptPolicy(this.view.policy.version, { owner });
  }

  remove(): void {
    removeDirectory(this.folder);
  }
}
