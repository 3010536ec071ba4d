import { type RouterPrivacy } from '@secagg/client';
import { summariseSpending } from './budget-summary';

const summarise = (privacy: Partial<RouterPrivacy>): string =>
  summariseSpending({ budget_rho: 1.05, spent_rho: 0.00664, window_days: 30, ...privacy } as RouterPrivacy, {
    budget: 8,
    spent: 1.011,
    remaining: 7.97,
    request: 0.5,
  }).join(' ');

it('states the used share in rho, and rounds costs up', () =>
  expect(summarise({})).toMatch(/^0\.6% of the budget.*30 days.*at most 1\.02, and the limit is 8\.00/));

it('states no share if the budget limits single requests', () =>
  expect(summarise({ protects: 'event' })).not.toContain('%'));

it('states no epsilon after a round without noise', () =>
  expect(summarise({ without_noise: 3 })).not.toContain('epsilon'));
