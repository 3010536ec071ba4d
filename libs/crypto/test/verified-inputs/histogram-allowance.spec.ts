/** Checks the worst cases in docs/design/verified-inputs.md, "Moving a median". */
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { InputProofs } from '../../src/verified-inputs/proof-system';
import { committee, context, seededRandom, seeds } from './fixture';
import { createPairTerms } from './pair-fixture';

const random = seededRandom('histogram allowance');

describe.each([
  { name: 'without quotas', options: {}, alone: 21.4, beyondRequests: 21.5 },
  {
    name: 'with quotas and a minimum',
    options: { quotas: true, minimum: { routers: 3, requests: 400 } },
    alone: 21.4,
    beyondRequests: 21.3,
  },
])('$name', ({ options, alone, beyondRequests }) => {
  const terms = createPairTerms({ keys: ['m:general'], limit: 2500, noise: 5, ...options });
  const proofs = InputProofs.create(terms, committee, 47);
  const { fields } = terms.layout;
  const first = fields.findIndex(({ name }) => name === 'latency_knot');
  const { scale } = fields[first];
  const allowance = 10 * 5 * requestNorm(terms.layout);

  /**
   * Claims successful requests and `excess` further units of both their coordinates, divides `units` among the last
   * knots, and drains the other knots.
   */
  function isAccepted(requests: number, excess: number, knots: number, units: number): boolean {
    const vector = new Float64Array(fields.length)
      .fill(-allowance, first, first + 18)
      .fill(Math.round(units / knots), first + 18 - knots, first + 18);
    vector.set([requests * fields[0].scale + excess, requests * fields[1].centre_units + excess]);
    return proofs.verify(context, proofs.unsafeForge(context, { vector, forgery: 'invalid-proof' }, seeds, random));
  }

  it(`limits a router without requests to ${alone} allowances`, () => {
    expect([alone - 0.1, alone].map((count) => isAccepted(0, 0, 1, count * allowance))).toEqual([true, false]);
  });

  it(`limits a router to ${beyondRequests} allowances beyond its requests`, () => {
    const ratio = Math.ceil((256 * fields[1].centre_units) / fields[0].scale) / 256;
    const excess = Math.floor((allowance * Math.hypot(1, ratio)) / (1 + ratio));
    expect(isAccepted(2500, excess + 10, 2, 2500 * scale)).toBe(false);
    const counts = [beyondRequests - 0.1, beyondRequests];
    expect(counts.map((count) => isAccepted(2500, excess, 2, 2500 * scale + count * allowance))).toEqual([true, false]);
  });
});
