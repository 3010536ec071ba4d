// Reads the values of the statement from a list of digits, and computes the linear constraints and the output map
// (docs/design/annex.md, "The statement with limits per router"). All three are affine, so they also apply to masked digits.
import { ceilDivide, sum } from '../integers.mjs';
import { getDimension } from '../messages.mjs';
import { deriveBounds } from './parameters.mjs';

const COUNTED_FIELD = { samples: 'successes', quality_samples: 'quality', cost_samples: 'cost' };
const OPTIONAL_FIELDS = ['quality', 'cost'];

const listWeights = (largest) => Array.from(largest.toString(16), (_, i) => 16n ** BigInt(i));
const countPresent = ({ high, low }) => high + low;

// Returns weights whose digits can encode 0 to `largest`, and exceed it as little as possible.
export function listRangeWeights(largest) {
  const weights = listWeights(largest);
  const last = ceilDivide(largest - weights.pop() + 1n, 15n);
  return [...weights, last > 1n ? last : 1n];
}

// Returns the number of digits N, the number of offsets, the bound nu, and `read`, which applies the statement to the
// first N words of a list.
export function createStatement(config) {
  const { layout } = config;
  const { tau, nu } = deriveBounds(config);
  const maxRequests = BigInt(layout.max_requests_per_router);
  const maxScored = BigInt(config.verified_inputs.max_scored_per_router);
  const averaged = layout.fields.map(({ name }) => name).filter((name) => !Object.hasOwn(COUNTED_FIELD, name));
  const hasQuality = averaged.includes('quality');

  const counterWeights = listWeights(maxRequests);
  const offsetWeights = listRangeWeights(2n * tau);

  // `nextValue` consumes one digit for each weight and returns their weighted sum.
  const readValues = (nextValue) => {
    const nextCounter = () => nextValue(counterWeights);
    const readCounters = (name) => ({
      high: nextCounter(),
      low: nextCounter(),
      missing: OPTIONAL_FIELDS.includes(name) ? nextCounter() : 0n,
    });
    return {
      offsets: Array.from({ length: getDimension(config) }, () => nextValue(offsetWeights) - tau),
      keys: layout.keys.map(() => Object.fromEntries(averaged.map((name) => [name, readCounters(name)]))),
      unusedRequests: nextCounter(),
      unusedScores: hasQuality ? nextCounter() : 0n,
      slack: nextValue(listWeights(nu * nu)),
    };
  };

  const listConstraints = ({ keys, unusedRequests, unusedScores }) => [
    ...keys.flatMap((key) =>
      averaged.slice(1).map((name) => countPresent(key[name]) + key[name].missing - countPresent(key.successes)),
    ),
    sum(keys.map((key) => countPresent(key.successes))) + unusedRequests - maxRequests,
    ...(hasQuality ? [sum(keys.map((key) => countPresent(key.quality))) + unusedScores - maxScored] : []),
  ];

  let digitCount = 0;
  readValues((weights) => {
    digitCount += weights.length;
    return 0n;
  });

  return {
    digitCount,
    offsetCount: getDimension(config),
    nu,
    read(words) {
      let position = 0;
      const values = readValues((weights) => sum(weights.map((weight) => weight * words[position++])));
      const { offsets, keys, slack } = values;
      const totals = keys.flatMap((key) => layout.fields.map((spec) => computeTotal(spec, key)));
      return {
        offsets,
        slack,
        constraints: listConstraints(values),
        output: totals.map((total, i) => total + offsets[i]),
      };
    },
  };
}

function computeTotal({ name, scale, bound_units: bound, centre_units: centre }, counters) {
  if (Object.hasOwn(COUNTED_FIELD, name)) return BigInt(scale) * countPresent(counters[COUNTED_FIELD[name]]);
  return BigInt(bound - centre) * counters[name].high - BigInt(centre) * counters[name].low;
}
