/**
 * Changes random terms and rosters, and checks that a node asks for consent whenever a protection falls. Each protection
 * is computed from the signed documents by the rules of docs/design/protocol.md, without the terms' declarations, so
 * that it includes the effects of one term on another.
 */
import { createClusterHash } from '@secagg/schema';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import * as fc from 'fast-check';
import { type PolicyTerms } from '../core/fleet/authority';
import { type PolicyChoices } from './choices';
import { planPolicy } from './plan-policy';
import { TermError } from './term';
import { getReliedTerms, listTermsNeedingConsent, strengthenTerms } from './weaker-terms';

const [OWN, OTHER] = ['own', 'other'].map((id) => createClusterHash(id, '0123456789abcdef'));
const NAMES = Array.from({ length: 12 }, (_, i) => `router-${i}`).sort();

interface Documents {
  readonly policy: PolicyTerms;
  readonly roster: readonly string[];
}

const listMembers = ({ policy, roster }: Documents, { members } = policy.clusters[0]) =>
  roster.filter((id) => members.length === 0 || (members as string[]).includes(id));

/** Returns Infinity if the cluster has too few routers for any sum. */
function findSmallestSum(documents: Documents): number {
  const { clusters } = documents.policy;
  const [{ periods, members, min_participants_per_group: signed }] = clusters;
  const routers = listMembers(documents).length;
  const counted = periods && (members.length > 0 || clusters.length === 1) ? routers : 0;
  for (let size = signed; size <= routers; size++) if (4 * size >= 3 * counted) return size;
  return Infinity;
}

/** A higher number is a stronger protection. */
function computeProtections({ policy }: Documents): Record<string, number> {
  const { committee, freshness, clock_tolerance_ms: toleranceMs } = policy;
  const [{ periods, layout, members, min_assumed_colluders: assumed }] = policy.clusters;
  const pairs = layout!.pairs!;
  const fields = buildSignedFields(layout!).map(({ name }) => name);
  const isCollected = (measure: string) => (layout!.measures as string[]).includes(measure);
  const countSuppliers = (measure: string) =>
    isCollected(measure) ? Number(measure in (pairs.minimum?.measures ?? {})) + 1 : Infinity;
  const seated = committee.candidates.filter((id) => members.length === 0 || members.includes(id)).length;
  return {
    'shortest real period': periods ? Math.max(periods.min_ms - toleranceMs, 0.9 * periods.min_ms) : 0,
    'routers that can omit their noise': Math.max(assumed, Math.min(committee.threshold - 1, seated)),
    'members that can read a router': committee.threshold,
    'seats of one organisation': -(committee.max_per_organisation ?? Infinity),
    'life of a key': -(committee.max_epoch_ms + toleranceMs),
    'delay of a revocation': freshness ? -(freshness.max_age_ms + freshness.grace_ms + toleranceMs) : -Infinity,
    'routers that open a pair': pairs.minimum?.routers ?? 1,
    'routers that open a latency': countSuppliers('latency'),
    'routers that open a quality': countSuppliers('quality'),
    'routers that open a cost': countSuppliers('cost'),
    'routers that open a speed': countSuppliers('speed'),
    'published values of latency': -fields.filter((name) => /^latency_(?!presence|samples|clipped)/.test(name)).length,
    'requests of one router': -pairs.max_requests,
    'scores of one router': isCollected('quality') ? -(pairs.max_scores ?? pairs.max_requests) : 0,
    proofs: Number(pairs.proofs),
    quotas: Number(pairs.quota !== undefined),
    readers: Number(policy.readers === 'members'),
    'post-quantum sealing': Number(policy.sealing_suites.every((suite) => suite.includes('xwing'))),
  };
}

const pick = fc.constantFrom;
const option = <Name extends keyof PolicyChoices>(name: Name, values: fc.Arbitrary<PolicyChoices[Name]>) =>
  values.map((value): PolicyChoices => ({ [name]: value }));
const options = fc.oneof(
  pick({ threshold: 2, committee: 4 }, { threshold: 3, committee: 5, candidates: NAMES.slice(0, 7) }),
  option('maxPerOrganisation', pick(0, 1, 2)),
  option('maxEpochHours', pick(24, 168, 400)),
  option('sealing', pick('x25519', 'xwing')),
  option('freshnessHours', pick(0, 24, 168)),
  option('freshnessGraceHours', pick(1, 24, 48)),
  option('clockToleranceS', pick(5, 60, 600, 86_400)),
  option('members', fc.subarray(NAMES, { minLength: 4 })),
  fc.record({ members: fc.subarray(NAMES, { minLength: 4 }), minParticipants: pick(3, 4, 6) }),
  option('assumedColluders', pick(0, 1, 2)),
  option('minParticipants', pick<number | 'all'>(3, 5, 8, 20, 'all')),
  option('input', pick('requests', 'signals')),
  pick({ input: 'signals', maxScoresPerPair: 'off' }, { input: 'requests', maxScoresPerPair: 'off' }),
  fc.subarray(['latency', 'quality', 'cost', 'speed']).map((names) => ({ measures: ['success', ...names] })),
  pick({ verifiedInputs: 'off', minRoutersPerPair: 1 }, { quotas: 'off', maxScoresPerPair: 'off' }),
  option('requestsPerPair', pick(1000, 2500, 5000)),
  option('minRoutersPerPair', pick(1, 2, 3, 4)),
  option('maxScoresPerPair', pick<number | 'off'>(100, 250, 'off')),
  option('everyS', pick(60, 21_600, 86_400)),
  option('readers', pick('members', 'anyone')),
) as fc.Arbitrary<PolicyChoices>;

function plan({ policy, roster }: Partial<Documents> & Pick<Documents, 'roster'>, choices: PolicyChoices): Documents {
  const countRouters = (cluster: PolicyTerms['clusters'][0]) =>
    listMembers({ policy: policy!, roster }, cluster).length;
  return { policy: planPolicy(policy, OWN, choices, { nowMs: 0, countRouters }).terms, roster };
}

/** An authority can also sign fields that its commands would not. */
const edit = (apply: (policy: PolicyTerms) => unknown) => (documents: Documents) => {
  const policy = structuredClone(documents.policy);
  apply(policy);
  return { ...documents, policy };
};

type Change = (documents: Documents) => Documents;
const label = (name: string, change: Change): Change => Object.assign(change, { [fc.toStringMethod]: () => name });
const changes = fc.oneof(
  { weight: 8, arbitrary: options.map((choices) => label(JSON.stringify(choices), (before) => plan(before, choices))) },
  pick(...NAMES).map((id) =>
    label(`revoke ${id}`, ({ policy, roster }) => plan({ policy, roster: roster.filter((name) => name !== id) }, {})),
  ),
  pick(2, 4, 6).map((size) =>
    label(
      `sign ${size}`,
      edit(({ clusters }) => (clusters[0].min_participants_per_group = size)),
    ),
  ),
  pick(
    label(
      'assume nobody',
      edit(({ clusters }) => (clusters[0].min_assumed_colluders = 0)),
    ),
    label(
      'add a cluster',
      edit(({ clusters }) => (clusters[1] = { ...clusters[0], cluster: OTHER, members: [] })),
    ),
    label(
      'drop the caps',
      edit(({ clusters }) => delete clusters[0].layout!.pairs!.minimum?.measures),
    ),
    label(
      'drop the periods',
      edit(({ clusters }) => delete clusters[0].periods),
    ),
  ),
);

function tryChange(documents: Documents, change: Change): Documents {
  try {
    return change(documents);
  } catch (error) {
    if (error instanceof TermError) return documents;
    throw error;
  }
}

function listFallen(before: Documents, after: Documents): string[] {
  const [earlier, active] = [before, after].map(computeProtections);
  const fallen = Object.keys(active).filter((name) => active[name] < earlier[name]);
  const revoked = listMembers(before).filter((id) => !after.roster.includes(id)).length;
  const smallest = findSmallestSum(before);
  return smallest < Infinity && findSmallestSum(after) + revoked < smallest ? [...fallen, 'smallest sum'] : fallen;
}

const readTerms = ({ policy, roster }: Documents) => getReliedTerms({ policy, cluster: policy.clusters[0], roster });

it('asks for consent whenever a protection falls below the accepted one', async () => {
  const everFallen = new Set<string>();
  const fleets = pick<PolicyChoices>(
    {},
    { input: 'signals' },
    { sealing: 'xwing', maxPerOrganisation: 1, threshold: 3, candidates: NAMES.slice(0, 7) },
  );
  const steps = fc.array(fc.record({ change: changes, consents: fc.boolean() }), { maxLength: 8 });
  await fc.assert(
    fc.property(fleets, steps, (choices, history) => {
      let documents = plan({ roster: NAMES }, { owners: 'several', models: ['m'], ...choices });
      let consented = documents;
      let record = readTerms(documents);
      for (const { change, consents } of history) {
        documents = tryChange(documents, change);
        const terms = readTerms(documents);
        const asks = listTermsNeedingConsent(record, terms).length > 0;
        const fallen = listFallen(consented, documents);
        for (const name of fallen) everFallen.add(name);
        expect(asks ? [] : fallen).toEqual([]);
        if (asks && consents) [consented, record] = [documents, terms];
        else record = strengthenTerms(record, terms);
      }
    }),
    { numRuns: 1000 },
  );
  const names = Object.keys(computeProtections(plan({ roster: NAMES }, { owners: 'several', models: ['m'] })));
  expect([...everFallen].sort()).toEqual([...names, 'smallest sum'].sort());
});
