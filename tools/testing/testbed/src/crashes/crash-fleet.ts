/**
 * The keys and policies that the crash test and the simulator share. This class starts no services, because each of the
 * two runs them in its own way. The fleet has six or seven nodes, four of which form the committee.
 */
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterPolicy, type PartyId } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { createAttributionTerms, createBasicLayout, createPrivacyTerms } from './policy';
import {
  acceptsSignals,
  FIRST_SLOTS,
  type FleetKind,
  fleetTerms,
  getPairMinimum,
  getSlotKey,
  hasProofs,
  isRecommended,
  isVerified,
  MAX_REQUESTS_PER_PAIR,
  PERIOD_MS,
} from './terms';

const ROUTERS = 6;
/** A period needs three quarters of the roster, which includes the saboteur. One of seven nodes may be absent. */
const ROUTERS_WITH_PERIODS = 7;
export const COMMITTEE = { size: 4, threshold: 2 };
/**
 * Votes needed for a decision. Any two quorums overlap in at least `threshold` members, so they share an honest member.
 */
export const QUORUM = 3;
/** The id of the router that sends each kind of forgery. */
const FORGERS = { 'invalid-proof': 'proof-forger', 'false-share': 'share-forger' } as Readonly<
  Record<Forgery, PartyId>
>;

export class CrashFleet extends FleetFiles {
  readonly routers: readonly PartyId[];
  /** The first nodes, sorted by id, so that each array index equals the member's index in an epoch. */
  readonly members: readonly PartyId[];
  operator: Identity;
  /** A router on the roster that the test itself controls. It sends boxes that one member cannot decrypt. */
  readonly saboteur: Identity;
  /** Routers that the test controls and that send invalid inputs. Empty unless the fleet verifies inputs. */
  readonly forgers = new Map<Forgery, Identity>();
  /** The test's login, if only members and logins can read from the coordinator. */
  readonly token: string | undefined;
  /** The slots that the next policy lists. */
  signedSlots = FIRST_SLOTS;

  constructor(
    folder: string,
    readonly kind: FleetKind,
    size = isRecommended(kind) ? ROUTERS_WITH_PERIODS : ROUTERS,
    /** Signs carried totals, if the fleet has a minimum per pair. */
    private readonly carries = false,
  ) {
    super({ name: 'crash-test', folder, lifetimeMs: 7 * DAY_MS });
    this.routers = Array.from({ length: size }, (_, i) => `router-${i}` as PartyId);
    this.members = this.routers.slice(0, COMMITTEE.size);
    this.enrol('coordinator', ['coordinator']);
    this.operator = this.enrol('operator', ['operator']);
    this.saboteur = this.enrol('saboteur', ['router']);
    if (isVerified(kind))
      for (const [forgery, id] of Object.entries(FORGERS))
        this.forgers.set(forgery as Forgery, this.enrol(id, ['router']));
    for (const id of this.routers) {
      this.enrol(id, this.members.includes(id) ? ['router', 'committee'] : ['router']);
      this.writeStoreKey(id);
    }
    this.token = isRecommended(kind) ? this.writeLogin('test', 'viewer') : undefined;
    this.nextDocuments();
    this.writeDocuments();
    this.writeStatement();
  }

  /** Signs the next versions of the policy and roster. The content is unchanged except for revocations and slots. */
  nextDocuments(revokedSerials: number[] = []): FleetDocuments {
    const policy = {
      clusters: [
        clusterTerms(this.cluster, {
          ...this.createPairTerms(),
          min_participants_per_group: fleetTerms(this.kind).leastParticipants,
          ...createPrivacyTerms(this.kind),
        }),
      ],
      protocol_versions: RECOMMENDED_FLEET_TERMS.protocol_versions,
      ...(isRecommended(this.kind) && RECOMMENDED_FLEET_TERMS),
      committee: { candidates: [...this.members], ...COMMITTEE },
      freshness: { max_age_ms: DAY_MS, grace_ms: 0 },
    };
    return this.signDocuments(policy, revokedSerials);
  }

  private createPairTerms(): Partial<ClusterPolicy> {
    const { kind, routers, signedSlots } = this;
    const tasks = signedSlots.map((slot) => getSlotKey(routers[0], slot).task);
    const pairs = { routers, tasks, maxRequests: MAX_REQUESTS_PER_PAIR };
    const minimum = getPairMinimum(kind);
    const carry = this.carries && minimum !== undefined;
    if (isRecommended(kind)) return createAttributionTerms({ ...pairs, periodMs: PERIOD_MS, minimum, carry });
    const input = acceptsSignals(kind) ? 'signals' : 'requests';
    return { layout: createBasicLayout({ ...pairs, input, proofs: hasProofs(kind) }) };
  }
}
