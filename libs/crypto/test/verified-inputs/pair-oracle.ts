/**
 * The statement for a watched pair and a signed pair with the default fields or with speed, in BigInt. The coefficients
 * were derived from docs/design/verified-inputs.md.
 */
import { type InputTerms } from '../../src/verified-inputs/bounds';

/** Each combination is non-negative. The last field is the one that it bounds. */
const SHARED: Record<string, bigint>[] = [
  { samples: 1n, successes: -1n },
  { samples: 1n, successes: 1n },
  { quality_samples: 171n, quality: -128n },
  { quality_samples: 171n, quality: 128n },
  { samples: 3n, quality_samples: -4n },
];
const INEQUALITIES: Record<string, Record<string, bigint>[]> = {
  watched: [
    { quality_samples: 5n, quality: -2n },
    { quality_samples: 5n, quality: 2n },
  ],
  requests: [...SHARED, { successes: 3n, samples: 3n, latency_knot: -4n }, { samples: 3n, cost_knot: -4n }],
  // With quotas, `samples` has 28,979 units and `quality_samples` 15,360, so most ratios are rounded up.
  quotas: [
    { samples: 57n, successes: -128n },
    { samples: 57n, successes: 128n },
    { quality_samples: 107n, quality: -128n },
    { quality_samples: 107n, quality: 128n },
    { samples: 17n, quality_samples: -32n },
    { successes: 192n, samples: 85n, latency_knot: -256n },
    { samples: 85n, cost_knot: -256n },
  ],
  speed: [...SHARED, { successes: 3n, samples: 3n, speed_knot: -8n }],
  signals: [
    ...SHARED.slice(0, 2),
    { latency_samples: 1n, latency: -1n },
    { latency_samples: 1n, latency: 1n },
    ...SHARED.slice(2),
    { cost_samples: 1n, cost: -1n },
    { cost_samples: 1n, cost: 1n },
    { samples: 17n, cost_samples: -32n },
    { samples: 17n, latency_samples: -16n },
  ],
};

export interface Form {
  readonly terms: (readonly [coordinate: number, coefficient: bigint])[];
  readonly allowance: bigint;
  readonly low: bigint;
  readonly high: bigint;
}

const sum = (values: bigint[]): bigint => values.reduce((a, b) => a + b, 0n);
export const abs = (value: bigint): bigint => (value < 0n ? -value : value);

function findRoot(square: bigint): bigint {
  let root = 2n ** 50n - 1n;
  for (let bit = 2n ** 49n; bit > 0n; bit /= 2n) if ((root - bit) ** 2n >= square) root -= bit;
  return root;
}

/** Returns the forms in the order of their values. The variance must be the square of an integer. */
export function listForms({ layout, variance }: InputTerms, input: string): Form[] {
  const { fields } = layout;
  const widen = (terms: Form['terms'], low: bigint, high: bigint): Form => {
    const allowance = findRoot(100n * BigInt(variance.numerator) * sum(terms.map(([, a]) => a * a)));
    const margin = allowance + sum(terms.map(([, a]) => abs(a)));
    return { terms, allowance, low: low - margin, high: high + margin };
  };
  return ['watched', input].flatMap((kind, key) => {
    const start = key * fields.length;
    const bounds = fields.map(({ name, bound_units, centre_units, comparison_scale = 0 }) => {
      if (kind === 'watched')
        return (name === 'quality' ? [-100n, 100n] : [0n, 200n]).map((rows) => rows * BigInt(comparison_scale));
      return [-centre_units, bound_units - centre_units].map(
        (units) => BigInt(units) * BigInt(layout.max_requests_per_pair ?? 0),
      );
    });
    const inequalities = INEQUALITIES[kind].map((coefficients) => {
      const terms = Object.entries(coefficients).flatMap(([name, a]) =>
        fields.flatMap((field, f) => (field.name === name ? [[start + f, a] as const] : [])),
      );
      return widen(terms, 0n, sum(terms.map(([i, a]) => a * bounds[i - start][a > 0n ? 1 : 0])));
    });
    return [...bounds.map(([low, high], f) => widen([[start + f, 1n]], low, high)), ...inequalities];
  });
}

export const applyForm = ({ terms }: Form, vector: Float64Array): bigint =>
  sum(terms.map(([i, a]) => a * BigInt(vector[i])));

export const listViolated = (forms: Form[], vector: Float64Array): Form[] =>
  forms.filter((form) => applyForm(form, vector) < form.low || applyForm(form, vector) > form.high);
