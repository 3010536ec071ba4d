import { type Instruments } from './instruments';

export interface CommitteeFigures {
  /** The number of members in the active epoch, or 0 if there is no epoch. */
  readonly seats: number;
  /** The number of members that poll for work. */
  readonly answering: number;
  readonly quorum: number;
}

/** Creates the coordinator's fleet metrics. They report only counts of routers, because there may be thousands. */
export function fleetMetrics(instruments: Instruments) {
  const active = instruments.gauge('federation_nodes_active', 'Routers seen by any replica in the last two minutes');
  const missing = instruments.gauge(
    'federation_nodes_missing',
    'Nodes on the roster that no replica has seen in the last two minutes',
  );
  const rate = instruments.gauge(
    'federation_participation_rate',
    'Contributions in the last completed round divided by the active routers of the cluster, from 0 to 1',
    ['cluster'],
  );
  const waiting = instruments.gauge(
    'federation_enrolments_waiting',
    'Routers waiting for a certificate from the fleet authority',
  );
  const due = instruments.gauge(
    'federation_certificates_due',
    'Unrevoked certificates on the roster that have expired, or are in the last quarter of their lifetime and its last 14 days',
  );
  const quarantined = instruments.gauge(
    'federation_routers_quarantined',
    'Routers whose contributions are rejected, because they sent an invalid input and the policy has a quarantine',
    ['cluster'],
  );
  const invalidSenders = instruments.gauge(
    'federation_routers_invalid_input',
    'Routers that are proven to have sent an invalid input, and that have neither been revoked nor replaced their key',
    ['cluster'],
  );
  const blocked = instruments.gauge(
    'federation_results_blocked',
    '1 if the next result of a cluster cannot be produced or is overdue, and 0 otherwise',
    ['cluster'],
  );
  const well = instruments.gauge(
    'federation_coordinator_well',
    "1 if the verdict of the coordinator's status was well at the previous scrape, and otherwise 0. It disregards a deferral for the budget, the wait for a new fleet's nodes, and a new router that waits for the next result",
  );
  well.remove();
  const seats = instruments.gauge(
    'federation_committee_seats',
    'Committee seats, including an empty one; 0 if there is no epoch',
  );
  const answering = instruments.gauge(
    'federation_committee_answering',
    'Committee members that polled any replica for work in the last two minutes',
  );
  const quorum = instruments.gauge(
    'federation_committee_quorum',
    'Members that must agree before a sum is opened; 0 if there is no epoch',
  );
  return {
    coordinatorWell: (isWell: boolean) => well.set(Number(isWell)),
    nodesActive: (count: number) => active.set(count),
    nodesMissing: (count: number) => missing.set(count),
    participation: (cluster: string, value: number) => rate.set({ cluster }, value),
    certificatesDue: (count: number) => due.set(count),
    enrolmentsWaiting: (count: number) => waiting.set(count),
    /** Sets the counts for the clusters of the policy, and removes all other clusters. */
    routersQuarantined: (counts: ReadonlyMap<string, number>) => {
      quarantined.reset();
      for (const [cluster, count] of counts) quarantined.set({ cluster }, count);
    },
    /** Sets the number of routers with invalid inputs for the clusters of the policy, and removes all other clusters. */
    invalidSenders: (counts: ReadonlyMap<string, number>) => {
      invalidSenders.reset();
      for (const [cluster, count] of counts) invalidSenders.set({ cluster }, count);
    },
    /** Sets the state of the clusters of the policy, and removes all other clusters. */
    resultsBlocked: (clusters: readonly { readonly cluster: string; readonly isBlocked: boolean }[]) => {
      blocked.reset();
      for (const { cluster, isBlocked } of clusters) blocked.set({ cluster }, Number(isBlocked));
    },
    committee: (figures: CommitteeFigures) => {
      seats.set(figures.seats);
      answering.set(figures.answering);
      quorum.set(figures.quorum);
    },
  };
}
