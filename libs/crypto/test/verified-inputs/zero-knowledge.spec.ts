/**
 * The coordinator and t-1 members learn nothing about a vector from its proof (docs/design/verified-inputs.md, "Zero
 * knowledge"). The blinds have the role of the random points of the wire polynomials in Theorem 4.3 of Boneh, Boyle,
 * Corrigan-Gibbs, Gilboa and Ishai, "Zero-Knowledge Proofs on Secret-Shared Data via Fully Linear PCPs", CRYPTO 2019
 * (https://eprint.iacr.org/2019/188).
 *
 * The coalition lacks a router's blinds and the keystream of one piece. For any other valid input, `switchInput`
 * computes blinds and a keystream with which the production code shows the coalition the same bytes. This map is
 * invertible, so if the blinds and that keystream are uniform, each view is equally likely under both inputs.
 *
 * The spec idealises two sources of randomness:
 *
 * - It chooses the missing piece's keystream, but retains that piece's seed. It thus assumes that HKDF and AES-256-CTR
 *   yield words that look uniform even with the seed's SHA-256 commitment and the honest members' HPKE boxes in view.
 * - It chooses the bytes that the prover draws for the blinds, so it assumes that those are uniform and secret.
 *
 * All other keystreams and all hashes are real, and no Fiat–Shamir challenge is programmed. The spec does not seal
 * boxes or sign messages, because those steps depend on the input only through values in the view (coalition.ts).
 */
import { type RewardObservation } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { SIGNED_MEASURES } from '@secagg/schema/internal/signal/measures';
import { unpack } from '../../src/pad/words';
import { pieces } from '../../src/replication/committee';
import { type InputTerms } from '../../src/verified-inputs/bounds';
import { verifiedWordBits } from '../../src/verified-inputs/terms';
import { listParts } from '../../src/verified-inputs/challenges';
import { Field, WORD_BYTES } from '../../src/verified-inputs/field';
import { type ProvenCiphertext } from '../../src/verified-inputs/proof-system';
import { Query } from '../../src/verified-inputs/query';
import { buildWitness } from '../../src/verified-inputs/witness';
import { buildRouterWitness } from '../support/router-limit-prover';
import { Coalition, type Input, type Router } from './coalition';
import { createTerms, seededRandom } from './fixture';
import { add, type Element, mod, multiply, P, power, readWords, toElements } from './oracle';
import { createPairTerms, type PairOptions, WATCHED } from './pair-fixture';

/** Returns a router that has another input, but shows the coalition the same contribution. */
function switchInput(coalition: Coalition, router: Router, input: Input): Router {
  const target = coalition.runProver(router);
  const blinds = chooseBlinds(coalition, router, input, target);
  return chooseMissingWords(coalition, { ...router, input, blinds }, target);
}

/**
 * The verifier shares reveal F_i(t2) for each block i. That element is an affine function of the digits, plus a weight
 * times blind i. Moving the blind by (the query's value on the old digits minus the new digits) / weight preserves it.
 * The only other revealed element is T, which is a function of the F_i(t2) in a valid proof.
 */
function chooseBlinds(coalition: Coalition, router: Router, input: Input, target: ProvenCiphertext): bigint[] {
  const { statement, shape } = coalition;
  const field = new Field();
  const applyLinearQuery = (integers: Float64Array): Element[] =>
    field.scoped(() => {
      const query = new Query(field, shape, router.context, target.proof.part_digests);
      const words = field.fromIntegers(integers, field.words(shape.length));
      return toElements(readWords(field.pack(query.apply(words, 'keystream'), shape.shareLength)));
    });

  const [oldDigits, newDigits] = [router.input, input].map(({ vector, noise }) =>
    'ranges' in statement ? buildWitness(statement, vector, noise) : buildRouterWitness(statement, vector, noise),
  );
  const differences = applyLinearQuery(oldDigits.map((digit, i) => digit - newDigits[i]));

  // All blinds have the same weight. The extension field has p^3 elements, so the power p^3 - 2 is the inverse.
  const unitBlind = new Float64Array(shape.length);
  unitBlind[shape.at.blinds] = 1;
  const inverseWeight = power(applyLinearQuery(unitBlind)[0], P ** 3n - 2n);
  return toElements(router.blinds).flatMap((blind, i) => add(blind, multiply(differences[i], inverseWeight)));
}

/**
 * Moves each missing word so that its masked word equals the target's. The parts are matched in order, because each
 * part depends on the hashes of the earlier masked parts. The target's verifier shares are never used.
 */
function chooseMissingWords(coalition: Coalition, router: Router, target: ProvenCiphertext): Router {
  const missingWords = [...router.missingWords];
  for (const [start, end] of listParts(coalition.shape)) {
    const [expected, actual] = [target, coalition.runProver({ ...router, missingWords })].map(({ ciphertext }) =>
      readWords(ciphertext.subarray(WORD_BYTES * start, WORD_BYTES * end)),
    );
    for (let i = start; i < end; i++) missingWords[i] = mod(missingWords[i] + expected[i - start] - actual[i - start]);
  }
  return { ...router, missingWords };
}

const FAST_SUCCESS = { success: true, latency_s: 1.3, quality: 0.9, cost_usd: 0.002, tokens: 300, output_tokens: 200 };
const SLOW_FAILURE = { success: false, latency_s: 41, quality: 0.2, cost_usd: 0.0007, tokens: 100 };

/** Adds the same requests to every model–task pair, and draws noise of up to 16 units from a seed. */
function createInput(terms: InputTerms, requests: Omit<RewardObservation, 'model' | 'task'>[], seed: string): Input {
  const rows = terms.layout.keys.flatMap((key) => {
    const [model, task] = key.split(':');
    return requests.map((request) => ({ ...request, model, task }));
  });
  const { vector } = accumulate({ ...terms.layout, word_bits: verifiedWordBits(terms) }, rows);
  return { vector, noise: Float64Array.from(seededRandom(seed)(vector.length), (byte) => (byte % 32) - 16) };
}

/** Returns the positions at which two lists differ. */
const listDifferences = <T>(a: readonly T[], b: readonly T[]): number[] => [...a.keys()].filter((i) => a[i] !== b[i]);

const minimum = { routers: 3, requests: 400 };
const SEVERAL_OWNERS: PairOptions = {
  keys: [`${WATCHED.model}:${WATCHED.task}`, 'm:general', 'n:general'],
  measures: SIGNED_MEASURES,
  minimum,
};
const MANY_KEYS = Array.from({ length: 11 }, (_, i) => `m${10 + i}:general`);

/** A block has 31 rows above 4,096 digits. Only the statement without signed pairs has blocks of offsets. */
const STATEMENTS = [
  { name: '--owners several', terms: createPairTerms(SEVERAL_OWNERS), blockRows: 15, offsetBlocks: 0 },
  {
    name: '--owners several and many pairs',
    terms: createPairTerms({ ...SEVERAL_OWNERS, keys: MANY_KEYS }),
    blockRows: 31,
    offsetBlocks: 0,
  },
  { name: 'signals', terms: createPairTerms({ input: 'signals', minimum }), blockRows: 15, offsetBlocks: 0 },
  {
    name: 'a limit per router',
    terms: createTerms({ pairs: 36, requests: 200, scored: 100 }),
    blockRows: 15,
    offsetBlocks: 2,
  },
];

describe.each([
  { threshold: 2, size: 4, statements: STATEMENTS },
  { threshold: 3, size: 7, statements: STATEMENTS.slice(0, 1) },
])('with a threshold of $threshold among $size members', ({ threshold, size, statements }) => {
  const committee = { size, pieces: pieces(size, threshold) };

  // A smaller coalition sees a subset of what one of these coalitions sees.
  it.each(committee.pieces)('the coalition without piece %i cannot distinguish two vectors', (missingPiece) => {
    const terms = createPairTerms({ ...SEVERAL_OWNERS, keys: ['m:general'] });
    const coalition = new Coalition(terms, committee, missingPiece);
    const router = coalition.createRouter('berlin', createInput(terms, [FAST_SUCCESS], 'same noise'));
    const switched = switchInput(coalition, router, createInput(terms, [SLOW_FAILURE], 'same noise'));

    expect(switched.input.vector).not.toEqual(router.input.vector);
    expect(coalition.observeContribution(switched)).toEqual(coalition.observeContribution(router));
  });

  describe.each(statements)('with $name', ({ terms, blockRows, offsetBlocks }) => {
    const missingIndex = 1;
    const coalition = new Coalition(terms, committee, committee.pieces[missingIndex]);
    const { shape } = coalition;

    // The two routers have the same noisy sum before and after the switch, but divide it differently.
    const busy = coalition.createRouter('berlin', createInput(terms, [FAST_SUCCESS, SLOW_FAILURE], 'first noise'));
    const idle = coalition.createRouter('lagos', createInput(terms, [], 'second noise'));
    let switchedBusy: Router;
    let switchedIdle: Router;
    beforeAll(() => {
      switchedBusy = switchInput(coalition, busy, createInput(terms, [FAST_SUCCESS], 'second noise'));
      switchedIdle = switchInput(coalition, idle, createInput(terms, [SLOW_FAILURE], 'first noise'));
    });

    it('accepts the proofs and opens their sum', () => {
      const { contributions, openedSum } = coalition.observeRound([switchedBusy, switchedIdle]);
      const bits = verifiedWordBits(terms);
      const sum = busy.input.vector.map((value, i) => value + busy.input.noise[i] + idle.input.noise[i]);

      for (const view of contributions)
        expect(view).toMatchObject({ verifies: true, confirmations: Array<boolean>(size).fill(true) });
      expect(unpack(openedSum, bits, sum.length)).toEqual(sum.map((value) => (value + 2 ** bits) % 2 ** bits));
    });

    it('shows the same round for different vectors with the same sum', () => {
      expect(coalition.observeRound([switchedBusy, switchedIdle])).toEqual(coalition.observeRound([busy, idle]));
    });

    // Members erase the words of a pair below the minimum from their answers, so the rest must not depend on that pair.
    it('reveals a coordinate only through its own word of an answer', () => {
      const coordinate = 1;
      const noise = busy.input.noise.map((sample, i) => (i === coordinate ? sample + 1 : sample));
      const before = coalition.observeRound([busy]);
      const after = coalition.observeRound([switchInput(coalition, busy, { ...busy.input, noise })]);
      const changed = after.pieceSums.map((sum, i) => listDifferences(readWords(sum), readWords(before.pieceSums[i])));

      expect(after.contributions).toEqual(before.contributions);
      expect(changed).toEqual(committee.pieces.map((_, i) => (i === missingIndex ? [coordinate] : [])));
    });

    it('restores the original randomness when the input is switched back', () => {
      const restored = switchInput(coalition, switchedBusy, busy.input);

      expect(listDifferences(restored.blinds, busy.blinds)).toEqual([]);
      expect(listDifferences(restored.missingWords, busy.missingWords)).toEqual([]);
    });

    // These two controls show that the inputs differ in every block, so that equal views depend on every blind.
    it('needs a different value for every word of every blind', () => {
      expect(shape).toMatchObject({ blockRows, offsetBlocks });
      expect(listDifferences(switchedBusy.blinds, busy.blinds)).toHaveLength(3 * shape.blocks);
    });

    it('shows a different verifier share if the blinds are fixed', () => {
      const target = coalition.runProver(busy);
      const unblinded = chooseMissingWords(coalition, { ...busy, input: switchedBusy.input }, target);
      const { ciphertext } = coalition.runProver(unblinded);
      const shareStart = shape.length + missingIndex * shape.shareLength;

      expect(listDifferences(readWords(ciphertext), readWords(target.ciphertext))).toEqual(
        Array.from({ length: shape.shareLength }, (_, i) => shareStart + i),
      );
    });
  });
});
