/** Checks the worst cases in docs/design/verified-inputs.md, "Moving a median". */
import { requestNorm } from '@secagg/schema';
import { InputProofs } from '../../src';
import { committee, context, seededRandom, seeds } from './fixture';
import { createPairTerms } from './pair-fixture';

const random = seededRandom('histogram allowance');
const terms = createPairTerms({ keys: ['m:general'], limit: 2500, noise: 5 });
const proofs = InputProofs.create(terms, committee, 47);
const { fields } = terms.layout;
const first = fields.findIndex(({ name }) => name === 'latency_knot');
const { scale } = fields[first];
const allowance = 10 * 5 * requestNorm(terms.layout);

/** Claims `claimed` units of successful requests, divides `units` among the last knots, and drains the other knots. */
function isAccepted(claimed: number, knots: number, units: number): boolean {
  const vector = new Float64Array(fields.length)
    .fill(claimed, 0, 2)
    .fill(-allowance, first, first + 18)
    .fill(Math.round(units / knots), first + 18 - knots, first + 18);
  return proofs.verify(context, proofs.unsafeForge(context, { vector, forgery: 'invalid-proof' }, seeds, random));
}

it('limits a router without requests to 21.4 allowances', () => {
  expect([21.3, 21.4].map((count) => isAccepted(0, 1, count * allowance))).toEqual([true, false]);
});

it('limits a router to 21.5 allowances beyond its requests', () => {
  const claimed = 2500 * fields[0].scale + Math.floor(allowance / Math.SQRT2);
  expect(isAccepted(claimed + 10, 2, 2500 * scale)).toBe(false);
  expect([21.4, 21.5].map((count) => isAccepted(claimed, 2, 2500 * scale + count * allowance))).toEqual([true, false]);
});
