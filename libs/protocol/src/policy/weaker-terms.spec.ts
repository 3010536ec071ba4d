import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import {
  getReliedTerms,
  listTermsNeedingConsent,
  listWeakerTerms,
  reliedTermsSchema,
  strengthenTerms,
} from './weaker-terms';

const HOUR_MS = 3_600_000;
const COMMITTEE = { threshold: 3, candidates: ['a', 'b', 'c'], max_per_organisation: 1, max_epoch_ms: 24 * HOUR_MS };
const PAIRS = { models: ['m'], maxRequests: 2500, quotas: true, maxScores: 250 };
const MEASURES = ['success', 'quality'];

const listRouters = (count: number) => Array.from({ length: count }, (_, i) => `r${1000 + i}`);

interface Change {
  readonly fleet?: object;
  readonly committee?: object;
  readonly cluster?: object;
  readonly pairs?: object;
  readonly measures?: string[];
  readonly routers?: number;
}

function read({ fleet, committee, cluster, pairs, measures = MEASURES, routers = 32 }: Change = {}) {
  const policy = {
    committee: { ...COMMITTEE, ...committee },
    clusters: [{}],
    clock_tolerance_ms: 60_000,
    readers: 'members',
    sealing_suites: ['hpke-xwing-sha256-aes256gcm'],
    freshness: { max_age_ms: HOUR_MS, grace_ms: HOUR_MS },
    ...fleet,
  };
  const layout = createSignedLayout({ measures, pairs: { ...PAIRS, ...pairs } });
  const terms = {
    layout,
    members: [],
    min_assumed_colluders: 3,
    min_participants_per_group: 30,
    periods: { min_ms: 6 * HOUR_MS },
  };
  return getReliedTerms({
    policy: policy as unknown as FleetPolicy,
    cluster: { ...terms, ...cluster } as unknown as ClusterPolicy,
    roster: listRouters(routers),
  });
}

const WEAKER: [option: string, Change, text: string][] = [
  ['--threshold', { committee: { threshold: 2 } }, 'threshold is 2 instead of 3'],
  ['--readers', { fleet: { readers: undefined } }, 'anyone who reaches'],
  ['--max-per-organisation', { committee: { max_per_organisation: 2 } }, '2 committee seats instead of 1'],
  ['--max-per-organisation', { committee: { max_per_organisation: undefined } }, 'any number of committee seats'],
  ['--assumed-colluders', { cluster: { min_assumed_colluders: 2 } }, '2 colluding routers instead of 3'],
  ['--min-participants', { cluster: { min_participants_per_group: 29 } }, '29 of 32 routers instead of 30 of 32'],
  ['--every-s', { cluster: { periods: { min_ms: HOUR_MS / 2 } } }, '0.5 hours instead of 6'],
  ['--every-s', { cluster: { periods: undefined } }, '0 hours instead of 6'],
  ['--max-epoch-hours', { committee: { max_epoch_ms: 25 * HOUR_MS } }, '25 hours instead of 24'],
  [
    '--freshness-hours',
    { fleet: { freshness: { max_age_ms: HOUR_MS, grace_ms: 2 * HOUR_MS } } },
    '3 hours instead of 2',
  ],
  ['--freshness-hours', { fleet: { freshness: undefined } }, 'any number of hours'],
  ['--clock-tolerance-s', { fleet: { clock_tolerance_ms: 61_000 } }, '61 seconds instead of 60'],
  ['--sealing', { fleet: { sealing_suites: ['hpke-x25519-sha256-aes256gcm'] } }, 'post-quantum'],
  ['--verified-inputs', { pairs: { proofs: false } }, 'no longer prove'],
  ['--measures', { measures: [...MEASURES, 'cost'] }, 'also collect cost'],
  ['--requests-per-pair', { pairs: { maxRequests: 2501 } }, '2501 requests per pair instead of 2500'],
  ['--max-scores-per-pair', { pairs: { maxScores: undefined } }, '2500 scores per pair instead of 250'],
  ['--measures', { measures: [...MEASURES, 'speed'] }, 'now has the measure speed'],
];

describe.each(WEAKER)('when %s changes by %j', (option, change, text) => {
  it('names only that term', () => {
    expect(listWeakerTerms([read()], read(change))).toMatchObject([{ option, change: expect.stringContaining(text) }]);
  });

  it('records only the stronger value, in either order', () => {
    expect([strengthenTerms(read(), read(change)), strengthenTerms(read(change), read())]).toEqual([read(), read()]);
  });

  it('records the term if it was unknown', () => expect(strengthenTerms({}, read(change))).toEqual(read(change)));

  it('names nothing for the opposite change', () => expect(listWeakerTerms([read(change)], read())).toEqual([]));

  it('names nothing if the earlier term is unknown', () => expect(listWeakerTerms([{}], read(change))).toEqual([]));

  it('names nothing after the terms have been recorded', () => {
    const recorded = reliedTermsSchema.parse(JSON.parse(JSON.stringify(read(change))));
    expect([recorded, listWeakerTerms([recorded], read(change))]).toEqual([read(change), []]);
  });
});

it('names the quotas, and the limit on scores that depends on them', () => {
  expect(listWeakerTerms([read()], read({ pairs: { quotas: false } }))).toMatchObject([
    { option: '--quotas' },
    { option: '--max-scores-per-pair' },
  ]);
});

it.each([
  [undefined, 'no longer requires 3 routers'],
  [{ routers: 2, requests: 400 }, '2 routers per pair instead of 3'],
])('names a minimum per pair that falls to %j', (minimum, text) => {
  const earlier = read({ pairs: { minimum: { routers: 3, requests: 400 } } });
  const active = read({ pairs: { minimum } });
  expect(listWeakerTerms([earlier], active)).toMatchObject([{ change: expect.stringContaining(text) }]);
  expect(listWeakerTerms([active], earlier)).toEqual([]);
});

it.each([
  ['minimum per measure', { measures: {} }],
  ['hides the counts', { hides_counts: true } as const],
])('reports a policy that removes only one part of the minimum: %s', (text, part) => {
  const minimum = { routers: 3, requests: 400 };
  const [earlier, active] = [{ ...minimum, ...part }, minimum].map((terms) => read({ pairs: { minimum: terms } }));
  expect(listWeakerTerms([earlier], active)).toMatchObject([{ change: expect.stringContaining(text) }]);
  expect(listWeakerTerms([active], earlier)).toEqual([]);
});

it('records the values under the keys that stored records have', () => {
  expect(Object.keys(read()).sort().join(' ')).toBe(
    'allows_x25519 assumed_colluders candidates carries_totals ' +
      'clock_tolerance_s freshness_hours has_measure_minimum has_proofs ' +
      'has_quotas hides_counts input max_epoch_hours ' +
      'max_per_organisation measures measures_speed min_routers_per_pair period_hours quorum readers ' +
      'requests_per_pair scores_per_pair threshold',
  );
});

it.each<[string, Change]>([
  ['quality is removed with its limit', { measures: ['success'] }],
  ['a lower limit on requests replaces that on scores', { pairs: { maxRequests: 200 } }],
])('names nothing if %s', (_, change) => expect(listWeakerTerms([read()], read(change))).toEqual([]));

describe('when the minimum of a round changes', () => {
  type Quorum = [minimum: number, routers: number, listed?: number];
  const readQuorum = ([minimum, routers, listed = 0]: Quorum) =>
    read({ cluster: { min_participants_per_group: minimum, members: listRouters(listed) }, routers });

  function needsConsent(quorums: Quorum[]): boolean {
    const policies = quorums.map(readQuorum);
    return listTermsNeedingConsent(policies.reduce(strengthenTerms), policies[policies.length - 1]).length > 0;
  }

  // prettier-ignore
  it.each<[string, Quorum[]]>([
    ['routers leave one by one', [[8, 10], [7, 9], [6, 8], [6, 7], [5, 6]]],
    ['many routers leave together', [[75, 100], [6, 8]]],
    ['a fleet that needs all routers shrinks', [[6, 6], [5, 5]]],
    ['routers join', [[5, 6], [5, 7]]],
    ['the earlier roster was too small for a round', [[15, 2], [15, 12], [9, 12]]],
    ['an unreachable minimum is withdrawn', [[5, 6], [50, 6], [5, 6]]],
    ['too few routers remain for the earlier minimum', [[5, 5], [5, 4], [4, 4]]],
    ['a listed member leaves while other routers remain', [[6, 8, 8], [6, 12, 8], [5, 7, 8]]],
    ['routers leave the cluster first, and then the roster', [[6, 8], [4, 8, 4], [4, 4, 4]]],
  ])('needs no consent if %s', (_, quorums) => expect(needsConsent(quorums)).toBe(false));

  // prettier-ignore
  it.each<[string, Quorum[]]>([
    ['a round no longer needs all routers', [[6, 6], [5, 6]]],
    ['it falls further than the roster', [[10, 10], [8, 9]]],
    ['it falls while the roster grows', [[7, 7], [6, 8]]],
    ['it falls in small steps', [[100, 100], [99, 100], [98, 100]]],
    ['an unreachable minimum precedes its fall', [[6, 6], [50, 6], [5, 6]]],
    ['routers leave only the cluster', [[6, 8], [4, 8, 4]]],
    ['routers leave the cluster before the minimum falls', [[6, 8], [6, 8, 4], [4, 8, 4]]],
    ['routers join the roster, but not the cluster that invited them', [[6, 1], [6, 8, 4], [4, 8, 4]]],
  ])('needs consent if %s', (_, quorums) => expect(needsConsent(quorums)).toBe(true));
});

it('needs consent only if the input changes from signals to requests', () => {
  const [signals, requests] = (['signals', 'requests'] as const).map((input) =>
    read({ cluster: { layout: createSignedLayout({ input, measures: MEASURES }) } }),
  );
  expect(listTermsNeedingConsent(signals, requests)).toMatchObject([{ option: '--input' }]);
  expect(listTermsNeedingConsent(requests, signals)).toEqual([]);
});

it('records other candidates without consent', () => {
  const active = read({ committee: { candidates: ['a', 'b', 'd'] } });
  expect([listTermsNeedingConsent(read(), active), strengthenTerms(read(), active)]).toEqual([[], active]);
});

it('retains a recorded term that the other policy lacks', () => expect(strengthenTerms(read(), {})).toEqual(read()));

it.each([
  [['a', 'b', 'c'], undefined],
  [['a', 'b', 'c', 'd'], "the committee's candidates now include d"],
  [['a'], "the committee's candidates no longer include b, c"],
  [['a', 'b', 'd'], "the committee's candidates now include d, and no longer include c"],
])('describes the candidates %j', (candidates, text) => {
  expect(listWeakerTerms([{}, read()], read({ committee: { candidates } })).at(0)?.change).toBe(text);
});

it('names a candidate that only one of the earlier policies lacked', () => {
  const active = read({ committee: { candidates: ['a', 'b', 'c', 'd'] } });
  expect(listWeakerTerms([read(), active], active)[0].change).toBe("the committee's candidates now include d");
});

it('names the changed candidates of every earlier policy', () => {
  const [active, ...stated] = ['abce', 'abd', 'abc'].map((ids) => read({ committee: { candidates: ids.split('') } }));
  expect(listWeakerTerms(stated, active)[0].change).toBe(
    "the committee's candidates now include c, e, and no longer include d",
  );
});

describe.each([
  ['a signed layout', undefined],
  ['signed pairs', createSignedLayout({ measures: MEASURES })],
])('for a cluster without %s', (_, layout) => {
  it('records no limits', () =>
    expect(read({ cluster: { layout } })).toMatchObject({ requests_per_pair: null, scores_per_pair: null }));

  it('records whether the inputs are verified', () => {
    expect(read({ cluster: { layout } }).has_proofs).toBe(false);
    expect(read({ cluster: { layout, verified_inputs: {} } }).has_proofs).toBe(true);
  });
});
