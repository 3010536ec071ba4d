import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import { scheduleAdvice, type Schedule } from './schedule-advice';

const delta = 1e-6;
const units = (epsilon: number) => rhoToBudgetUnits(epsilonToRho(epsilon, delta));
/** An hourly round at epsilon 0.5 with minimum-size groups, against a budget of epsilon 8 per 30 days. */
const hourly: Schedule = {
  budget: { units: units(8), window: { days: 30 } },
  unit: 'request',
  delta,
  chargeUnits: units(0.5),
  costUnits: units(0.5),
  everyMs: 3_600_000,
};

it('reports when the budget runs out and suggests alternatives', () => {
  const advice = scheduleAdvice(hourly);
  expect(advice).toMatchObject({ rounds_wanted: 744, rounds_possible: 158 });
  expect(advice?.refused_after_days).toBeCloseTo(158 / 24, 9);
  const { every_hours, even_epsilon, event_epsilon } = advice!.alternatives;
  // Each suggested alternative must fit the budget.
  expect(scheduleAdvice({ ...hourly, everyMs: (every_hours as number) * 3_600_000 })).toBeUndefined();
  const evenly = units(even_epsilon as number);
  expect(scheduleAdvice({ ...hourly, chargeUnits: evenly, costUnits: evenly })).toBeUndefined();
  expect(event_epsilon).toBeCloseTo(0.5, 6);
  expect(
    scheduleAdvice({ ...hourly, budget: { ...hourly.budget, units: units(0.5), protects: 'event' } }),
  ).toBeUndefined();
  expect(advice?.text).toBe(
    'a round every 1 hour at epsilon 0.5 does not fit the budget of epsilon 8 per 30 days: the budget covers 158 of ' +
      '744 rounds, and at that rate the next round is rejected 6.6 days after the first. Options that fit: a round every 4.8 hours; ' +
      'or the same number of rounds at epsilon 0.21 each, using a `horizon` allocation over 744 rounds; ' +
      'or per-request protection (`event`) at epsilon 0.5, which allows unlimited rounds',
  );
});

it.each([1, 3, 10, 30])('suggests rounded values that still fit for rounds every %d hours', (hours) => {
  const everyMs = hours * 3_600_000;
  const text = scheduleAdvice({ ...hourly, budget: { ...hourly.budget, units: units(1.7) }, everyMs })?.text ?? '';
  const budget = { units: units(1.7), window: { days: 30 } };
  const [, every, unit] = /Options that fit: a round every (\S+) (h|days)/.exec(text) ?? [];
  expect(
    scheduleAdvice({ ...hourly, budget, everyMs: Number(every) * (unit === 'h' ? 3_600_000 : DAY_MS) }),
  ).toBeUndefined();
  const evenly = units(Number(/rounds at epsilon (\S+) each/.exec(text)?.[1]));
  expect(scheduleAdvice({ ...hourly, budget, everyMs, chargeUnits: evenly, costUnits: evenly })).toBeUndefined();
});

it('accounts for the savings from groups above the minimum size', () => {
  const cheaper = { ...hourly, costUnits: Math.ceil(hourly.costUnits / 5) };
  expect(scheduleAdvice(cheaper)).toBeUndefined();
});

it('omits alternatives that do not apply to the unit or window', () => {
  expect(scheduleAdvice({ ...hourly, unit: 'router' })?.alternatives.event_epsilon).toBeNull();
  const ever = scheduleAdvice({ ...hourly, budget: { ...hourly.budget, window: 'lifetime' } });
  expect(ever).toMatchObject({
    rounds_wanted: null,
    rounds_possible: 158,
    alternatives: { every_hours: null, even_epsilon: null },
  });
  expect(ever?.text).toContain('lifetime budget of epsilon 8: the budget covers 158 rounds');
});

it('reports when a single round exceeds the budget', () => {
  const expensive = scheduleAdvice({ ...hourly, chargeUnits: units(9) });
  expect(expensive).toMatchObject({ rounds_possible: 0, refused_after_days: 0 });
  expect(expensive?.text).toBe(
    'a round at epsilon 9 costs more than the whole budget of epsilon 8, so every round is rejected',
  );
  const limit = scheduleAdvice({ ...hourly, budget: { ...hourly.budget, units: units(0.4), protects: 'event' } });
  expect(limit?.text).toContain('the per-request limit of epsilon 0.4');
});

it('returns no advice when the schedule fits', () =>
  expect(scheduleAdvice({ ...hourly, everyMs: DAY_MS })).toBeUndefined());
