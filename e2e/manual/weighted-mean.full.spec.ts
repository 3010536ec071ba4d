/** Runs the recipe for a weighted mean in docs/features/vectors.md, with the noise of real rounds. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { compileFunction } from 'node:vm';
import { LocalVectorFleet } from '@secagg/protocol';

const CAP = 1000;
const page = readFileSync(join(__dirname, '../../docs/features/vectors.md'), 'utf8');
const recipe = [...page.matchAll(/```js\n(.*?)```/gs)]
  .map(([, code]) => code)
  .find((code) => /weightedMean/.test(code));
const runRecipe = compileFunction(`return (async () => {\n${recipe}\nreturn weightedMean;\n})()`, [
  'node',
  'update',
  'samples',
  'CAP',
  'after',
]) as (node: object, update: number[], samples: number, cap: number, after: number) => Promise<number[] | undefined>;

/** Runs one round in which every party follows the recipe, and returns the first party's result. */
async function average(parties: readonly { update: number[]; samples: number }[], epsilon: number) {
  const length = parties[0].update.length + 1;
  const fleet = new LocalVectorFleet({ routers: parties.length, length, l2Bound: 1.5, epsilon, rounds: 1 });
  const vectors: number[][] = [];
  // The round runs after all parties have submitted, which they do synchronously.
  const result = Promise.resolve().then(() => ({ round: 1, ...fleet.aggregate(vectors) }));
  const node = { aggregateVector: (vector: number[]) => (vectors.push(vector), result) };
  const [mean] = await Promise.all(parties.map(({ update, samples }) => runRecipe(node, update, samples, CAP, 0)));
  return mean;
}

it('weights the updates by their capped counts', async () => {
  const parties = [
    { update: [-1], samples: 250 },
    { update: [0.8], samples: 5000 },
  ];
  const mean = await average(Array(10).fill(parties).flat(), 1000);
  // The tolerance exceeds ten standard errors, and the unweighted mean is -0.1.
  expect(Math.abs((mean?.[0] ?? NaN) - 0.44)).toBeLessThan(0.08);
});

it.each([0, 1])('skips the step if every party has %i samples', async (samples) => {
  expect(await average(Array(5).fill({ update: [0.6, 0.8], samples }), 50)).toBeUndefined();
});

it('never returns a mean that is longer than any update', async () => {
  const mean = await average(Array(5).fill({ update: Array(2500).fill(0.02), samples: CAP }), 100);
  expect(Math.hypot(...(mean ?? []))).toBeCloseTo(1);
});
