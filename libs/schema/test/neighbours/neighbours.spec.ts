/** Searches the real encoders for neighbours that are further apart than the norm that a round with quotas charges. */
import { hashSeed, uniform } from '@secagg/test-support/random';
import { createRowScorer } from './rows';
import { type Choices, climb, createRound, type Terms } from './search';
import { createSignalScorer, sweepMixedSignals } from './signals';

const STEPS = 150;
const CONTROL_STEPS = 2000;
const KINDS = ['exact', 'rounded', 'mixed'] as const;
const CHANGES = ['below', 'limit', 'changed'] as const;

/** Lists every set of measures, narrow words and unusual bounds, each with and without a minimum. */
function listTerms(input: 'requests' | 'signals'): Terms[] {
  const optional = ['latency', 'quality', 'cost', ...(input === 'requests' ? ['speed'] : [])];
  const sets = optional.reduce((all, measure) => all.flatMap((set) => [[...set, measure], set]), [['success']]);
  const bounds = { latencyBoundSeconds: 11_000, costBoundUsdPerToken: 3e-5 };
  return [
    ...sets.map((measures) => ({ measures })),
    { measures: sets[0], suites: ['rlwe-2048'] },
    ...(input === 'signals' ? [{ measures: sets[0], ...bounds }] : []),
  ].flatMap((options) => [true, false].map((hasMinimum) => ({ input, ...options, hasMinimum, quotas: true })));
}

const search = (terms: Terms, score: (choices: Choices) => number, steps = STEPS): number =>
  climb(uniform(hashSeed(JSON.stringify(terms))), steps, score);

const [REQUEST_TERMS, SIGNAL_TERMS] = [listTerms('requests'), listTerms('signals')];

describe('with quotas', () => {
  it.each([...REQUEST_TERMS, ...SIGNAL_TERMS])('covers all observations under %j', (terms) => {
    expect(search(terms, createRowScorer(terms, 'added'))).toBeLessThanOrEqual(1);
    expect(search(terms, createRowScorer(terms, 'exchanged'), 2 * STEPS)).toBeLessThanOrEqual(1);
  });

  it.each(SIGNAL_TERMS)('covers exact, rounded and mixed signals under %j', (terms) => {
    for (const kind of KINDS)
      for (const change of CHANGES)
        expect(search(terms, createSignalScorer(terms, kind, change))).toBeLessThanOrEqual(1);
  });

  it.each(SIGNAL_TERMS.slice(0, 2))('covers each rounding step of mixed signals under %j', (terms) => {
    expect(sweepMixedSignals(createRound(terms, 2500, 400))).toBeLessThanOrEqual(1);
  });
});

const addCounts = (terms: Terms): Terms => ({ ...terms, counts: 'charged' });

describe('with the counts of measures', () => {
  const scored = REQUEST_TERMS.filter(({ measures }) => measures?.includes('quality')).map((terms) => ({
    ...terms,
    maxScores: 2,
  }));
  const rowTerms = [...REQUEST_TERMS, ...scored].filter(({ hasMinimum }) => hasMinimum);

  it.each([...rowTerms, ...SIGNAL_TERMS].map(addCounts))('covers all observations under %j', (terms) => {
    expect(search(terms, createRowScorer(terms, 'added'))).toBeLessThanOrEqual(1);
    expect(search(terms, createRowScorer(terms, 'exchanged'), 2 * STEPS)).toBeLessThanOrEqual(1);
  });

  it.each(SIGNAL_TERMS.map(addCounts))('covers exact, rounded and mixed signals under %j', (terms) => {
    for (const kind of KINDS)
      for (const change of CHANGES)
        expect(search(terms, createSignalScorer(terms, kind, change))).toBeLessThanOrEqual(1);
  });

  it('covers each rounding step of mixed signals', () => {
    expect(sweepMixedSignals(createRound(addCounts(SIGNAL_TERMS[0]), 2500, 400))).toBeLessThanOrEqual(1);
  });

  describe.each([
    ['an added request', REQUEST_TERMS[0], (terms: Terms) => createRowScorer(terms, 'added'), 1.12],
    ['a request in a signal', SIGNAL_TERMS[0], (terms: Terms) => createSignalScorer(terms, 'exact', 'below'), 1.2],
  ])('%s', (_, terms, createScorer, unchargedFactor) => {
    it('uses the whole norm', () => {
      const factor = search(terms, createScorer(addCounts(terms)), CONTROL_STEPS);
      expect(factor).toBeGreaterThan(0.99);
      expect(factor).toBeLessThanOrEqual(1);
    });

    it('exceeds a norm that omits the counts', () => {
      const scorer = createScorer({ ...terms, counts: 'uncharged' });
      expect(search(terms, scorer, CONTROL_STEPS)).toBeCloseTo(unchargedFactor, 2);
    });
  });
});

const SCORED_TERMS = REQUEST_TERMS.filter(({ measures }) => measures?.includes('quality'));

describe.each([1, 2])('with a limit of %i scores', (maxScores) => {
  it.each(SCORED_TERMS)('covers all observations under %j', (unlimited) => {
    const terms = { ...unlimited, maxScores };
    expect(search(terms, createRowScorer(terms, 'added'), 2 * STEPS)).toBeLessThanOrEqual(1);
    expect(search(terms, createRowScorer(terms, 'exchanged'), 2 * STEPS)).toBeLessThanOrEqual(1);
  });
});

describe('a request that adds a row and exchanges a score', () => {
  const terms = { ...SCORED_TERMS[0], maxScores: 1 };

  it('uses the whole norm', () => {
    const factor = search(terms, createRowScorer(terms, 'added'), CONTROL_STEPS);
    expect(factor).toBeGreaterThan(0.999);
    expect(factor).toBeLessThanOrEqual(1);
  });

  it('exceeds the norm without the weight of the limit', () => {
    const scorer = createRowScorer({ ...terms, hasOldWeights: true }, 'added');
    expect(search(terms, scorer, CONTROL_STEPS)).toBeCloseTo(13.5 / 11.94, 2);
  });
});

// These controls show that the search reaches the worst cases, whose factors the privacy analysis derives.
describe.each([
  ['an exchange of requests', REQUEST_TERMS[0], (terms: Terms) => createRowScorer(terms, 'exchanged'), 1.504],
  ['a signal at the limit', SIGNAL_TERMS[0], (terms: Terms) => createSignalScorer(terms, 'exact', 'limit'), 1.846],
])('%s', (_, terms, createScorer, factorWithoutQuotas) => {
  it('uses the whole norm with quotas', () => {
    const factor = search(terms, createScorer(terms), CONTROL_STEPS);
    expect(factor).toBeGreaterThan(0.99);
    expect(factor).toBeLessThanOrEqual(1);
  });

  it('exceeds the norm without quotas', () => {
    expect(search(terms, createScorer({ ...terms, quotas: false }), CONTROL_STEPS)).toBeCloseTo(factorWithoutQuotas, 2);
  });
});

it('finds that mixed signals would exceed the norm with all measures', () => {
  const round = createRound(SIGNAL_TERMS[0], 2500, 400);
  // With one more unit, the encoder no longer recognises the fields of a quota, and sends every measure.
  const [samples] = round.layout.fields;
  round.layout.fields[0] = { ...samples, scale: samples.scale + 1, bound_units: samples.scale + 1 };
  expect(sweepMixedSignals(round)).toBeGreaterThan(1.01);
});
