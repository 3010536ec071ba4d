/** Determines when each node last contacted any replica, also before this process started. */
import { isDeepStrictEqual } from 'node:util';
import { type Decline } from '@secagg/conditions/declines';
import { type Part } from '@secagg/host/parts';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { findReliedTerms, listTermsNeedingConsent } from '@secagg/protocol/internal/policy/weaker-terms';
import { type ClusterHash, type PartyId } from '@secagg/schema';
import { type RuntimeState } from '../state/runtime-state';
import { type ContactStore, type StoredContact } from '../store/contact-store';
import { TASKS } from '../tasks';
import { type MemberLiveness } from './member-liveness';
import { NodeClocks } from './node-clocks';
import { ACTIVE_WINDOW_MS, type RouterActivity } from './router-activity';
import { listRosterRouters } from './routers';
import { type WaitingRouters } from './waiting-routers';

const SYNC_INTERVAL_MS = 60_000;

export interface Contact {
  readonly lastMs: number | undefined;
  /** Undefined while the node may still be reconnecting to a coordinator that has just started. */
  readonly isConnected: boolean | undefined;
}

/** Lists the admitted routers and committee candidates. */
export function listNodes(view: FleetView): PartyId[] {
  const candidates = view.policy.committee.candidates.filter((id) => {
    const certificate = view.certificates.get(id);
    return certificate !== undefined && !view.revoked.has(certificate.serial);
  });
  return [...new Set([...listRosterRouters(view), ...candidates])].sort();
}

/** Returns whether a term is now stronger than it was at that time, as far as the retained policies show. */
function hasStrongerTerms(view: FleetView, cluster: string, sinceMs: number): boolean {
  let earlier = view;
  while (earlier.previous && earlier.policy.issued_at_ms > sinceMs) earlier = earlier.previous;
  const [before, current] = [earlier, view].map((entry) => findReliedTerms(entry, cluster as ClusterHash));
  return before !== undefined && current !== undefined && listTermsNeedingConsent(current, before).length > 0;
}

interface KnownContact {
  readonly signedMs: number;
  readonly missedMs: number;
  readonly decline: Decline | undefined;
}

export class Contacts {
  readonly clocks = new NodeClocks();
  private readonly stored = new Map<string, KnownContact>();

  constructor(
    private readonly routers: RouterActivity,
    private readonly waiting: WaitingRouters,
    private readonly members: MemberLiveness,
  ) {}

  get(party: string, nowMs: number): Contact {
    const { lastMs: polledMs = 0, cluster } = this.routers.get(party);
    if (cluster !== undefined && this.waiting.isWaiting(cluster, party)) return { lastMs: nowMs, isConnected: true };
    const seenMs = Math.max(polledMs, this.members.get(party, nowMs).lastMs ?? 0);
    if (nowMs - seenMs <= ACTIVE_WINDOW_MS) return { lastMs: seenMs, isConnected: true };
    const { signedMs = 0, missedMs = 0 } = this.stored.get(party) ?? {};
    const lastMs = Math.max(seenMs, signedMs);
    const isMissing = missedMs > lastMs || this.members.hasObservedFullWindow(nowMs);
    return { lastMs: lastMs || undefined, isConnected: isMissing ? false : undefined };
  }

  /** Returns why a router declined rounds at its last signed poll, unless the cause may have ended since. */
  findDecline(view: FleetView, cluster: string, router: string, nowMs: number): Decline | undefined {
    if (this.isPolling(cluster, router, nowMs)) return this.routers.findDecline(router);
    const { signedMs = 0 } = this.routers.get(router);
    const stored = this.stored.get(router);
    const last =
      stored && stored.signedMs > signedMs ? stored : { signedMs, decline: this.routers.findDecline(router) };
    // An absent node reports nothing new. Its budget may have refilled, and the plan may now fit its limits.
    return last.decline === 'consent' && !hasStrongerTerms(view, cluster, last.signedMs) ? 'consent' : undefined;
  }

  /** Returns whether a router polls for the rounds of this cluster. */
  isPolling(cluster: string, router: string, nowMs: number): boolean {
    const { lastMs = -Infinity, cluster: polled } = this.routers.get(router);
    return this.waiting.isWaiting(cluster, router) || (polled === cluster && nowMs - lastMs <= ACTIVE_WINDOW_MS);
  }

  /** Merges with the stored contacts. If replicas overwrite each other, their next call restores the later times. */
  async sync(store: ContactStore, view: FleetView, nowMs: number): Promise<void> {
    const before = await store.read();
    for (const contact of before) this.merge(contact, nowMs);
    const after = listNodes(view)
      .map((party) => {
        const missedMs = this.get(party, nowMs).isConnected === false ? nowMs : 0;
        const { signedMs = 0 } = this.routers.get(party);
        return this.merge([party, signedMs, missedMs, this.routers.findDecline(party)], nowMs);
      })
      .filter(([, signedMs, missedMs]) => signedMs > 0 || missedMs > 0);
    if (!isDeepStrictEqual(before, after)) await store.write(after);
  }

  private merge([party, otherSignedMs, otherMissedMs, otherDecline]: StoredContact, nowMs: number): StoredContact {
    // A time in the future comes from a clock that has since been corrected.
    const findLatest = (...times: number[]): number =>
      Math.max(0, ...times.filter((atMs) => atMs <= nowMs + ACTIVE_WINDOW_MS));
    const known = this.stored.get(party);
    const signedMs = findLatest(known?.signedMs ?? 0, otherSignedMs);
    const missedMs = this.get(party, nowMs).isConnected ? 0 : findLatest(known?.missedMs ?? 0, otherMissedMs);
    const decline = signedMs === otherSignedMs ? otherDecline : known?.decline;
    this.stored.set(party, { signedMs, missedMs, decline });
    return decline ? [party, signedMs, missedMs, decline] : [party, signedMs, missedMs];
  }
}

/** Loads the contacts at startup, and then stores them regularly. */
export const persistContacts = ({ journal, store, tasks, now }: RuntimeState, contacts: Contacts): Part =>
  tasks.every(TASKS.contacts, SYNC_INTERVAL_MS, () => contacts.sync(store.contacts, journal.state.view, now()));
