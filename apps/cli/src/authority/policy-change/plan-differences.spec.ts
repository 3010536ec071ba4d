import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { warnAboutServedTerms } from './plan-differences';

const toUnits = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6));
const SERVED = { models: ['a', 'b'], tasks: ['chat'], maxRoundUnits: toUnits(0.5) };
const PLAN = { cluster: 'c', models: ['b', 'a'], tasks: ['chat'], privacy: { epsilon: 0.5 } };

it.each([
  ['models and tasks', {}],
  ['keys', { models: undefined, tasks: undefined, keys: ['a:chat', 'b:chat'] }],
  ['rho', { privacy: { rho: epsilonToRho(0.5, 1e-6) } }],
])('accepts an equal plan that lists %s', (_, changes) => {
  expect(warnAboutServedTerms(SERVED, { ...PLAN, ...changes }, toUnits(1))).toEqual([]);
});

it('expects the signed limit if the plan has an allocation', () => {
  expect(warnAboutServedTerms(SERVED, { ...PLAN, privacy: { allocation: {} } }, toUnits(0.5))).toEqual([]);
});

it.each([
  ['adds the models x; it lacks the models b', { models: ['a', 'x'] }],
  ['adds the tasks code', { tasks: ['chat', 'code'] }],
  ['allows epsilon 1 instead of 0.5', { maxRoundUnits: toUnits(1) }],
  ['allows epsilon 0.1 instead of 0.5', { maxRoundUnits: toUnits(0.1) }],
])('warns that the coordinator %s', (difference, changes) => {
  expect(warnAboutServedTerms({ ...SERVED, ...changes }, PLAN, toUnits(1)).join()).toContain(`: it ${difference}; if`);
});

it('lists every term if the directory has no plan', () => {
  expect(warnAboutServedTerms(SERVED, undefined, toUnits(1)).join()).toContain(
    'the models a, b, the tasks chat and epsilon 0.5',
  );
});
