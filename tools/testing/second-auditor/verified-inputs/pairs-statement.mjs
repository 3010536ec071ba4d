// Computes the linear constraints and the output map of a round with signed pairs (docs/design/verified-inputs.md,
// "Values and constraints").
import { sum } from '../integers.mjs';
import { deriveRanges } from './ranges.mjs';
import { listRangeWeights } from './statement.mjs';

// Returns the same members as `createStatement`.
export function createPairsStatement(config) {
  const fieldCount = config.layout.fields.length;
  const keys = deriveRanges(config).map((ranges) =>
    ranges.map((range) => ({ ...range, weights: listRangeWeights(range.high - range.low) })),
  );
  return {
    digitCount: keys.flat().reduce((count, { weights }) => count + weights.length, 1),
    offsetCount: 0,
    nu: 0n,
    read(words) {
      let position = 0;
      const output = [];
      const constraints = [];
      for (const ranges of keys) {
        const results = ranges.map(({ low, weights }) => low + sum(weights.map((w) => w * words[position++])));
        output.push(...results.slice(0, fieldCount));
        for (let j = fieldCount; j < ranges.length; j++)
          constraints.push(sum(ranges[j].terms.map(([f, a]) => a * results[f])) - results[j]);
      }
      return { offsets: [], slack: words[position], constraints, output };
    },
  };
}
