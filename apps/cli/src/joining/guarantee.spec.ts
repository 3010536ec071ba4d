import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { createTermsRecord, locateTermsRecord } from '@secagg/host/accepted-terms';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type NodeSettings } from '../node/node-directory';
import { compareWithAcceptedTerms, type Guarantee, recordGuarantee } from './guarantee';
import { type JoinPlan } from './join-plan';

const directory = mkdtempSync(join(tmpdir(), 'secagg-guarantee-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

beforeEach(() => readdirSync(directory).forEach((name) => rmSync(join(directory, name))));

const COMMITTEE = { size: 4, threshold: 3, candidates: ['a', 'b', 'c', 'd'] };
const createFleetPolicy = (committee: object = {}): FleetPolicy =>
  ({
    committee: { ...COMMITTEE, max_epoch_ms: 1, ...committee },
    sealing_suites: [],
    protocol_versions: [1],
  }) as unknown as FleetPolicy;

const createView = (policy: FleetPolicy, cluster: ClusterPolicy, version = 1): FleetView =>
  ({ policy: { ...policy, version, clusters: [cluster] }, certificates: new Map() }) as unknown as FleetView;

const compare = (policy: FleetPolicy, cluster: ClusterPolicy, version = 2): string[] =>
  compareWithAcceptedTerms(directory, createView(policy, cluster, version), cluster);

function createPolicy(routers: number): ClusterPolicy {
  const minimum = routers > 1 ? { routers, requests: 400 } : undefined;
  return { layout: createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500, minimum } }) } as ClusterPolicy;
}

it.each([
  [3, 1, 1],
  [4, 3, 1],
  [3, 3, 0],
  [1, 3, 0],
])('compares a recorded minimum of %i with %i', (recorded, routers, warnings) => {
  const record = createTermsRecord({ measures_speed: false, min_routers_per_pair: recorded, has_quotas: false }, 1, 0);
  writeFileSync(locateTermsRecord(directory), JSON.stringify(record));
  expect(compare(createFleetPolicy(), createPolicy(routers))).toHaveLength(warnings);
});

describe('with the guarantee of a recommended policy', () => {
  const record = (quotas: boolean, settings: NodeSettings = {}): Guarantee =>
    recordGuarantee(createPlan(quotas), { scoresPerPair: 250, ...settings });

  function createPlan(quotas: boolean): JoinPlan & { readonly policy: ClusterPolicy } {
    const terms = recommendTerms({ owners: 'several', nodes: 6, quotas });
    const pairs = { models: ['a', 'b'], minimum: { routers: 3, requests: 400 }, ...terms.pairs };
    const policy = {
      layout: createSignedLayout({ measures: terms.measures, pairs }),
      max_round_rho_units: rhoToBudgetUnits(epsilonToRho(0.5, 1e-6)),
      budget_rho_units: rhoToBudgetUnits(epsilonToRho(8, 1e-6)),
      budget_window_days: 30,
      members: [],
      min_assumed_colluders: 2,
      min_participants_per_group: 5,
      periods: { min_ms: 3_600_000 },
    };
    const view = createView(createFleetPolicy(), policy as unknown as ClusterPolicy);
    return { directory, view, policy } as unknown as JoinPlan & { readonly policy: ClusterPolicy };
  }

  it('states no second figure for busy routers with quotas', () => {
    const { privacy, privacySummary } = record(true);
    expect(String(privacySummary)).toMatch(/at most 0\.5 per round and 8 in any 30 days.*hold at any traffic/);
    expect(String(privacy)).toMatch(/up to 15625 reported requests, and counts at most 2500.*task has .* 0\.73/);
    expect(String([privacy, privacySummary])).not.toMatch(/busy|12\.1|at a limit/);
  });

  it('states the higher epsilon without quotas', () => {
    const { privacy, privacySummary } = record(false, { maxRequestsPerRound: 100_000 });
    for (const text of [privacy, privacySummary]) expect(String(text)).toContain('0.73 per round and 12.1 in any 30');
    expect(String(privacy)).toContain('at most 100000 observations');
  });

  it.each([
    [true, false, 2],
    [true, true, 0],
    [false, true, 0],
  ])('compares recorded quotas (%s) with the policy (%s)', (recorded, quotas, warnings) => {
    record(recorded);
    expect(compare(createFleetPolicy(), createPlan(quotas).policy)).toHaveLength(warnings);
  });

  it('does not weaken the record when join is repeated', () => {
    record(true);
    record(false);
    expect(String(compare(createFleetPolicy(), createPlan(false).policy))).toMatch(/no longer has quotas.*accept 2/);
  });

  it('reports each version of the policy only once', () => {
    record(true);
    expect(compare(createFleetPolicy(), createPlan(false).policy, 1)).toEqual([]);
  });

  it('states whom the member must trust', () => {
    expect(String(record(true).privacy)).toMatch(/threshold is 3\..*candidates: a, b, c, d\..*2 colluding routers/);
  });

  it('warns about a lower threshold and other candidates', () => {
    record(true);
    const policy = createFleetPolicy({ threshold: 2, candidates: ['a', 'b', 'c', 'e'] });
    expect(compare(policy, createPlan(true).policy)).toEqual([
      expect.stringContaining('threshold is 2 instead of 3'),
      expect.stringContaining('now include e, and no longer include d'),
    ]);
  });

  it('warns about dropped quotas even if the record is lost', () => {
    record(true);
    rmSync(locateTermsRecord(directory));
    expect(compare(createFleetPolicy(), createPlan(false).policy)).toEqual([
      expect.stringContaining('no longer has quotas'),
    ]);
  });
});
