import { RANDOM_LENGTHS, withSeededPlatform } from '@secagg/test-support/platform-random';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { PrivacyBudget, type PrivacyBudgetOptions } from './privacy-budget';

const limit = { epsilon: 1 };
const cost = { epsilon: 0.1, lower: 0, upper: 10 };
const release = (budget: PrivacyBudget) => [
  budget.count(5, { epsilon: 0.1 }),
  budget.sum([1], cost),
  budget.sum([1], cost),
];

describe.each<[string, (options?: PrivacyBudgetOptions) => PrivacyBudget]>([
  ['a new budget', (options) => new PrivacyBudget(limit, options)],
  ['a restored budget', (options) => PrivacyBudget.fromJSON(JSON.stringify(new PrivacyBudget(limit)), options)],
])('%s', (_, create) => {
  it("draws its noise from the platform's generator", async () => {
    const { result } = await withSeededPlatform('seed', () => release(create()));
    expect(result).toEqual(release(create({ random: unsafeSeededRandom('seed') })));
    expect(result[1]).not.toEqual(result[2]);
  });

  it("uses the platform's bytes at every length", async () => {
    const { result, drawn } = await withSeededPlatform('seed', () => RANDOM_LENGTHS.map(create()['random']));
    expect(Buffer.concat(result).equals(drawn)).toBe(true);
  });
});
