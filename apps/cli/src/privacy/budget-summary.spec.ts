import { type RouterPrivacy } from '@secagg/coordinator-api/shared-status';
import { type Bound, summariseSpending } from './budget-summary';

const CHARGED = { budget: 8, spent: 1.011, remaining: 7.97, request: 0.5 };
const WITH_QUOTAS: Bound = { quotas: true, factor: 1, reason: null, epsilon: { ...CHARGED, round: 0.5 } };

const summarise = (privacy: Partial<RouterPrivacy>, bound: Bound | null = WITH_QUOTAS): string =>
  summariseSpending(
    { budget_rho: 1.05, spent_rho: 0.00664, window_days: 30, ...privacy } as RouterPrivacy,
    CHARGED,
    bound ?? undefined,
  ).join(' ');

it('states the used share in rho, and rounds costs up', () =>
  expect(summarise({})).toMatch(/^0\.6% of the budget.*30 days.*at most 1\.02, and the limit is 8\.00/));

it('states no share if the budget limits single requests', () =>
  expect(summarise({ protects: 'event' })).not.toContain('%'));

it('states no epsilon after a round without noise', () =>
  expect(summarise({ without_noise: 3 })).not.toContain('epsilon'));

it('states no second figure with quotas', () => {
  expect(summarise({})).toContain('at most 0.50. The fleet has quotas, so these values hold at any traffic, if');
  expect(summarise({})).not.toMatch(/busy|epsilon of up to/);
});

it("replaces the ledger's values with a higher bound", () => {
  const epsilon = { budget: 45.81, spent: 4.5, remaining: 45, request: 1.9, round: 2.211 };
  const text = summarise({}, { quotas: false, factor: 16, reason: 'The store is full.', epsilon });
  expect(text).toMatch(/at most 4\.50\..*at most 1\.90\..*up to 2\.22 in a round, and 45\.9 if .* The store is full/);
  expect(text).not.toMatch(/0\.50|1\.02|8\.00/);
});

it('claims no upper bound if the service reports none', () => {
  expect(summarise({}, null)).toMatch(/a charged epsilon of 0\.50.*busy router's epsilons are higher/);
  expect(summarise({}, null)).not.toContain('at most');
});

it.each([
  [0, 'is used. The budget covers no more rounds.'],
  [1, 'is used. The budget covers at least 1 more round.'],
  [null, 'is used. All rounds'],
])('describes %p remaining rounds', (rounds, text) => expect(summarise({ remaining_rounds: rounds })).toContain(text));
