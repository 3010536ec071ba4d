/** Serves the rounds of a `LocalFleet` to a parent, through direct calls or over HTTP. */
import { randomBytes } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type ClusterPolicy, createClusterHash, type RoundStatus, SecaggError } from '@secagg/schema';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { attestedOutcomeMessage, decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type CohortDependencies } from '../../src/cohort';
import { type CohortConfig } from '../../src/config';

export const NOW_MS = Date.UTC(2026, 0, 1);

export class LocalCohort {
  readonly fleet: LocalFleet;
  readonly config: CohortConfig;
  private rounds = 0;

  constructor(
    name: string,
    private readonly keys: readonly string[] = ['m:t'],
    layout?: ClusterPolicy['layout'],
  ) {
    this.fleet = new LocalFleet({
      name,
      clusterHash: createClusterHash(name, 'a-salt'),
      routers: 2,
      committee: { size: 1, threshold: 1 },
      random: (length) => new Uint8Array(randomBytes(length)),
      nowMs: NOW_MS,
      cluster: { unsafe_no_noise: true, ...(layout && { layout, privacy_units: ['request'] }) },
      ...(layout && { policy: { protocol_versions: [1, 3, 4, 5] } }),
      limits: { unsafeNoNoise: true },
    });
    const { cluster, authority } = this.fleet;
    this.config = { fleet: name, cluster, coordinatorUrl: 'http://localhost', authorityKey: authority.publicKey };
    this.fleet.startEpoch(NOW_MS);
  }

  /** Publishes a round in which each router reports `requests` successes for the first key. Returns its number. */
  publish(requests = 1): number {
    const { fleet } = this;
    const { coordinator, members, routers } = fleet;
    const { key, config } = fleet.announce(
      {
        keys: [...this.keys],
        fields: defaultFields(),
        maxRequestsPerRouter: 1000,
        minParticipantsPerGroup: 2,
        maxParticipants: 2,
        privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1_000_000 },
        sendDelayMs: 0,
        durationMs: 1000,
      },
      NOW_MS,
    );
    const { fields, keys, pair_minimum: minimum } = config.layout;
    const vector = new Float64Array(keys.length * fields.length);
    for (const i of [0, 1]) vector[i] = requests * (fields[i].bound_units - fields[i].centre_units);
    const presence = findPresence(fields);
    if (minimum) vector[presence] = Math.min(requests, minimum.requests) * fields[presence].scale;
    // Pass a copy, because a router wipes its input vector.
    for (const router of routers)
      router.send(coordinator, key, router.contribution(coordinator, key, vector.slice(), NOW_MS));
    for (let second = 1; second < 5; second++) runCommittee(coordinator, members, NOW_MS + 1000 * second);
    members[0].attest(coordinator, key);
    return (this.rounds = config.round);
  }

  /** Serves the same responses as `client` over HTTP. */
  serve(): Server {
    const { cluster } = this.fleet;
    return createServer((request, response) => {
      const answer = async (): Promise<Uint8Array | string> => {
        const [number, what] = (request.url ?? '').split('?')[0].split('/rounds/')[1].split('/');
        const round = Number(number);
        if (number === 'latest') return JSON.stringify(await this.client.latestRound(cluster));
        if (what === 'decision') return decisionProofMessage.encode(await this.client.decision(cluster, round));
        if (what === 'outcome') return this.fleet.coordinator.outcome(roundKey(cluster, round), true);
        return roundStatusMessage.encode((await this.client.roundStatus(cluster, round)) as RoundStatus);
      };
      answer().then(
        (body) => response.end(body),
        () => response.writeHead(404).end(),
      );
    });
  }

  /** A client that returns an honest coordinator's responses. */
  get client(): CohortDependencies['client'] {
    const { coordinator, cluster, view } = this.fleet;
    return {
      fleet: async () => view.documents,
      latestRound: async () => (this.rounds === 0 ? undefined : { round: this.rounds, phase: 'published' }),
      roundStatus: async (_, round) => {
        if (round > this.rounds) throw new SecaggError('no_round', 'there was no such round');
        return { cluster, round, phase: 'published', contributions: 2 } as RoundStatus;
      },
      outcome: async (_, round) => attestedOutcomeMessage.decode(coordinator.outcome(roundKey(cluster, round), true)),
      decision: async (_, round) => {
        const { policy, roster, announcement, epoch_certificate, decision } = coordinator.transcript(
          roundKey(cluster, round),
        );
        return { v: 1, policy, roster, announcement, epoch_certificate, decision };
      },
    };
  }
}
