/** Sets the gauges of the coordinator class's fleet. They change with time alone, so each scrape computes them. */
import { type PartyId } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { epochInForce } from '../core/coordinator/epochs';
import { isRenewalDue } from '../core/fleet/enrolment';
import { type AggregationMetrics } from './metrics';
import { type CoordinatorKeys } from './party-keys';

/** The window that the gauges' descriptions state. */
const ACTIVE_WINDOW_MS = 2 * MINUTE_MS;

export class FleetGauges {
  private readonly lastSeenMs = new Map<PartyId, number>();

  /** @param hasLocalCommittee Whether the committee runs in this process, where its members always respond. */
  constructor(
    private readonly keys: CoordinatorKeys,
    private readonly hasLocalCommittee: boolean,
  ) {}

  /** Call this only after verifying the party's signature. */
  recordContact(party: PartyId): void {
    this.lastSeenMs.set(party, this.keys.clock());
  }

  hasActiveNode(): boolean {
    const nowMs = this.keys.clock();
    return [...this.lastSeenMs.keys()].some((id) => this.isActive(id, nowMs));
  }

  private isActive(party: PartyId, nowMs: number): boolean {
    return Math.abs(nowMs - (this.lastSeenMs.get(party) ?? -Infinity)) <= ACTIVE_WINDOW_MS;
  }

  update(metrics: AggregationMetrics): void {
    const { state } = this.keys.party;
    const nowMs = this.keys.clock();
    const isActive = ({ id }: { readonly id: PartyId }): boolean => this.isActive(id, nowMs);
    const certificates = [...state.view.certificates.values()];
    const routers = certificates.filter(({ roles }) => roles.includes('router'));
    const active = routers.filter(isActive).length;
    metrics.nodesActive?.(active);
    metrics.nodesMissing?.(routers.length - active);
    const due = certificates.filter((held) => isRenewalDue(held.not_before_ms, held.not_after_ms, nowMs));
    metrics.certificatesDue?.(due.length);
    const epoch = epochInForce(state, nowMs);
    const members = epoch?.body.members ?? [];
    const answering = this.hasLocalCommittee ? members : members.filter(isActive);
    metrics.committee?.({ seats: members.length, answering: answering.length, quorum: epoch?.quorum ?? 0 });
  }
}
