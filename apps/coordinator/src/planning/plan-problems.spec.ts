import { randomBytes } from 'node:crypto';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type ClusterHash, type ClusterPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type ClusterPlan } from '../cluster-config';
import { buildBudgetReport } from './budget';
import { listScheduleProblems, listWarnings, planProblems, planProblemText, assertPlanAllowed } from './plan-problems';
import { withTargetCost } from './round-cost';
import { signPairs } from '../../test/support/signed-pairs';

const createFleet = (cluster: Partial<ClusterPolicy> = {}) =>
  new LocalFleet({
    routers: 7,
    committee: { size: 7, threshold: 3 },
    random: (length) => new Uint8Array(randomBytes(length)),
    nowMs: Date.UTC(2026, 0, 1),
    ...signPairs({ unsafe_no_noise: false, ...cluster }),
  });
const fleet = createFleet();
const createPlan = (
  changes: Partial<ClusterPlan> = {},
  privacy: Partial<ClusterPlan['privacy']> = {},
): ClusterPlan => ({
  cluster: fleet.cluster,
  keys: ['m:a'],
  fields: defaultFields(),
  maxRequestsPerRouter: 10,
  minParticipantsPerGroup: 5,
  maxParticipants: 7,
  sendDelayMs: 0,
  durationMs: 1000,
  ...changes,
  privacy: { unit: 'request', rho: 0.001, deltaInverse: 1_000_000, ...privacy },
});
const texts = (policy: Partial<ClusterPolicy>, plan: ClusterPlan) =>
  planProblems(createFleet(policy).view, { ...plan, cluster: createFleet(policy).cluster }).map(planProblemText);

it('finds no problems in a plan that fits the policy', () => {
  for (const plan of [createPlan(), createPlan({}, { assumedColluders: 3 })]) expect(texts({}, plan)).toEqual([]);
  expect(
    texts(
      { unsafe_no_noise: true, min_assumed_colluders: 0 },
      createPlan({ minParticipantsPerGroup: 3 }, { rho: 'unsafe-none', assumedColluders: 0 }),
    ),
  ).toEqual([]);
});

describe('when the configured duration fills an epoch', () => {
  const plan = createPlan({ durationMs: fleet.view.policy.committee.max_epoch_ms, maxRequestsPerRouter: 10_000 });
  const findProblems = (maxRequests: number): string[] =>
    texts({ privacy_units: ['request'], layout: createSignedLayout({ pairs: { models: ['m'], maxRequests } }) }, plan);

  it('reports signed pairs that extend the round', () => {
    expect(findProblems(100_000)).toEqual([expect.stringMatching(/^durationMs: .* with the signed pairs/)]);
  });
});

it.each<[string, Partial<ClusterPolicy>, ClusterPlan]>([
  [
    'minParticipantsPerGroup: 5: the policy (version 1) requires at least 6',
    { min_participants_per_group: 6 },
    createPlan(),
  ],
  [
    'privacy.unit: router: the policy (version 1) allows request',
    {},
    createPlan({ keys: [], fields: [], vector: { length: 4, l2Bound: 1 } }, { unit: 'router' }),
  ],
  [
    'privacy.deltaInverse: 1000000: the policy (version 1) requires at least 10000000',
    { min_delta_inverse: 10_000_000 },
    createPlan(),
  ],
  [
    'privacy.rho: unsafe-none: the policy (version 1) does not allow rounds without noise',
    {},
    createPlan({}, { rho: 'unsafe-none' }),
  ],
  ['privacy.assumedColluders: 1: ', {}, createPlan({}, { assumedColluders: 1 })],
  ['privacy.assumedColluders: 3: ', { min_assumed_colluders: 4 }, createPlan({}, { assumedColluders: 3 })],
  [
    'minParticipantsPerGroup: 5: no honest router remains if 5 are assumed to collude',
    { min_assumed_colluders: 5 },
    createPlan(),
  ],
  ['durationMs: ', {}, createPlan({ durationMs: 400 * 86_400_000 })],
  ['privacy.rho: a round would cost epsilon', { max_round_rho_units: 2 ** 20 }, createPlan({}, { isRequested: true })],
])('reports the field, value and limit: %s', (start, policy, plan) => {
  expect(texts(policy, plan)).toEqual([expect.stringContaining(start)]);
  const { view, cluster } = createFleet(policy);
  expect(() => assertPlanAllowed(view, { ...plan, cluster })).toThrow(start);
});

describe.each<[string, Partial<ClusterPolicy>]>([
  ['limit per round', { max_round_rho_units: 2 ** 28 }],
  ['limit per request', { max_round_rho_units: 2 ** 28, budget_protects: 'event', privacy_units: ['request'] }],
  ['whole budget', { budget_rho_units: 2 ** 28 }],
])("when the policy's %s is below the planned cost", (_, policy) => {
  const { cluster, coordinator, view } = createFleet(policy);
  const trigger = { kind: 'manual' } as const;

  describe.each<[string, ClusterPlan['privacy']['rho']]>([
    ['a number', 0.001],
    ['a fixed allocation', { kind: 'fixed', units: rhoToBudgetUnits(0.001) }],
  ])('and that cost is %s', (_kind, rho) => {
    const plan = createPlan({ cluster }, { rho });

    it('plans the next round at the limit', () => {
      expect(planProblems(view, plan)).toEqual([]);
      const report = buildBudgetReport(coordinator.state, { plan, trigger }, [], Date.UTC(2026, 0, 1));
      expect(report).toMatchObject({ next_round_rho: 2 ** -12, refusal: null });
    });

    it('warns that the plan has a higher cost', () => {
      expect(listWarnings(coordinator.state, { plan, trigger })).toEqual([
        expect.stringMatching(/rounds cost .*rho 0\.0002441.* instead of the planned .*rho 0\.001/),
      ]);
    });
  });
});

describe('when the colluders of a cluster with periods have outgrown its plan', () => {
  const { cluster, coordinator, view } = createFleet({ periods: { min_ms: 1000 }, min_assumed_colluders: 3 });
  const trigger = { kind: 'interval', everyMs: 86_400_000, maxSkippedIntervals: 3, spreadBudget: true } as const;
  const createOldPlan = (privacy: Partial<ClusterPlan['privacy']>) =>
    createPlan({ cluster, minParticipantsPerGroup: 3 }, privacy);

  it.each<[string, ClusterPlan['privacy']['rho']]>([
    ['a fixed cost', 0.001],
    ['an allocation', { kind: 'horizon', rounds: 100 }],
  ])('still predicts the budget of %s', (_, rho) => {
    const planned = { plan: createOldPlan({ rho }), trigger };
    const report = buildBudgetReport(coordinator.state, planned, [], Date.UTC(2026, 0, 1));
    expect(report).toMatchObject({ refusal: null, forecast: { cost_rho: expect.any(Number) } });
    expect(listScheduleProblems(coordinator.state, planned)).toEqual([]);
  });

  it('raises a number of colluders that the plan states', () => {
    const plan = createOldPlan({ assumedColluders: 2 });
    expect(planProblems(view, plan)).toEqual([]);
    expect(withTargetCost(coordinator.state, plan, Date.UTC(2026, 0, 1)).privacy.assumedColluders).toBe(3);
  });
});

it('skips ledger-based allocations and reports an unknown cluster', () => {
  const horizon = createPlan({}, { rho: { kind: 'horizon', rounds: 10 } });
  expect(texts({ max_round_rho_units: 2 ** 20 }, horizon)).toEqual([]);
  const unknown = 'f'.repeat(64) as ClusterHash;
  expect(planProblems(fleet.view, createPlan({ cluster: unknown }))).toMatchObject([{ field: 'cluster' }]);
});

describe('with a signed layout', () => {
  const policy: Partial<ClusterPolicy> = {
    privacy_units: ['request'],
    layout: createSignedLayout({ measures: ['success'], pairs: { models: ['m'], maxRequests: 100, proofs: false } }),
  };

  it('rejects watched models without the measure quality', () => {
    const problems = texts(policy, createPlan({ watch: { models: ['a', 'b'] } }));
    expect(problems).toContainEqual(expect.stringMatching(/^watch: .* requires the measure quality/));
  });
});

it('ignores the unit router in a plan that replicas have stored', () => {
  expect(texts({}, createPlan({}, { unit: 'router', routerClipNorm: 200_000 }))).toEqual([]);
});

it('predicts that a roster exceeds the capacity of a transcript', () => {
  const models = Array.from({ length: 512 }, (_, i) => `m${i}`);
  const layout = createSignedLayout({ pairs: { models, maxRequests: 2500, proofs: true } });
  const clusters = [{ ...fleet.view.policy.clusters[0], members: [], layout }];
  const certificates = new Map(fleet.view.certificates);
  const view = { ...fleet.view, policy: { ...fleet.view.policy, clusters }, certificates };
  const plan = createPlan({ maxParticipants: 1000 });
  expect(planProblems(view, plan)).toEqual([]);
  const router = [...certificates.values()].find(({ roles }) => roles.includes('router'))!;
  for (let i = 0; i < 990; i++) certificates.set(`added-${i}` as typeof router.id, router);
  expect(planProblems(view, plan).map(planProblemText)).toEqual([expect.stringMatching(/can store \d+ .*got 997/)]);
});
