/** The statement for signed pairs accepts only what an independent oracle accepts. */
import { getKeyFields } from '@secagg/schema/internal/layout/fields';
import { InputProofs } from '../../src/verified-inputs/proof-system';
import { findTermsProblem, verifiedWordBits } from '../../src/verified-inputs/terms';
import { getPairTruncationProbability } from '../../src/verified-inputs/pair-ranges';
import { assignPairValues, buildPairStatement } from '../../src/verified-inputs/pair-statement';
import { buildWitness, toDigits } from '../../src/verified-inputs/witness';
import { committee, context, seededRandom, seeds } from './fixture';
import { listViolations, Oracle, readValues, readWords } from './oracle';
import { createPairTerms, type PairOptions } from './pair-fixture';
import { abs, applyForm, type Form, listForms, listViolated } from './pair-oracle';

const random = seededRandom('pairs');
const MINIMUM = { routers: 3, requests: 400 };
const VARIANTS: Record<string, PairOptions> = {
  requests: {},
  signals: { input: 'signals' },
  speed: { measures: ['success', 'quality', 'speed'] },
  quotas: { quotas: true },
};

describe.each([
  ['requests', 1],
  ['requests', 0],
  ['signals', 1],
  ['speed', 1],
  ['quotas', 1],
] as const)('with %s and %i times the sensitivity as noise', (input, noise) => {
  const terms = createPairTerms({ ...VARIANTS[input], noise });
  const statement = buildPairStatement(terms);
  const proofs = InputProofs.create(terms, committee, 47);
  const forms = listForms(terms, input);
  const inequalities = forms.filter((form) => form.terms.length > 1);
  const coordinates = forms.filter((form) => form.terms.length === 1);
  const zeros = new Float64Array(coordinates.length);
  const [watched, signed] = terms.layout.keys.map((key) => getKeyFields(terms.layout.fields, key));
  const interior = Float64Array.from([
    ...watched.map(({ name, scale }) => (name === 'quality_samples' ? 100 * scale : 0)),
    ...signed.map(({ name, scale }) => (name === 'samples' ? 1000 : name.endsWith('samples') ? 500 : 0) * scale),
  ]);

  const isAccepted = (vector: Float64Array): boolean =>
    proofs.verify(context, proofs.unsafeForge(context, { vector, forgery: 'invalid-proof' }, seeds, random));

  /** Moves the form's last coordinate to the last value that the form allows, and then `steps` further. */
  function moveToEdge(form: Form, steps: bigint): Float64Array {
    const [i, a] = form.terms[form.terms.length - 1];
    const vector = interior.slice();
    vector[i] -= Number((applyForm(form, vector) - form.low) / a + steps * (a / abs(a)));
    return vector;
  }

  it('has the ranges of the oracle', () => {
    expect(statement.ranges.flat().map(({ low, high, allowance }) => [low, high, allowance].map(BigInt))).toEqual(
      forms.map(({ low, high, allowance }) => [low, high, allowance]),
    );
  });

  it('accepts each inequality at its edge, and rejects one more unit', () => {
    for (const form of inequalities) {
      const [inside, outside] = [moveToEdge(form, 0n), moveToEdge(form, 1n)];
      expect([listViolated(forms, inside), listViolated(forms, outside)]).toEqual([[], [form]]);
      expect([isAccepted(inside), isAccepted(outside)]).toEqual([true, false]);
      expect(() => proofs.prove(context, { vector: outside, noise: zeros }, seeds, random)).toThrow('per pair');
    }
  });

  it('rejects valid digits that misstate the slack of an inequality', () => {
    for (const [c, form] of inequalities.entries()) {
      const values = assignPairValues(statement, moveToEdge(form, 1n), zeros);
      values[forms.indexOf(form)] = 0;
      const digits = toDigits(statement, values);
      expect(listViolations(statement, Array.from(digits, BigInt))).toEqual([statement.constraints[c].name]);
      expect(proofs.verify(context, proofs.unsafeProveDigits(context, digits, seeds, random))).toBe(false);
    }
  });

  it('agrees with the oracle at both ends of each coordinate', () => {
    for (const [i, { low, high }] of coordinates.entries())
      for (const value of [low - 1n, low, high, high + 15n]) {
        const vector = interior.slice().fill(Number(value), i, i + 1);
        expect(isAccepted(vector)).toBe(listViolated(forms, vector).length === 0);
      }
  });

  it.each([2 ** 47, -(2 ** 47), 2 ** 53, -1e30, 1e30])('forges a proof that fails for the value %d', (value) => {
    expect(isAccepted(zeros.map(() => value))).toBe(false);
  });

  it('has words that hold the largest digits of all participants', () => {
    const largest = readValues(statement, new Array<bigint>(statement.digitCount).fill(15n), 1n);
    for (const [j, form] of forms.entries()) {
      const reach = form.low + largest[j];
      expect(reach >= form.high && reach <= form.high + 14n).toBe(true);
      if (form.terms.length === 1) expect(1000n * reach).toBeLessThan(2n ** BigInt(verifiedWordBits(terms) - 1));
    }
  });

  it('redraws noise exactly if the noise alone exceeds an allowance', () => {
    for (const form of forms)
      for (const factor of [-1.001, -0.999, 0.999, 1.001]) {
        const squares = form.terms.reduce((sum, [, a]) => sum + Number(a * a), 0);
        const samples = zeros.slice();
        for (const [i, a] of form.terms) samples[i] = Math.round((factor * Number(a * form.allowance)) / squares);
        expect(proofs.acceptsNoise(samples)).toBe(noise === 0 || Math.abs(factor) < 1);
      }
  });
});

it('produces the same ciphertext as the second prover', () => {
  const terms = createPairTerms({ measures: ['success', 'quality'] });
  const statement = buildPairStatement(terms);
  const vector = Float64Array.of(0, 0, 0, 0, 12_800, -12_800, 700, 9600);
  const noise = vector.map((_, i) => 1000 * i - 3001);
  const oracle = new Oracle(statement, context);
  const expected = oracle.prove(
    Array.from(buildWitness(statement, vector, noise), BigInt),
    readWords(seededRandom('blinds')(18 * oracle.blocks)),
    context.pad.streamKeys([...seeds.keys()], [...seeds.values()]),
  );
  const { ciphertext } = InputProofs.create(terms, committee, 47).prove(
    context,
    { vector, noise },
    seeds,
    seededRandom('blinds'),
  );
  expect(Buffer.from(ciphertext).equals(expected)).toBe(true);
});

describe('at the limits of the terms', () => {
  const listKeys = (length: number): string[] =>
    Array.from({ length }, (_, i) => `${i}:${i < 512 ? 'general' : 'secagg.watch'}`);

  it.each(['requests', 'signals'] as const)('meets the stated error bounds for %s', (input) => {
    const speed = input === 'requests' ? [{ measures: ['success', 'latency', 'quality', 'cost', 'speed'] }] : [];
    const choices = [{}, { measures: ['success', 'latency', 'cost'] }, ...speed];
    for (const options of [...choices, ...choices.map((each) => ({ ...each, minimum: MINIMUM }))]) {
      const terms = createPairTerms({ input, ...options, keys: listKeys(768) });
      expect(findTermsProblem(terms)).toBeUndefined();
      const { constraints, valueCount } = buildPairStatement(terms);
      expect(constraints.length + 2).toBeLessThan(2 ** 13);
      expect(valueCount * 2 * Math.exp(-50)).toBeLessThan(getPairTruncationProbability(terms.layout));
    }
  });

  it.each(['requests', 'signals'] as const)('can prove the highest limit with quotas and %s', (input) => {
    for (const minimum of [undefined, MINIMUM])
      expect(findTermsProblem(createPairTerms({ input, minimum, quotas: true, limit: 1_000_000 }))).toBeUndefined();
  });

  it('rejects too many watched pairs', () => {
    expect(findTermsProblem(createPairTerms({ keys: listKeys(769) }))).toContain('watch fewer pairs');
  });

  it.each([2 ** 28, 2 ** 44])('rejects a constraint that can wrap around with the scale %d', (scale) => {
    const terms = createPairTerms({ limit: 1_000_000 });
    terms.layout.fields[1] = { name: 'successes', scale, bound_units: scale, centre_units: scale / 2 };
    expect(findTermsProblem(terms)).toContain('can reach 2^47');
  });

  it('rejects sums that exceed half of the field', () => {
    const terms = createPairTerms({ limit: 1_000_000 });
    terms.layout.max_participants = 4000;
    expect(findTermsProblem(terms)).toContain('verified sums need 48 bits');
  });
});
