/**
 * Corrupt committee members may also be routers of the cluster. A round with noise must count them as colluders, even
 * if the signed policy assumes fewer.
 */
import { type ClusterPolicy, type PartyId } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { auditTranscript } from '../src';
import { checkOf } from '../src/core/checks/check';
import { clusterTerms, policyTerms, signPolicy } from '../src/core/fleet/authority';
import { corruptCandidates } from '../src/core/fleet/fleet-view';
import { verifyAnnouncement } from '../src/core/round/verified-round';
import { signDocument } from '../src/core/wire/documents';
import { LocalFleet } from '../src/local/local-fleet';
import { catchCode, now, random, Scenario } from './support/scenario';

const routerIds = Array.from({ length: 7 }, (_, i) => `router-${i}` as PartyId);
const noise = (assumedColluders?: number) => ({
  privacy: { unit: 'request' as const, rho: 0.5, assumedColluders, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 4,
});

/**
 * Creates a fleet whose policy assumes no colluders. The authority signs such a policy because it also allows rounds
 * without noise.
 */
const makeFleet = (cluster: Partial<ClusterPolicy> = {}) =>
  new LocalFleet({
    routers: 7,
    committee: { size: 7, threshold: 3 },
    random,
    nowMs: now,
    cluster: { unsafe_no_noise: true, min_assumed_colluders: 0, ...cluster },
  });

function catchCheckName(run: () => unknown): string | undefined {
  try {
    run();
  } catch (error) {
    return checkOf(error);
  }
  return undefined;
}

describe('corruptCandidates', () => {
  it.each([
    ['t-1 if the cluster is open to all routers', 3, [], 2],
    ['t-1 if the cluster lists enough candidates', 3, routerIds.slice(0, 5), 2],
    ['the number of listed candidates if that is smaller', 3, routerIds.slice(6), 1],
    ['0 if the cluster lists no candidates', 3, ['other' as PartyId], 0],
    ['0 for threshold 1', 1, [], 0],
  ])('returns %s', (_name, threshold, members, expected) =>
    expect(corruptCandidates({ candidates: routerIds, threshold }, { members })).toBe(expected),
  );
});

describe('a policy', () => {
  const { authority, cluster } = makeFleet();
  const sign = (terms: Partial<ClusterPolicy>) => {
    const policy = policyTerms({
      issued_at_ms: now,
      clusters: [
        clusterTerms(cluster, {
          min_participants_per_group: 4,
          max_round_rho_units: 1,
          budget_rho_units: 1,
          ...terms,
        }),
      ],
      committee: { candidates: routerIds, size: 7, threshold: 3 },
    });
    signPolicy(authority, policy);
    return policy.clusters[0].min_assumed_colluders;
  };

  it('assumes t-1 colluders by default', () => expect(sign({})).toBe(2));
  it('cannot be signed with fewer colluders', () =>
    expect(catchCode(() => sign({ min_assumed_colluders: 1 }))).toBe('policy'));
  it('may assume more colluders', () => expect(sign({ min_assumed_colluders: 3 })).toBe(3));
  it('may assume no colluders if no candidate belongs to the cluster', () =>
    expect(sign({ members: ['other' as PartyId], min_assumed_colluders: 0 })).toBe(0));
});

describe('a round with noise', () => {
  const fleet = makeFleet();
  const scenario = new Scenario(fleet, noise()).contribute().finish();
  const announcement = signDocument(
    roundConfigMessage,
    'local',
    { ...scenario.config, privacy: { ...scenario.config.privacy, assumed_colluders: 1 } },
    fleet.coordinator.context.identity.secretKey,
  );
  const { epoch } = scenario.round.verified;

  it('assumes t-1 colluders by default and is published', () => {
    expect(scenario.config.privacy.assumed_colluders).toBe(2);
    expect(scenario.round.phase).toBe('published');
  });

  it('cannot be announced with fewer colluders', () =>
    expect(catchCheckName(() => new Scenario(fleet, noise(1)))).toBe('policy.colluders'));

  it('is rejected by routers and members if it assumes fewer colluders', () => {
    const later = new Scenario(fleet, noise());
    const forged = signDocument(
      roundConfigMessage,
      'local',
      { ...later.config, privacy: { ...later.config.privacy, assumed_colluders: 1 } },
      fleet.coordinator.context.identity.secretKey,
    );
    const open = openRoundMessage.encode({ announcement: forged, epoch_certificate: epoch.certificate });
    expect(catchCheckName(() => fleet.routers[0].check(open, now))).toBe('policy.colluders');
    // A member runs this check before it reports or votes.
    expect(catchCheckName(() => verifyAnnouncement(fleet.members[0].state.view, epoch, forged))).toBe(
      'policy.colluders',
    );
  });

  it('is rejected by an auditor if it assumes fewer colluders', () =>
    expect(
      catchCheckName(() => auditTranscript(fleet.authority.publicKey, { ...scenario.transcript, announcement })),
    ).toBe('policy.colluders'));

  it('may assume no colluders if no candidate belongs to the cluster', () => {
    const separate = new LocalFleet({
      routers: 7,
      committee: { size: 3, threshold: 2 },
      random,
      nowMs: now,
      cluster: { members: routerIds.slice(3), min_assumed_colluders: 0 },
    });
    const round = new Scenario(separate, { ...noise(0), minParticipantsPerGroup: 2 });
    expect(round.config.privacy.assumed_colluders).toBe(0);
    expect(round.contribute(separate.routers.slice(3)).finish().round.phase).toBe('published');
  });
});
