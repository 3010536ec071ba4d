/** Runs the authority, coordinator, committee and routers of a fleet in one process. */
import { generateIdentityKey, type IdentityKey } from '@secagg/crypto';
import {
  type ClusterHash,
  type ClusterPolicy,
  createClusterHash,
  type FleetPolicy,
  type PartyId,
  type RandomBytes,
  type RoundConfig,
  type Signed,
} from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { announceRound, type RoundPlan } from '../core/coordinator/announce-round';
import { startEpoch } from '../core/coordinator/epochs';
import { type CoordinatorTimings, roundOf } from '../core/coordinator/state';
import {
  type Authority,
  clusterTerms,
  createAuthority,
  issueCertificate,
  policyTerms,
  signPolicy,
  signRoster,
} from '../core/fleet/authority';
import { type FleetView, verifyFleet } from '../core/fleet/fleet-view';
import { signFreshness, takeFreshness } from '../core/fleet/freshness';
import { roundKey } from '../core/round/verified-round';
import { type Identity } from '../core/wire/documents';
import { type RouterLimits } from '../core/round/budget';
import { LocalCoordinator } from './local-coordinator';
import { LocalMember, runCommittee } from './local-member';
import { LocalRouter } from './local-router';

export interface LocalFleetOptions {
  readonly routers: number;
  /** The committee consists of the first `size` routers. */
  readonly committee: { readonly size: number; readonly threshold: number };
  readonly random: RandomBytes;
  /** Returns the identity key for a party. Defaults to generating a fresh key. */
  readonly identityKey?: (party: string) => IdentityKey;
  readonly nowMs: number;
  /** The fleet name. Defaults to `local`. */
  readonly name?: string;
  readonly clusterHash?: ClusterHash;
  readonly cluster?: Partial<ClusterPolicy>;
  readonly policy?: Partial<
    Pick<
      FleetPolicy,
      'suites' | 'sealing_suites' | 'clock_tolerance_ms' | 'freshness' | 'protocol_versions' | 'readers'
    >
  >;
  readonly limits?: Partial<RouterLimits>;
  readonly timings?: Partial<CoordinatorTimings>;
}

const year = 365 * DAY_MS;
const unlimitedBudget = Number.MAX_SAFE_INTEGER;
const defaultTimings: CoordinatorTimings = {
  reportGraceMs: 1000,
  answerGraceMs: 1000,
  proposalTimeoutMs: 10_000,
  undecidedTimeoutMs: 60_000,
};

export class LocalFleet {
  readonly authority: Authority;
  readonly view: FleetView;
  readonly cluster: ClusterHash;
  readonly coordinator: LocalCoordinator;
  readonly members: readonly LocalMember[];
  readonly routers: readonly LocalRouter[];

  constructor(options: LocalFleetOptions) {
    const { random, nowMs, identityKey = () => generateIdentityKey(random) } = options;
    this.authority = createAuthority(options.name ?? 'local', random);
    this.cluster = options.clusterHash ?? createClusterHash('local', 'local');
    const certificates: Signed[] = [];
    const identity = (id: string, roles: ('router' | 'committee' | 'coordinator')[]): Identity => {
      const { publicKey, secretKey } = identityKey(id);
      certificates.push(
        issueCertificate(this.authority, {
          id,
          roles,
          publicKey,
          organisation: 'local',
          serial: certificates.length + 1,
          notBeforeMs: nowMs - year,
          notAfterMs: nowMs + year,
        }),
      );
      return { id: id as PartyId, secretKey };
    };
    const coordinator = identity('coordinator', ['coordinator']);
    const { size } = options.committee;
    const parties = Array.from({ length: options.routers }, (_, i) =>
      identity(`router-${i}`, i < size ? ['router', 'committee'] : ['router']),
    );
    const policy = signPolicy(
      this.authority,
      policyTerms({
        issued_at_ms: nowMs,
        clusters: [
          clusterTerms(this.cluster, {
            min_participants_per_group: 1,
            max_round_rho_units: unlimitedBudget,
            budget_rho_units: unlimitedBudget,
            privacy_units: ['router', 'request'],
            ...options.cluster,
          }),
        ],
        committee: { ...options.committee, candidates: parties.slice(0, size).map((party) => party.id) },
        ...options.policy,
      }),
    );
    const rosterTerms = { version: 1, issuedAtMs: nowMs, notAfterMs: nowMs + year, certificates };
    const roster = signRoster(this.authority, rosterTerms);
    this.view = verifyFleet(this.authority.publicKey, { policy, roster });
    const limits: RouterLimits = {
      privacyUnit: 'request',
      maxRoundRhoUnits: unlimitedBudget,
      budget: { units: unlimitedBudget, window: 'lifetime' },
      minHonestPerGroup: 1,
      unsafeNoNoise: false,
      ...options.limits,
    };
    this.coordinator = new LocalCoordinator(this.view, coordinator, { ...defaultTimings, ...options.timings });
    this.routers = parties.map((party) => new LocalRouter(this.view, party, limits, random));
    this.members = parties.slice(0, size).map((party) => new LocalMember(this.view, party, random));
    if (options.policy?.freshness) this.renewFreshness(nowMs);
  }

  /** Signs a new freshness statement with the authority's key and delivers it to every party. */
  renewFreshness(nowMs: number): void {
    const { freshness } = this.view.policy;
    const proof = signFreshness(this.authority, this.view.documents, {
      issuedAtMs: nowMs,
      notAfterMs: nowMs + (freshness?.max_age_ms ?? year),
    });
    for (const party of [this.coordinator, ...this.members, ...this.routers])
      party.commit({ events: takeFreshness(party.state, proof, nowMs), reply: undefined });
  }

  /** Sets up a new epoch with all members. */
  startEpoch(nowMs: number): void {
    this.coordinator.commit(startEpoch(this.coordinator.state, year, nowMs));
    runCommittee(this.coordinator, this.members, nowMs);
  }

  /** Announces the next round, even if others are still open, and returns its key and configuration. */
  announce(plan: Omit<RoundPlan, 'round' | 'cluster'>, nowMs: number): { key: string; config: RoundConfig } {
    const { coordinator, cluster } = this;
    coordinator.commit(announceRound(coordinator.state, coordinator.context, { ...plan, cluster }, nowMs, true));
    const key = roundKey(cluster, coordinator.state.latestRound.get(cluster) as number);
    return { key, config: roundOf(coordinator.state, key).verified.config };
  }

  /** Drops all state for a finished round, except the parties' ledgers and highest round numbers. */
  forget(key: string): void {
    this.coordinator.forget(key);
    for (const member of this.members) member.forget(key);
    for (const router of this.routers) router.forget(key);
  }
}
