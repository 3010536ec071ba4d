/**
 * An in-memory copy of the stored suspicion scores, used for reports and to reject contributions from quarantined
 * routers. Scores depend only on published rounds, so anyone with the transcripts can recompute them.
 */
import {
  chanceOf,
  type ClusterRecord,
  ERROR_PROBABILITY,
  type FleetView,
  type KeptRecord,
  MIN_ROUNDS,
  noRounds,
  quarantineEnd,
  recordOf,
  recordRound,
  type SuspicionEvent,
} from '@secagg/protocol/internal';
import { type ClusterHash, type PartyId, type SuspicionReport } from '@secagg/schema';
import { type CountRound, type RoundStore } from '../store/round-store';
import { eligibleRouters } from './routers';

export interface NewSuspect {
  readonly router: string;
  /** The round after which the router became a suspect. */
  readonly round: number;
  /** The last round from which the router is excluded, or undefined if the policy has no quarantine. */
  readonly quarantinedUntil: number | undefined;
}

export class Scores {
  /** @param records The stored records of all clusters. */
  constructor(
    private readonly store: Pick<RoundStore, 'clusterRecords'>,
    private readonly records: Map<string, ClusterRecord>,
  ) {}

  of(cluster: string): ClusterRecord {
    return this.records.get(cluster) ?? noRounds();
  }

  quarantinedUntil(view: FleetView, cluster: string, router: string): number | undefined {
    const record = recordOf(this.of(cluster).routers, router);
    return record && quarantineEnd(record, quarantineRounds(view, cluster));
  }

  /** Reloads a cluster's scores after one of its rounds was stored, and returns the new suspects. */
  async refresh(view: FleetView, cluster: string): Promise<NewSuspect[]> {
    const record = (await this.store.clusterRecords(cluster)).get(cluster) ?? noRounds();
    const before = this.of(cluster);
    // The results of two concurrent reads may arrive out of order.
    if (record.rounds < before.rounds || record.latestRound < before.latestRound) return [];
    this.records.set(cluster, record);
    return Object.entries(record.routers).flatMap(([router, { namedInRound }]) => {
      if (namedInRound === undefined || recordOf(before.routers, router)?.namedInRound === namedInRound) return [];
      return [{ router, round: namedInRound, quarantinedUntil: this.quarantinedUntil(view, cluster, router) }];
    });
  }

  /**
   * Counts a cluster's suspects, and the routers that are quarantined for upcoming rounds.
   * @param invalidSenders The routers that sent an invalid input. A policy with a quarantine always applies it to them.
   */
  count(
    view: FleetView,
    cluster: string,
    invalidSenders: readonly string[] = [],
  ): { suspected: number; quarantined: number } {
    const { latestRound, routers } = this.of(cluster);
    const named = Object.entries(routers).filter(([, { namedInRound }]) => namedInRound !== undefined);
    const rounds = quarantineRounds(view, cluster);
    const quarantined = new Set(rounds > 0 ? invalidSenders : []);
    for (const [router, record] of named)
      if ((quarantineEnd(record, rounds) ?? 0) > latestRound) quarantined.add(router);
    return { suspected: named.length, quarantined: quarantined.size };
  }
}

export const quarantineRounds = (view: FleetView, cluster: string): number =>
  view.policy.clusters.find((entry) => entry.cluster === cluster)?.quarantine_rounds ?? 0;

/** Returns a function that adds a published round to its cluster's scores, using the active policy and roster. */
export function countRound(view: FleetView, cluster: string, event: SuspicionEvent): CountRound {
  // Include routers even if their certificates are not currently valid.
  const members = new Set<string>(eligibleRouters(view, cluster));
  const terms = {
    quarantineRounds: quarantineRounds(view, cluster),
    isMember: (router: string) => members.has(router),
  };
  return (before) => recordRound(before, event, terms);
}

type Entry = SuspicionReport['routers'][number];

export function suspicionReport(
  cluster: ClusterHash,
  { rounds, latestRound, routers }: ClusterRecord,
  quarantineRounds: number,
): SuspicionReport {
  const entries = Object.entries(routers).map(([router, record]) =>
    toReportEntry(router as PartyId, record, latestRound, quarantineRounds),
  );
  entries.sort((a, b) => rank(a) - rank(b) || (a.router < b.router ? -1 : 1));
  return {
    cluster,
    rounds,
    latest_round: latestRound,
    error_probability: ERROR_PROBABILITY,
    min_rounds: MIN_ROUNDS,
    quarantine_rounds: quarantineRounds,
    suspects: entries.filter(isSuspect).map(({ router }) => router),
    routers: entries,
  };
}

const isSuspect = ({ named_in_round }: Entry): boolean => named_in_round !== null;
/** Ranks suspects by p-value. Other routers tie and are sorted by id, because their scores differ only by chance. */
const rank = (entry: Entry): number => (isSuspect(entry) ? entry.p_value : 2);

function toReportEntry(router: PartyId, record: KeptRecord, latestRound: number, quarantineRounds: number): Entry {
  const { rounds, flagged, expected, namedInRound } = record;
  const end = quarantineEnd(record, quarantineRounds);
  return {
    router,
    rounds,
    flagged_rounds: flagged,
    flagged_share: flagged / rounds,
    base_rate: Math.min(1, expected / rounds),
    p_value: chanceOf(record),
    named_in_round: namedInRound ?? null,
    quarantined_until_round: end !== undefined && end > latestRound ? end : null,
  };
}
