import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { priorOptionsSchema } from '../src';
import { differenceOf, publishedPriors } from '../src/pack';
import { createRounds, NOW_MS } from './version-1-rounds';

/** The output of `publishedPriors` in the last release with version 1. Do not regenerate it. */
const released: unknown = JSON.parse(readFileSync(join(__dirname, 'version-1-priors.json'), 'utf8'));
const compute = (version?: number) => publishedPriors(createRounds(1), NOW_MS, priorOptionsSchema.parse({}), version);

it('reproduces the released priors with version 1', () => {
  expect(differenceOf(released, compute(1))).toBeUndefined();
});

it('uses a later version by default', () => {
  expect(differenceOf(released, compute())).toBeDefined();
});

it('rejects an unknown version', () => {
  expect(() => compute(99)).toThrow('cannot recompute priors of model version 99');
});
