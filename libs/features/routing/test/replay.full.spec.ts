/** Detects any change in routing. If you intend one, run this spec with `-u` and review the counts. */
import { createHash } from 'node:crypto';
import { routeRequestSchema } from '../src';
import { scoreWithAdvice } from '../src/score/scoring';
import { prices, priors, runScenario, SCENARIOS } from './scenarios';

/** Sorts fields and rounds numbers, so that neither a refactoring nor the platform changes the digest. */
function normalise(key: string, value: unknown): unknown {
  if (key === 'explanation') return undefined;
  if (typeof value === 'number') return Math.fround(value);
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

const runs = Object.fromEntries(Object.entries(SCENARIOS).map(([name, scenario]) => [name, runScenario(scenario)]));

it.each(Object.keys(SCENARIOS))('replays the recorded decisions: %s', (name) => {
  const decisions = runs[name];
  const count = (field: 'best' | 'reason'): string => {
    const values = decisions.map(({ answer }) => answer[field]).sort();
    return [...new Set(values)].map((value) => `${value} ${values.filter((v) => v === value).length}`).join(', ');
  };
  const digest = createHash('sha256').update(JSON.stringify(decisions, normalise)).digest('hex').slice(0, 16);
  expect({ models: count('best'), reasons: count('reason'), digest }).toMatchSnapshot();
});

describe('the explanation', () => {
  const all = Object.values(runs).flat();
  const listRules = (name: string, task: string, best: string): string[] => {
    const matches = runs[name].filter(({ logged }) => logged.task === task && logged.model === best);
    return [...new Set(matches.map(({ answer }) => `${answer.reason}: ${answer.explanation?.rule}`))].sort();
  };

  it('lists exactly the higher scores, also in the log', () => {
    const wrong = all.filter(({ answer: { ranking, explanation }, logged }) => {
      const higher = ranking.filter(({ score }) => score > ranking[0].score + 1e-9).sort((a, b) => b.score - a.score);
      const [expected, listed] = [higher, explanation?.passed_over].map((list) =>
        list?.map(({ model }) => model).join(),
      );
      return listed !== expected || logged.explanation !== explanation;
    });
    expect(wrong).toEqual([]);
  });

  it('names the ceiling if only its cost excludes a better model', () => {
    expect(listRules('ceiling', 'clear', 'small')).toContain('ranked: ceiling');
    expect(listRules('ceiling', 'clear', 'small')).not.toContain('ranked: score');
  });

  it.each([
    ['the shadow price', 'ceiling', 'close', 'small', 'default: ceiling'],
    ['a measurement', 'ceiling', 'disputed', 'small', 'default: measurement'],
    ['the margin', 'utility', 'close', 'small', 'default: default'],
    ['the veto', 'fleet advice', 'disputed', 'large', 'ranked: own_scores'],
    ['a preview', 'preview', 'disputed', 'small', 'default: preview'],
    ['an outage', 'outages', 'clear', 'medium', 'ranked: health'],
    ['a retry', 'utility', 'unscored', 'small', 'probe: retry'],
  ])('identifies %s', (_, name, task, best, expected) => expect(listRules(name, task, best)).toContain(expected));

  it('blames the ceiling if its shadow price narrows a clear lead', () => {
    const request = routeRequestSchema.parse({
      task: 'clear',
      candidates: ['small', 'large'],
      default_model: 'small',
      prices,
    });
    const findPrior = (model: string) => priors.get(`${model}:clear`);
    const causes = [5, 6, 7, 8, 9]
      .map((costWeight) => scoreWithAdvice(request, findPrior, Math.random, 'follow', undefined, costWeight))
      .filter(({ isDefault }) => isDefault)
      .map(({ explainLoss }) => explainLoss('large', 'small'));
    expect(new Set(causes)).toEqual(new Set(['ceiling']));
  });

  it('distinguishes a return from a conversation that stays', () => {
    const turns = all.filter(({ answer }) => answer.reason === 'affinity');
    expect(new Set(turns.map(({ answer }) => answer.explanation?.rule))).toEqual(new Set(['conversation', 'return']));
  });

  it.each(Object.keys(SCENARIOS))('blames only rules that can apply: %s', (name) => {
    const { maxCostRatio, preview, fleetAdvice } = SCENARIOS[name].options ?? {};
    const wrong = runs[name].filter(({ logged: { explanation, unhealthy } }) =>
      explanation?.passed_over.some(
        ({ model, rule }) =>
          ({ ceiling: !maxCostRatio, preview: !preview, own_scores: !fleetAdvice, health: !unhealthy.includes(model) })[
            rule
          ],
      ),
    );
    expect(wrong).toEqual([]);
  });

  it('does not distinguish the trial from private exploration', () => {
    const scored = runs.trial.filter(({ draw, logged }) => draw && logged.unhealthy.length === 0);
    const [trial, own] = [true, false].map((isTrial) => {
      const selected = scored.filter(({ trialCoin }) => (trialCoin !== undefined) === isTrial);
      const named = selected.flatMap(({ answer: { explanation } }) => [
        explanation,
        ...(explanation?.passed_over ?? []),
      ]);
      return new Set(named.map((part) => part?.rule));
    });
    expect(trial).toContain('explore');
    expect(trial).toEqual(own);
  });
});
