import { createClusterHash } from '@secagg/schema';
import { type PolicyChoices } from '../choices';
import { describeConsent } from '../describe-terms';
import { planPolicy } from '../plan-policy';
import { listMissing } from '../protections';
import { findRequiredRelease } from '../releases';
import { getReliedTerms, listTermsNeedingConsent, strengthenTerms } from '../weaker-terms';

const EU = createClusterHash('eu', '0123456789abcdef');
const FACTS = { nowMs: 1000, countRouters: () => 6, expectRound: () => ({ routers: 6 }) };
const NO_QUOTAS = { quotas: 'off', maxScoresPerPair: 'off' } as const;

const create = (options: PolicyChoices = {}) =>
  planPolicy(undefined, EU, { owners: 'several', models: ['m'], ...options }, FACTS).terms;
type Policy = ReturnType<typeof create>;
const change = (policy: Policy, options: PolicyChoices) => planPolicy(policy, EU, options, FACTS).terms;
const select = (policy: Policy) => ({ policy, cluster: policy.clusters[0], roster: [] });
const carries = (policy: Policy) => policy.clusters[0].layout?.pairs?.carry === true;

describe('a new fleet', () => {
  it.each<[PolicyChoices, boolean]>([
    [{}, true],
    [{ input: 'signals' }, true],
    [{ owners: 'one', minRoutersPerPair: 3 }, true],
    [{ owners: 'one' }, false],
    [{ dev: true }, false],
    [NO_QUOTAS, false],
    [{ carry: 'off' }, false],
  ])('with %j carries totals: %s', (options, expected) => expect(carries(create(options))).toBe(expected));

  it.each<[PolicyChoices, string]>([
    [{ dev: true }, '--periods'],
    [NO_QUOTAS, '--quotas on'],
    [{ minRoutersPerPair: 1 }, '--min-routers-per-pair'],
  ])('rejects --carry on with %j', (options, remedy) => {
    expect(() => create({ ...options, carry: 'on' })).toThrow(remedy);
  });
});

it('ends with a prerequisite, and does not return automatically', () => {
  const without = change(create(), { minRoutersPerPair: 1 });
  expect([without, change(without, { minRoutersPerPair: 3 })].map(carries)).toEqual([false, false]);
});

it.each<[PolicyChoices, string]>([
  [{ dev: true }, '--dev'],
  [{ minRoutersPerPair: 1 }, '--min-routers-per-pair 1'],
])('is not missing if the operator has declined a prerequisite with %j', (options, declined) => {
  expect(listMissing(select(create(options)), 'several', [declined])).toEqual([]);
});

describe('when a fleet adds the term', () => {
  const before = create({ carry: 'off' });
  const after = change(before, { carry: 'on' });
  const [earlier, active] = [before, after].map((policy) => getReliedTerms(select(policy)));
  const { carries_totals: _carries, ...released } = earlier;

  it('needs the release that reads it', () => expect(findRequiredRelease(before, after)).toBe('0.20.0'));

  it.each([
    ['this release', earlier],
    ['0.19.0', released],
  ])('needs consent with a record of %s', (_, accepted) => {
    const record = strengthenTerms(accepted, active);
    expect(listTermsNeedingConsent(record, active)).toMatchObject([{ option: '--carry' }]);
  });

  it('needs no consent of a node without any record', () => {
    expect(listTermsNeedingConsent(strengthenTerms({}, active), active)).toEqual([]);
  });
});

it('states the cost of one request a day', () => {
  const { full } = describeConsent(select(create()), { delta: 1e-6, unit: 'request', scoresPerPair: 250 });
  const [carried, plain] = /epsilon of ([\d.]+), instead of ([\d.]+)/.exec(full.join())?.slice(1).map(Number) ?? [];
  // Bun and Steinke's conversion, rho + 2 sqrt(rho ln(1 / delta)), is an upper bound that is about a tenth too high.
  const bound = (rho: number) => rho + 2 * Math.sqrt(rho * Math.log(1e6));
  const first = 22_171 ** 2 / (48_650 ** 2 + 22_171 ** 2);
  expect(carried / bound(0.006642 * ((1 - first) * 842 + 30 * first))).toBeCloseTo(0.93, 1);
  expect(plain / bound(0.006642 * 30)).toBeCloseTo(0.89, 1);
});
