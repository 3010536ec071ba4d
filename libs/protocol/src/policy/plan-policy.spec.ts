import { createClusterHash } from '@secagg/schema';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { createAuthority, signPolicy } from '../core/fleet/authority';
import { getFlag, OPTION_TERMS } from './all-terms';
import { listChanges, warnAboutChanges } from './describe-terms';
import { planPolicy } from './plan-policy';
import { describeAdditions, listDeclined, listMissing } from './protections';
import { compareReleases, findRequiredRelease } from './releases';
import { type PolicyChoices } from './choices';

const [EU, US] = ['eu', 'us'].map((id) => createClusterHash(id, '0123456789abcdef'));
const FACTS = { nowMs: 1000, countRouters: () => 6, expectRound: () => ({ routers: 6 }) };
const MEMBERS = ['a', 'b', 'c', 'd', 'e', 'f'];
const NO_QUOTAS = { quotas: 'off', maxScoresPerPair: 'off' } as const;

const create = (options: PolicyChoices = {}) =>
  planPolicy(undefined, EU, { owners: 'several', models: ['m'], ...options }, FACTS).terms;
const change = (policy: ReturnType<typeof create>, options: PolicyChoices, facts = {}) =>
  planPolicy(policy, EU, options, { ...FACTS, ...facts }).terms;
const select = (policy: ReturnType<typeof create>) => ({ policy, cluster: policy.clusters[0] });

it.each(OPTION_TERMS)('lists %s under the name of its option', (name, term) => {
  expect(getFlag(term)).toBe(`--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`);
});

describe('when a fleet of four has grown to six without a new policy', () => {
  const small = { nowMs: 1000, nodes: 4, countRouters: () => 4 };
  const { terms } = planPolicy(undefined, EU, { owners: 'several', models: ['m'] }, small);

  it.each([
    [true, 2],
    [false, 1],
  ])('assumes, if the default applied (%s), %d colluders', (isDefault, colluders) => {
    const [cluster] = change(terms, {}, { hasDefaultColluders: () => isDefault }).clusters;
    expect([cluster.min_assumed_colluders, cluster.min_participants_per_group]).toEqual([colluders, 5]);
  });
});

describe('a new fleet of several owners', () => {
  it('signs the documented defaults', () => {
    const authority = createAuthority('acme', (length) => new Uint8Array(length).fill(1));
    const [hour, day] = [3_600_000, 86_400_000];
    expect(policyMessage.decode(signPolicy(authority, create()).body)).toStrictEqual({
      v: 1,
      fleet: 'acme',
      version: 1,
      issued_at_ms: 1000,
      not_after_ms: 1000 + 365 * day,
      readers: 'members',
      committee: {
        candidates: ['router-0', 'router-1', 'router-2', 'router-3'],
        size: 4,
        threshold: 2,
        max_epoch_ms: 7 * day,
      },
      protocol_versions: [1, 3, 4, 5],
      suites: ['pad', 'rlwe-4096'],
      sealing_suites: ['hpke-x25519-sha256-aes256gcm'],
      freshness: { max_age_ms: 7 * day, grace_ms: day },
      clock_tolerance_ms: 60_000,
      clusters: [
        {
          cluster: EU,
          members: [],
          privacy_units: ['request'],
          min_participants_per_group: 5,
          min_assumed_colluders: 2,
          max_groups: 1,
          // Epsilon 0.5 and 8 at delta 1e-6 are rho 0.00664 and 1.05.
          max_round_rho_units: expect.closeTo(0.006642 * 2 ** 40, -7),
          budget_rho_units: expect.closeTo(1.052 * 2 ** 40, -10),
          budget_window_days: 30,
          min_delta_inverse: 10_000,
          unsafe_no_noise: false,
          periods: { min_ms: 6 * hour, tasks: ['general'] },
          layout: {
            version: 2,
            input: 'requests',
            measures: ['success', 'latency', 'quality', 'cost', 'speed'],
            pairs: {
              models: ['m'],
              tasks: ['general'],
              max_requests: 2500,
              proofs: true,
              minimum: {
                routers: 3,
                requests: 400,
                measures: { quality: 250, cost: 559, speed: 645 },
                hides_counts: true,
              },
              quota: 12_500,
              max_scores: 250,
              carry: true,
            },
          },
        },
      ],
    });
  });

  it('lacks no protection', () => expect(listMissing(select(create()), 'several')).toEqual([]));

  it.each<[PolicyChoices, string]>([
    [{ quotas: 'off' }, '--max-scores-per-pair off'],
    [{ verifiedInputs: 'off' }, '--min-routers-per-pair 1'],
    [{ epsilon: 0.01 }, '--min-routers-per-pair 1'],
    [{ requestsPerPair: 1_000_000, tasks: ['chat'] }, '--quotas off'],
  ])('fails with %j, and names %s', (options, remedy) => expect(() => create(options)).toThrow(remedy));

  it('rejects a huge committee before it names the candidates', () => {
    expect(() => create({ threshold: 1e12 })).toThrow('a committee has at most 30 members');
  });
});

describe.each<[string, PolicyChoices, string]>([
  ['measureMinimum', { measureMinimum: false }, '0.19.0'],
  ['clipping', { input: 'signals', clipping: false }, '0.19.0'],
  ['hiddenCounts', { hiddenCounts: false }, '0.20.0'],
])('an earlier fleet without the term %s', (term, options, release) => {
  const policy = create({ ...options, carry: 'off' });
  const declined = ['--carry off'];

  it('gains it in an upgrade, which needs the release of the term', () => {
    const upgraded = change(policy, {}, { added: [term] });
    expect(listMissing(select(upgraded), 'several', declined)).toEqual([]);
    expect(findRequiredRelease(policy, upgraded)).toBe(release);
  });

  it('lacks a protection that no option declines', () =>
    expect(listMissing(select(policy), 'several', declined)).toMatchObject([{ term, declinedBy: null }]));

  it('retains every term in its next policy', () => expect(change(policy, {})).toEqual({ ...policy, version: 2 }));
});

it('fits the caps to the measures and the limit on scores', () => {
  const getCaps = (options: PolicyChoices) => change(create(), options).clusters[0].layout?.pairs?.minimum?.measures;
  expect(getCaps({ measures: ['success', 'latency'], maxScoresPerPair: 'off' })).toEqual({});
  expect(getCaps({ measures: ['success', 'quality'], maxScoresPerPair: 500 })).toEqual({ quality: 500 });
  expect(getCaps({ measures: ['success', 'quality'], maxScoresPerPair: 2000 })?.quality).toBeLessThan(500);
  expect(getCaps({ minRoutersPerPair: 1 })).toBeUndefined();
});

describe.each<[string, PolicyChoices, string[]]>([
  ['--readers anyone', { readers: 'anyone' }, ['readers']],
  ['--dev', { dev: true }, ['periods', 'carry']],
  ['--carry off', { carry: 'off' }, ['carry']],
  ['--min-routers-per-pair 1', { minRoutersPerPair: 1 }, ['minRoutersPerPair', 'carry']],
  ['--max-scores-per-pair off', { maxScoresPerPair: 'off' }, ['maxScoresPerPair']],
  ['--quotas off', NO_QUOTAS, ['quotas', 'maxScoresPerPair', 'carry']],
  [
    '--verified-inputs off',
    { verifiedInputs: 'off', minRoutersPerPair: 1 },
    ['verifiedInputs', 'minRoutersPerPair', 'carry'],
  ],
])('a fleet that was created with %s', (option, options, terms) => {
  const policy = create(options);

  it('has declined that protection', () => {
    const [flag, value = 'true'] = option.split(' ');
    expect(listDeclined({ [flag]: value }).map(({ term }) => term)).toEqual([terms[0]]);
    expect(listMissing(select(policy), 'several').map(({ term }) => term)).toEqual(terms);
  });

  it('retains every term in its next policy', () => expect(change(policy, {})).toEqual({ ...policy, version: 2 }));

  it('gets the terms of a new fleet from an upgrade', () => {
    const upgraded = change(policy, {}, { added: terms });
    expect(upgraded).toEqual({ ...create(), version: 2 });
    expect(listChanges(select(policy), select(upgraded))).not.toEqual([]);
  });
});

describe('a change of a policy', () => {
  it('leaves the current policy as it is', () => {
    const policy = create();
    change(policy, { ...NO_QUOTAS, threshold: 1, everyS: 60, freshnessGraceHours: 1 });
    expect(policy).toEqual(create());
  });

  it('applies the options of a cluster only to the selected one', () => {
    const first = create({ members: MEMBERS });
    const { terms } = planPolicy(first, US, { owners: 'one', models: ['n'], members: MEMBERS, epsilon: 1 }, FACTS);
    expect(terms.clusters).toEqual([first.clusters[0], expect.objectContaining({ cluster: US })]);
    expect(terms.clusters[1].layout?.pairs).toMatchObject({ models: ['n'], max_requests: 100_000 });
  });

  it('requires the members of an unconverted cluster that has periods', () => {
    const policy = create();
    policy.clusters[0].layout = { input: 'signals', measures: ['success'] };
    expect(() => planPolicy(policy, US, { unit: 'router' }, FACTS)).toThrow('must list its routers');
  });

  it('rejects the options of a cluster if none is selected', () => {
    expect(() => planPolicy(create(), undefined, NO_QUOTAS, FACTS)).toThrow('cluster options require --cluster');
  });

  it('states a shared effect of two terms once', () => {
    const policy = create();
    const next = change(policy, { measures: ['success', 'quality'], minRoutersPerPair: 1 });
    expect(
      warnAboutChanges(policy.clusters[0], next.clusters[0]).filter((text) => text.includes('pooled')),
    ).toHaveLength(1);
  });

  it.each<[PolicyChoices, PolicyChoices, string | undefined]>([
    [{}, { input: 'signals', maxScoresPerPair: 'off' }, '0.19.0'],
    [NO_QUOTAS, { quotas: 'on' }, undefined],
    [{}, { maxScoresPerPair: 100 }, undefined],
    [{}, NO_QUOTAS, undefined],
  ])('from %j by %j requires the release %s', (first, options, release) => {
    expect(findRequiredRelease(create(first), change(create(first), options))).toBe(release);
  });
});

describe('a fleet that also has a vector cluster', () => {
  const first = create({ ...NO_QUOTAS, members: MEMBERS, readers: 'anyone', minRoutersPerPair: 1, input: 'signals' });
  const policy = planPolicy(first, US, { unit: 'router' }, FACTS).terms;

  it('adds only the round versions that a layout needs', () => {
    expect(planPolicy(undefined, US, {}, FACTS).terms.protocol_versions).toBeUndefined();
    expect(policy.protocol_versions).toEqual([1, 3, 4]);
    expect(change(policy, { minRoutersPerPair: 3 }).protocol_versions).toEqual([1, 3, 4, 5]);
  });

  it('gives the vector cluster no layout', () => {
    expect(change(policy, { owners: 'one' }).clusters[1]).toEqual(policy.clusters[1]);
    expect(planPolicy(policy, US, { quotas: 'off', periods: false }, FACTS).terms.clusters).toEqual(policy.clusters);
  });

  it.each<PolicyChoices>([{ quotas: 'on' }, { periods: true }, { input: 'signals' }])(
    'rejects %j for the vector cluster',
    (options) => expect(() => planPolicy(policy, US, options, FACTS)).toThrow('these options require signed pairs'),
  );

  it('applies the options of the fleet without a cluster', () => {
    const { terms } = planPolicy(policy, undefined, { threshold: 1 }, FACTS);
    expect(terms.clusters.map((cluster) => cluster.min_assumed_colluders)).toEqual([1, 1]);
    expect(terms.committee.threshold).toBe(1);
  });

  it('adds a term only to the selected cluster', () => {
    const other = planPolicy(policy, US, {}, { ...FACTS, added: ['quotas'] }).terms;
    expect(other.clusters).toEqual(policy.clusters);
  });

  it('rejects suites that exclude the proofs of any cluster', () => {
    expect(() => planPolicy(policy, US, { suites: ['rlwe-4096'] }, FACTS)).toThrow('add pad to --suites');
  });

  it('states the effects of only those protections that an upgrade adds', () => {
    const upgraded = change(policy, {}, { added: ['readers', 'quotas'] });
    expect(describeAdditions(select(policy), select(upgraded))).toEqual([expect.stringContaining('create a login')]);
    expect(describeAdditions(select(upgraded), select(upgraded))).toEqual([]);
  });
});

it('reports the chosen minimum of a round, which periods have raised', () => {
  const { terms, chosen } = planPolicy(create(), EU, { minParticipants: 3 }, FACTS);
  expect([chosen.minParticipants, terms.clusters[0].min_participants_per_group]).toEqual([3, 5]);
});

it('declines only the readers for the whole fleet', () => {
  const declined = listDeclined({ '--readers': 'anyone', '--quotas': 'off' });
  expect(declined.map(({ term, appliesToFleet }) => [term, appliesToFleet])).toEqual([
    ['quotas', false],
    ['readers', true],
  ]);
});

it('compares releases by their numbers', () => {
  expect(['0.100.0', '0.9.0', '0.18.0'].sort(compareReleases)).toEqual(['0.9.0', '0.18.0', '0.100.0']);
});
