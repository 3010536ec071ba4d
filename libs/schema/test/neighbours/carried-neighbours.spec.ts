/** Searches for a request that moves several rounds with carried totals further than the norm of one round. */
import { hashSeed, uniform } from '@secagg/test-support/random';
import { type FieldSpec } from '../../src';
import { requestNorm } from '../../src/layout/request-norm';
import { climb, type Terms } from './search';
import { createSpanScorer, type SpanSearch, type Step } from './spans';

const STEPS = 100;
const CONTROL_STEPS = 1000;

const createTerms = (input: Terms['input'], optional: string[], maxScores?: number): Terms => ({
  ...{ input, measures: ['success', ...optional], maxScores },
  ...{ hasMinimum: true, quotas: true, counts: 'charged', carry: true },
});
const REQUESTS = createTerms('requests', ['latency', 'quality', 'cost', 'speed']);
const SIGNALS = createTerms('signals', ['latency', 'quality', 'cost']);
const SCORED = [['quality'], ['quality', 'cost']];

const CASES: Pick<SpanSearch, 'terms' | 'data'>[] = [
  ...[undefined, 1, 2]
    .flatMap((maxScores) => [{ ...REQUESTS, maxScores }, createTerms('requests', ['quality'], maxScores)])
    .map((terms) => ({ terms, data: 'rows' as const })),
  ...[SIGNALS, ...SCORED.map((measures) => createTerms('signals', measures))].flatMap((terms) =>
    (['rows', 'exact', 'rounded', 'mixed'] as const).map((data) => ({ terms, data })),
  ),
];

/** The ways in which a request can enter more than one round. */
const PATHS = {
  together: [
    ['presence', 0, 0],
    ['all', 1, 1],
  ],
  scores: [
    ['requests', 0, 0],
    ['all', 0, 1],
  ],
  separately: [
    ['presence', 0, 0],
    ['requests', 1, 0],
    ['all', 0, 2],
  ],
  thrice: [
    ['presence', 0, 0],
    ['presence', 1, 1],
    ['all', 2, 2],
  ],
} satisfies Record<string, Step[]>;

const search = (options: SpanSearch, steps = STEPS): number =>
  climb(
    uniform(hashSeed(JSON.stringify(options) + (process.env.TEST_PROPERTY_SEED ?? ''))),
    steps,
    createSpanScorer(options),
  );

it.each(CASES)('covers every path of a request with %j', (options) => {
  expect(search(options)).toBeLessThanOrEqual(1);
  for (const steps of Object.values(PATHS)) expect(search({ ...options, steps, isAdded: true })).toBeLessThanOrEqual(1);
  expect(search({ ...options, steps: PATHS.separately, isAdded: true, exchangesScore: true })).toBeLessThanOrEqual(1);
});

it.each([
  ['requests', 'rows'],
  ['signals', 'mixed'],
] as const)('covers %s without quality', (input, data) => {
  expect(search({ terms: createTerms(input, ['latency', 'cost']), data })).toBeLessThanOrEqual(1);
});

const getOneAttemptNorm = (fields: readonly FieldSpec[]): number =>
  requestNorm({ fields: fields.map((field) => ({ ...field, carries: undefined })) });

describe.each([
  ['requests', { terms: REQUESTS, data: 'rows' }],
  ['signals', { terms: createTerms('signals', ['quality']), data: 'exact' }],
] as const)('the search among %s', (_, options) => {
  const runControl = (changes: Partial<SpanSearch>): number =>
    climb(uniform(1), CONTROL_STEPS, createSpanScorer({ ...options, isAdded: true, ...changes }));

  it('exceeds the norm of one attempt', () => {
    expect(runControl({ steps: PATHS.together, getNorm: getOneAttemptNorm })).toBeGreaterThan(1.1);
  });

  it('exceeds a norm without the term for an exchanged score', () => {
    const getNorm: SpanSearch['getNorm'] = (fields) =>
      Math.hypot(getOneAttemptNorm(fields), fields.find(({ carries }) => carries)?.scale ?? NaN);
    expect(runControl({ steps: PATHS.separately, exchangesScore: true, getNorm })).toBeGreaterThan(1.01);
  });

  it('exceeds the norm if a router allows a third attempt', () => {
    expect(runControl({ steps: PATHS.thrice, retainsTriedValues: true })).toBeGreaterThan(1.02);
  });
});

it('uses almost the whole norm with a limit on scores', () => {
  const scorer = createSpanScorer({ terms: { ...REQUESTS, maxScores: 2 }, data: 'rows', steps: PATHS.scores });
  const factor = climb(uniform(1), CONTROL_STEPS, scorer);
  expect(factor).toBeGreaterThan(0.99);
  expect(factor).toBeLessThanOrEqual(1);
});
