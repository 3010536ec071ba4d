import { randomBytes } from 'node:crypto';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { LocalFleet, runCommittee, worstCaseUnits } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { cluster } from '../cluster-config';
import { estimateNextCost, withTargetCost } from './round-cost';
import { type Interval, nextDue } from '../schedule/next-round';
import { listWarnings } from './plan-problems';

const NOW = Date.UTC(2026, 0, 1);
const HOUR_MS = 3_600_000;
const interval = { kind: 'interval', everyMs: 6 * HOUR_MS };

function setUp(settings: object = {}, policy: Partial<ClusterPolicy> = {}, versions = [1, 2]) {
  const fleet = new LocalFleet({
    routers: 2,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: NOW,
    cluster: { max_round_rho_units: rhoToBudgetUnits(epsilonToRho(0.5, 1e-6)), budget_window_days: 30, ...policy },
    policy: { protocol_versions: versions },
    limits: { sampling: { ppm: 25_000, delta: 1e-6 } },
  });
  fleet.startEpoch(NOW);
  const configured = cluster.parse({
    cluster: fleet.cluster,
    keys: ['m:t'],
    minParticipantsPerGroup: 2,
    maxParticipants: 2,
    privacy: { epsilon: 0.5, assumedColluders: 0 },
    trigger: interval,
    ...settings,
  });
  const { state } = fleet.coordinator;
  const announce = () => fleet.announce(withTargetCost(state, configured.plan, NOW), NOW);
  const situation = { lastMs: NOW, nowMs: NOW, waiting: { now: 2, atAnnouncement: 2 } };
  const getHours = () =>
    (nextDue(state, configured.plan, configured.trigger as Interval, situation).atMs - NOW) / HOUR_MS;
  return { fleet, state, configured, announce, getHours };
}

describe('if the policy allows sampled rounds', () => {
  it("plans a daily sampled round at the policy's limit", () => {
    const { state, configured, announce, getHours } = setUp();
    expect(listWarnings(state, configured)).toEqual([]);
    expect(getHours()).toBe(24);
    const planned = estimateNextCost(state, configured.plan);
    const { config } = announce();
    expect(config.privacy.sampling_ppm).toBe(25_000);
    expect(planned?.chargeUnits).toBe(worstCaseUnits(config));
  });

  it('uses sampledEveryMs, or an everyMs above one day', () => {
    expect(setUp({ trigger: { ...interval, sampledEveryMs: HOUR_MS } }).getHours()).toBe(1);
    expect(setUp({ trigger: { ...interval, everyMs: 48 * HOUR_MS } }).getHours()).toBe(48);
  });

  it('waits one interval after an empty first round', () => {
    const { fleet, announce, getHours } = setUp();
    const { key } = announce();
    for (const router of fleet.routers)
      router.send(fleet.coordinator, key, router.contribution(fleet.coordinator, key, new Float64Array(3), NOW));
    runCommittee(fleet.coordinator, fleet.members, NOW + 30_000);
    expect(fleet.coordinator.state.pastRounds.get(fleet.cluster)?.why).toBe('all_withheld');
    expect(getHours()).toBe(24);
  });

  it('warns about a cluster that cannot be sampled', () => {
    const { state, configured, announce } = setUp({}, { budget_rho_units: rhoToBudgetUnits(0.05) });
    expect(listWarnings(state, configured)[0]).toContain('rounds are not sampled: the budget');
    expect(announce().config.v).toBe(1);
  });
});

it.each([
  ['the cluster opts out', { sampled: false }, [1, 2]],
  ['the policy does not allow sampling', {}, [1]],
])('runs ordinary rounds if %s', (_, settings, versions) => {
  const { announce, getHours } = setUp(settings, {}, versions);
  expect(getHours()).toBe(6);
  expect(announce().config.v).toBe(1);
});
