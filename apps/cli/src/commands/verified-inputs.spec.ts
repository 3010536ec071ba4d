import { createClusterHash } from '@secagg/schema';
import { inputLimits } from '../base/parse';
import { buildPolicyTerms } from '../authority/policy/policy-terms';
import { type PolicyOptions } from '../authority/policy/policy-options';

const cluster = createClusterHash('eu', 'a-salt-for-tests-only');
const first = buildPolicyTerms(undefined, cluster, { verifiedInputs: inputLimits('2000,200') }, 0);
const change = (options: PolicyOptions) => buildPolicyTerms(first, cluster, options, 0).clusters[0].verified_inputs;

it('preserves the limits until the option turns them off', () => {
  expect(change({ minParticipants: 6 })).toEqual({ max_requests_per_router: 2000, max_scored_per_router: 200 });
  expect(change({ verifiedInputs: inputLimits('off') })).toBeUndefined();
});

it.each(['10,000', '5,6', '0,0', '100', 'yes'])('rejects the limits %s', (text) => {
  expect(() => inputLimits(text)).toThrow('<requests>,<scored>');
});

it('rejects the unit router and a policy without the suite pad', () => {
  expect(() => change({ unit: 'router' })).toThrow('requires --unit request');
  expect(() => change({ suites: ['rlwe-4096'] })).toThrow('require the suite pad');
});
