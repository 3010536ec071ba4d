import { decodeSums } from './decode';
import { describeClosedPairs } from './displayed-values';
import { type RoundLayout } from './layout';
import { profileModels } from './model-profiles';
import { addRounds, decodeTotals, type PoolableRound } from './pool-rounds';
import { addBounds } from './result-bounds';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const pairs = { models: ['a'], maxRequests: 2500, minimum: { routers: 3, requests: 400 } };
const fields = buildSignedFields(createSignedLayout({ measures: ['success'], pairs }));
const layout = { keys: ['a:general', 'a:rare', 'b:general', 'b:rare'], fields };
const header = { aggregation_round: 1, cluster_hash: 'ab'.repeat(16), timestamp: '', participant_count: 5 };
const [{ scale }] = fields;

/** A count of zero leaves the pair closed, with only its presence. */
function createRound(counts: number[]): PoolableRound {
  const sums = counts.flatMap((count) => [count * scale, 0, 400 * scale]);
  return {
    round: 1,
    timeMs: 0,
    participants: 5,
    layout,
    source: { kind: 'sums', sums, noiseVariance: (30 * scale) ** 2 },
  };
}

const rounds = [createRound([2000, 0, 0, 0]), createRound([2000, 1500, 0, 0])];
const first = decodeSums(layout as RoundLayout, Float64Array.from(rounds[0].source.sums), { noiseVariance: 1, header });

it('lists a closed pair with its own reason', () => {
  const withheld = first.withheld.filter(({ measure }) => !measure);
  expect(withheld).toEqual(layout.keys.slice(1).map((key) => ({ key, reason: 'few_routers' })));
});

it('pools only the rounds in which a pair was open', () => {
  const { details, withheld } = decodeTotals(layout, addRounds(rounds), header);
  expect(details['a:rare']).toMatchObject({
    unclamped: { total_samples: 1500 },
    standard_errors: { total_samples: 30 },
  });
  expect(withheld).toContainEqual({ key: 'b:general', reason: 'few_routers' });
});

it('profiles only the published models', () => {
  expect(profileModels(rounds, header)).toMatchObject([{ model: 'a', total_samples: 5500 }]);
});

it('names the closed models in one line', () => {
  expect(describeClosedPairs(first)).toBe(
    'Not decrypted, because too few routers had enough requests: b, 1 task of the published models.',
  );
  expect(describeClosedPairs({ ...first, withheld: [] })).toBeUndefined();
});

it('states how many routers and requests a pair needed', () => {
  expect(describeClosedPairs(addBounds(first, { fields, pair_minimum: pairs.minimum }))).toContain(
    'a pair needed about 3 routers with 400 requests each',
  );
});

it('states how many rounds a pooled pair covers', () => {
  const pooled = { rounds: [2, 1], open_rounds: { 'a:rare': 1 } };
  expect(describeClosedPairs({ ...decodeTotals(layout, addRounds(rounds), header), pooled })).toBe(
    'Not decrypted, because too few routers had enough requests: b. Only some rounds decrypted a:rare (1 of 2).',
  );
});

describe('when the task general is closed for a published model', () => {
  const describeRound = (counts: number[]) =>
    describeClosedPairs(decodeTotals(layout, addRounds([createRound(counts)]), header));

  it('omits the task if no model has it decrypted', () => expect(describeRound([0, 2000, 0, 2000])).toBeUndefined());

  it.each([2000, 1])('counts the pair if another model has %i decrypted requests', (count) =>
    expect(describeRound([0, 2000, count, 2000])).toContain(': 1 task of the published models.'),
  );
});
