/**
 * The statement that a router proves in a round with signed pairs (docs/design/verified-inputs.md, "The statement for
 * signed pairs"). Each value is the distance of a linear combination of the noisy vector from the low end of its range,
 * so the secret reveals no more than the noisy vector. Prio3SumVec (draft-irtf-cfrg-vdaf) also proves ranges by digits.
 */
import { type InputTerms, noiseBounds } from './bounds';
import { type Circuit, type Constraint, countDigits, evaluate, type Run, type Terms, tightRun } from './circuit';
import { listRanges, type Range } from './pair-ranges';

export interface PairStatement extends Circuit {
  readonly terms: InputTerms;
  /** The ranges of each key. Every range has one value. */
  readonly ranges: readonly (readonly Range[])[];
}

/** Groups consecutive values with the same largest value, so that the kernel combines their digits in one call. */
function listRuns(spans: readonly number[]): Run[] {
  const runs: Run[] = [];
  for (let start = 0, end = 1; start < spans.length; start = end++) {
    while (spans[end] === spans[start]) end++;
    runs.push(tightRun(end - start, spans[start]));
  }
  return runs;
}

/** Builds the statement for terms that `findTermsProblem` accepts. */
export function buildPairStatement(terms: InputTerms): PairStatement {
  const width = terms.layout.fields.length;
  const ranges = listRanges(terms.layout, noiseBounds(terms).coordinate);
  // The last value is the slack of the norm equation. It is zero, because this statement has no offsets.
  const spans = [...ranges.flat().map(({ low, high }) => high - low), 0];
  const valueCount = spans.length;
  const constraints: Constraint[] = [];
  const outputs: Terms[] = [];
  let first = 0;
  for (const [key, pair] of ranges.entries()) {
    const lows = pair.map(({ low }) => low);
    for (let f = 0; f < width; f++)
      outputs.push([
        [first + f, 1],
        [valueCount, lows[f]],
      ]);
    for (let j = width; j < pair.length; j++)
      constraints.push({
        name: `${j - width}/${key}`,
        terms: [...pair[j].terms.map(([f, a]) => [first + f, a] as const), [first + j, -1]],
        equals: lows[j] - evaluate(pair[j].terms, lows),
      });
    first += pair.length;
  }
  const runs = listRuns(spans);
  const digitCount = countDigits(runs);
  return { terms, ranges, dimension: 0, shift: 0, squaredNorm: 0, runs, valueCount, digitCount, constraints, outputs };
}

/** Returns whether the noise alone is within every allowance. */
export function isWithinAllowances({ terms: { layout }, ranges }: PairStatement, noise: Float64Array): boolean {
  return ranges.every((pair, key) =>
    pair.every(({ terms, allowance }) => Math.abs(evaluate(terms, noise, key * layout.fields.length)) <= allowance),
  );
}

/** Computes the values, which the caller must wipe. They always meet the constraints, but may be out of range. */
export function assignPairValues(statement: PairStatement, vector: Float64Array, noise: Float64Array): Float64Array {
  const width = statement.terms.layout.fields.length;
  const noisy = vector.map((value, i) => value + noise[i]);
  const values = new Float64Array(statement.valueCount);
  let index = 0;
  for (const [key, pair] of statement.ranges.entries())
    for (const { terms, low } of pair) values[index++] = evaluate(terms, noisy, key * width) - low;
  noisy.fill(0);
  return values;
}
