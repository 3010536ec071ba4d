import { type MemberIndex } from '@secagg/schema';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unpack } from '../../src/pad/words';
import { piecesHeldBy } from '../../src/replication/committee';
import { offsetBounds, verifiedRequestNorm } from '../../src/stored-rounds/router-bounds';
import { InputProofs } from '../../src/verified-inputs/proof-system';
import { findTermsProblem, verifiedWordBits } from '../../src/verified-inputs/terms';
import { noiseBounds } from '../../src/verified-inputs/bounds';
import { getShape } from '../../src/verified-inputs/shape';
import { buildStatement, type Statement } from '../../src/stored-rounds/router-statement';
import { toDigits } from '../../src/verified-inputs/witness';
import { assignValues, coarsenFields, createProver } from '../support/router-limit-prover';
import { committee, context, createTerms, createVector, seededRandom, seeds } from './fixture';
import { listViolations, mod } from './oracle';

const terms = createTerms();
const statement = buildStatement(terms);
const proofs = createProver(terms, committee, verifiedWordBits(terms));
const zeros = new Float64Array(statement.dimension);
const random = seededRandom('soundness');
const honestValues = () => assignValues(statement, createVector(terms, 20, 6), zeros);
const violations = (digits: Float64Array) =>
  listViolations(
    statement,
    Array.from(digits, (digit) => mod(BigInt(digit))),
  );

function isAccepted(digits: Float64Array, proven: Statement = statement): boolean {
  const system = new InputProofs(proven, committee, 47);
  return system.verify(context, system.unsafeProveDigits(context, digits.slice(), seeds, random));
}

describe('an honest router', () => {
  const { coordinate, norm } = noiseBounds(terms);
  const peak = zeros.map((_, i) => (i === 2 ? -coordinate : 0));
  const spread = zeros.map(() => Math.floor(norm / Math.sqrt(statement.dimension)));
  const highest = { success: true, latency_s: 1e6, quality: 1, cost_usd: 1e3 };
  const lowest = { success: false, latency_s: 0, quality: 0, cost_usd: 0 };
  const halves = { latency_s: 30, quality: 0.5, cost_usd: 0.005 };

  describe.each([
    ['no data', createVector(terms, 0, 0)],
    ['the highest values at both limits', createVector(terms, 40, 10, highest)],
    ['the lowest values at both limits', createVector(terms, 40, 10, lowest)],
    ['the largest rounding remainders', createVector(terms, 2, 2, halves)],
    ['no optional values', createVector(terms, 40, 0, { cost_usd: undefined })],
  ])('with %s', (_, vector) => {
    it('is accepted and opens exactly, even with extreme noise', () => {
      for (const noise of [zeros, peak, peak.map(Math.abs), spread, spread.map((sample) => -sample)]) {
        expect(proofs.acceptsNoise(noise)).toBe(true);
        const proven = proofs.prove(context, { vector, noise }, seeds, random);
        expect(proofs.verify(context, proven)).toBe(true);
        const [sum, masks] = [proofs.cipher.newSum(), proofs.cipher.newKeystreamSum()];
        sum.addPacked(proven.ciphertext);
        masks.addKeystreams(context.pad.streamKeys([...seeds.keys()], [...seeds.values()]));
        const bits = verifiedWordBits(terms);
        const expected = vector.map((value, i) => (value + noise[i] + 2 ** bits) % 2 ** bits);
        expect(unpack(proofs.cipher.open(sum, masks, 1), bits, vector.length)).toEqual(expected);
      }
    });
  });

  it('draws noise again if it exceeds either bound', () => {
    expect(proofs.acceptsNoise(peak.map((sample) => (sample < 0 ? sample - 1 : 0)))).toBe(false);
    expect(proofs.acceptsNoise(spread.map((sample) => sample + 1))).toBe(false);
  });

  it.each([
    [41, 10],
    [40, 11],
  ])('does not prove %i requests with %i scores', (requests, scored) => {
    const vector = createVector(terms, requests, scored);
    expect(() => proofs.prove(context, { vector, noise: zeros }, seeds, random)).toThrow('at most 40 valid requests');
  });
});

describe('a vector that violates only one condition', () => {
  const overLimit = (requests: number, scored: number) =>
    assignValues(statement, createVector(terms, requests, scored), zeros).map((value, i) =>
      i < statement.dimension ? value : Math.max(0, value),
    );
  const withExtraHigh = (key: number, field: number) => {
    const values = honestValues();
    const { high, field: spec } = statement.counters[key][field];
    values[high]++;
    if (spec.name === 'quality') values[statement.valueCount - 2]--;
    return values;
  };

  it.each<readonly [string, Float64Array]>([
    ['requests', overLimit(41, 10)],
    ['scored', overLimit(40, 11)],
    ...[0, 1].flatMap((key) =>
      ['latency', 'quality', 'cost'].map((name, i) => [`${name}/${key}`, withExtraHigh(key, i + 1)] as const),
    ),
  ])('is rejected only because of the constraint %s', (name, values) => {
    const digits = toDigits(statement, values);
    expect(violations(digits)).toEqual([name]);
    expect(isAccepted(digits)).toBe(false);
    const constraints = statement.constraints.filter((constraint) => constraint.name !== name);
    expect(isAccepted(digits, { ...statement, constraints })).toBe(true);
  });

  it('is rejected if its offsets exceed the norm', () => {
    const noise = zeros.map(() => offsetBounds(terms).coordinate);
    const values = assignValues(statement, zeros, noise);
    values[statement.valueCount - 1] = 0;
    const digits = toDigits(statement, values);
    expect(violations(digits)).toEqual(['norm']);
    expect(isAccepted(digits)).toBe(false);
    expect(isAccepted(digits, { ...statement, squaredNorm: noise.length * noise[0] ** 2 })).toBe(true);
  });

  it.each([
    [
      'more successes than requests',
      assignValues(
        statement,
        zeros.map((_, i) => (i === 1 ? 5 * 256 : 0)),
        zeros,
      ),
    ],
    ['a negative unused allowance', assignValues(statement, createVector(terms, 41, 0), zeros)],
    [
      'one offset above its range',
      assignValues(
        statement,
        zeros,
        zeros.map((_, i) => (i ? 0 : statement.shift + 15)),
      ),
    ],
    [
      'one offset below its range',
      assignValues(
        statement,
        zeros,
        zeros.map((_, i) => (i ? 0 : -statement.shift - 1)),
      ),
    ],
    [
      'a negative slack',
      assignValues(
        statement,
        zeros,
        zeros.map(() => statement.shift),
      ),
    ],
  ])('is rejected if it needs a non-digit for %s', (_, values) => {
    const digits = toDigits(statement, values);
    expect(violations(digits)).toEqual(['digits']);
    expect(isAccepted(digits)).toBe(false);
  });

  it('is rejected whichever value has a digit out of range', () => {
    const honest = toDigits(statement, honestValues());
    let at = 0;
    for (const { count, width, topWeight } of statement.runs)
      for (let value = 0; value < count; value++, at += width) {
        const digits = honest.slice();
        digits[at] += topWeight;
        digits[at + width - 1] -= 1;
        expect(violations(digits)).toEqual(['digits']);
        expect(isAccepted(digits)).toBe(false);
      }
  });
});

describe('a valid proof', () => {
  const vector = createVector(terms, 20, 6);
  const proven = proofs.prove(context, { vector, noise: zeros }, seeds, random);

  it('verifies in the product, which cannot create it', () => {
    const product = InputProofs.create(terms, committee, verifiedWordBits(terms));
    expect(product.verify(context, proven)).toBe(true);
    expect(() => product.prove(context, { vector, noise: zeros }, seeds, random)).toThrow('require signed pairs');
  });

  it('fails if any section of the ciphertext changes', () => {
    const { at, length } = getShape(statement);
    for (const word of [0, ...Object.values(at), length, proven.ciphertext.length / 6 - 1]) {
      const ciphertext = proven.ciphertext.slice();
      ciphertext[6 * word] ^= 1;
      expect(proofs.verify(context, { ...proven, ciphertext })).toBe(false);
    }
  });

  it('fails for another router, round or commitment list', () => {
    const other = new Uint8Array(32);
    for (const change of [{ router: 'router-2' }, { configHash: other }, { commitmentsDigest: other }])
      expect(proofs.verify({ ...context, ...change }, proven)).toBe(false);
  });

  it('fails if a digest moves to the other list', () => {
    const [first, ...share_digests] = proven.proof.share_digests;
    const proof = { part_digests: [...proven.proof.part_digests, first], share_digests };
    expect(proofs.verify(context, { ...proven, proof })).toBe(false);
  });

  it('fails if bytes move from one digest to the next', () => {
    const [first, second, ...others] = proven.proof.share_digests;
    const share_digests = [Uint8Array.of(...first, second[0]), second.subarray(1), ...others];
    expect(proofs.verify(context, { ...proven, proof: { ...proven.proof, share_digests } })).toBe(false);
  });

  it('fails if the signed share digests differ from the shares', () => {
    const share_digests = [...proven.proof.share_digests].reverse();
    expect(proofs.verify(context, { ...proven, proof: { ...proven.proof, share_digests } })).toBe(false);
  });
});

it('lets exactly the holders of a piece detect its false share', () => {
  const vector = createVector(terms, 400, 0);
  const forged = proofs.unsafeForge(context, { vector, forgery: 'false-share' }, seeds, random);
  expect(proofs.verify(context, forged)).toBe(true);
  expect(proofs.findFalseShares(context, forged, seeds)).toEqual([committee.pieces[0]]);
  for (const member of [0, 1, 2] as MemberIndex[])
    expect(proofs.confirmsShares(context, forged.proof, member, seeds)).toBe(
      !piecesHeldBy(member, committee.pieces).includes(committee.pieces[0]),
    );
});

describe('the terms', () => {
  it.each([
    [{ pairs: 715 }, 'up to 5000 elements, got 5005'],
    [{ variance: 2 ** 40 }, 'the noise is too large'],
  ])('are rejected for %j', (options, message) => {
    expect(findTermsProblem(createTerms(options))).toContain(message);
  });

  it('are rejected if valid sums could wrap around', () => {
    const layout = { ...terms.layout, max_requests_per_router: 2 ** 30, max_participants: 1000 };
    expect(findTermsProblem({ ...terms, layout })).toContain('limit: 47');
  });

  it('include a displaced score in the sensitivity only if the limit can bind', () => {
    expect(verifiedRequestNorm({ ...terms, maxScored: 40 })).toBe(requestNorm(terms.layout));
    expect(verifiedRequestNorm(terms)).toBeGreaterThan(requestNorm(terms.layout));
  });

  it('retain the weights and natural bounds of coarsened fields', () => {
    const options = { quality: true, cost: true, weights: { quality: 8, quality_samples: 4 } };
    const coarse = coarsenFields(defaultFields({ ...options, unitsPerRequest: 32_768 }));
    expect(coarse.map(({ bound_units }) => bound_units)).toEqual([128, 256, 240, 2048, 512, 256, 128]);
    expect(coarse[2].bound_units / coarse[2].scale).toBe(60);
  });
});
