import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal';
import { describeChangedCandidates, getReliedTerms, listWeakerTerms, reliedTermsSchema } from './weaker-terms';

const HOUR_MS = 3_600_000;
const COMMITTEE = { threshold: 3, candidates: ['a', 'b', 'c'], max_per_organisation: 1, max_epoch_ms: 24 * HOUR_MS };
const PAIRS = { models: ['m'], maxRequests: 2500, quotas: true, maxScores: 250 };
const MEASURES = ['success', 'quality'];

interface Change {
  readonly fleet?: object;
  readonly committee?: object;
  readonly cluster?: object;
  readonly pairs?: object;
  readonly measures?: string[];
}

function read({ fleet, committee, cluster, pairs, measures = MEASURES }: Change = {}) {
  const policy = {
    committee: { ...COMMITTEE, ...committee },
    readers: 'members',
    sealing_suites: ['hpke-xwing-sha256-aes256gcm'],
    freshness: { max_age_ms: HOUR_MS, grace_ms: HOUR_MS },
    ...fleet,
  };
  const layout = createSignedLayout({ measures, pairs: { ...PAIRS, ...pairs } });
  const terms = { layout, min_assumed_colluders: 3, min_participants_per_group: 30, periods: { min_ms: 6 * HOUR_MS } };
  return getReliedTerms(policy as unknown as FleetPolicy, { ...terms, ...cluster } as ClusterPolicy);
}

const WEAKER: [option: string, Change, text: string][] = [
  ['--threshold', { committee: { threshold: 2 } }, 'threshold is 2 instead of 3'],
  ['--readers', { fleet: { readers: undefined } }, 'anyone who reaches'],
  ['--max-per-organisation', { committee: { max_per_organisation: 2 } }, '2 committee seats instead of 1'],
  ['--max-per-organisation', { committee: { max_per_organisation: undefined } }, 'any number of committee seats'],
  ['--assumed-colluders', { cluster: { min_assumed_colluders: 2 } }, '2 colluding routers instead of 3'],
  ['--min-participants', { cluster: { min_participants_per_group: 27 } }, '27 routers instead of 30'],
  ['--every-s', { cluster: { periods: { min_ms: HOUR_MS / 2 } } }, '0.5 hours instead of 6'],
  ['--every-s', { cluster: { periods: undefined } }, '0 hours instead of 6'],
  ['--max-epoch-hours', { committee: { max_epoch_ms: 25 * HOUR_MS } }, '25 hours instead of 24'],
  [
    '--freshness-hours',
    { fleet: { freshness: { max_age_ms: HOUR_MS, grace_ms: 2 * HOUR_MS } } },
    '3 hours instead of 2',
  ],
  ['--freshness-hours', { fleet: { freshness: undefined } }, 'any number of hours'],
  ['--sealing', { fleet: { sealing_suites: ['hpke-x25519-sha256-aes256gcm'] } }, 'post-quantum'],
  ['--verified-inputs', { pairs: { proofs: false } }, 'no longer prove'],
  ['--measures', { measures: [...MEASURES, 'cost'] }, 'also collect cost'],
  ['--requests-per-pair', { pairs: { maxRequests: 2501 } }, '2501 requests per pair instead of 2500'],
  ['--max-scores-per-pair', { pairs: { maxScores: undefined } }, '2500 scores per pair instead of 250'],
];

describe.each(WEAKER)('when %s changes by %j', (option, change, text) => {
  it('names only that term', () => {
    expect(listWeakerTerms([read()], read(change))).toEqual([{ option, change: expect.stringContaining(text) }]);
  });

  it('names nothing for the opposite change', () => expect(listWeakerTerms([read(change)], read())).toEqual([]));

  it('names nothing if the earlier term is unknown', () => expect(listWeakerTerms([{}], read(change))).toEqual([]));

  it('names nothing after the terms have been recorded', () => {
    const recorded = reliedTermsSchema.parse(JSON.parse(JSON.stringify(read(change))));
    expect([recorded, listWeakerTerms([recorded], read(change))]).toEqual([read(change), []]);
  });
});

it('has a comparison for every recorded term but the candidates', () => {
  expect(new Set(WEAKER.map(([option]) => option)).size).toBe(Object.keys(reliedTermsSchema.shape).length - 1);
});

it.each<[string, Change]>([
  ['a large fleet loses a router', { cluster: { min_participants_per_group: 28 } }],
  ['quality is removed with its limit', { measures: ['success'] }],
  ['a lower limit on requests replaces that on scores', { pairs: { maxRequests: 200 } }],
  ['speed is added, which has its own notice', { measures: [...MEASURES, 'speed'] }],
  ['the candidates change', { committee: { candidates: ['a', 'b', 'd'] } }],
])('names nothing if %s', (_, change) => expect(listWeakerTerms([read()], read(change))).toEqual([]));

it('names a term once if several earlier policies were stronger', () => {
  const stated = [2, 3, 4].map((threshold) => read({ committee: { threshold } }));
  expect(listWeakerTerms(stated, stated[0])).toHaveLength(1);
});

it.each([
  [['a', 'b', 'c'], undefined],
  [['a', 'b', 'c', 'd'], "the committee's candidates now include d"],
  [['a'], "the committee's candidates no longer include b, c"],
  [['a', 'b', 'd'], "the committee's candidates now include d, and no longer include c"],
])('describes the candidates %j', (candidates, text) => {
  expect(describeChangedCandidates([{}, read()], read({ committee: { candidates } }))).toBe(text);
});

it('names a candidate that only one of the earlier policies lacked', () => {
  const active = read({ committee: { candidates: ['a', 'b', 'c', 'd'] } });
  expect(describeChangedCandidates([read(), active], active)).toBe("the committee's candidates now include d");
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
