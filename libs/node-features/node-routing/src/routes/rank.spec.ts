/** The route trusts the compiled schema whenever it accepts a request, so it must agree with the interpreted schema. */
import { inspect } from 'node:util';
import { requestRankSchema } from '@secagg/client/internal/router-node/replies';
import * as fc from 'fast-check';
import { compile } from 'zod';

const rates = { input_usd_per_token: 0.001, output_usd_per_token: 0.002, cache_read_usd_per_token: 0 };
const request = {
  task: 'code',
  candidates: ['a', 'b'],
  weights: { success: 1, cost: 2 },
  worth: { success_usd: 1, tokens: 5 },
  exploration: 'thompson',
  deviations: 2,
  taken: 'a',
  prefer: 'cost',
  answer_usd: 1,
  prices: { a: { ...rates, tiers: [{ ...rates, above_input_tokens: 9 }] }, b: rates },
  input_tokens: 1,
  max_output_tokens: 1,
  can_score: true,
  score_cost_usd: 0,
  caller: 'c',
  conversation: { continues: ['r'], session: 's', opening: 'o', first_turn: false },
  default_model: 'b',
  messages: [{ role: 'user' }],
  prompt: 'p',
};

const numbers = ['-0', '-1', '1e-10', '0.01', '0.011', '1.5', '10', '11', '1001', '1e9', '1000000001', '1e999'];
const strings = ['', 'a', 'a:b', 'a\n', '\ud800', 'mean', 'x'.repeat(4096), 'x'.repeat(4097), '😀'.repeat(4096)];
const others = [null, true, {}, [], ['a', 'a'], rates, Array.from({ length: 201 }, (_, i) => `m${i}`)];
const replacement = fc.constantFrom(...numbers, ...[...strings, ...others].map((value) => JSON.stringify(value)));
const extraKey = fc.constantFrom('__proto__', 'constructor', 'toString', 'other', '');

/** Generates JSON texts of the value in which a few members are replaced, omitted or added. */
function vary(value: unknown): fc.Arbitrary<string> {
  const rarely = <T>(rare: fc.Arbitrary<T>, usual: fc.Arbitrary<T>) => fc.oneof({ arbitrary: usual, weight: 60 }, rare);
  if (typeof value !== 'object' || value === null) return rarely(replacement, fc.constant(JSON.stringify(value)));
  const list = (items: fc.Arbitrary<string>[]) => fc.tuple(...items).map((texts) => texts.filter(Boolean).join());
  const text = Array.isArray(value)
    ? list(value.map(vary)).map((items) => `[${items}]`)
    : list([
        ...Object.entries(value).map(([key, member]) =>
          rarely(
            fc.constant(''),
            vary(member).map((json) => `"${key}":${json}`),
          ),
        ),
        rarely(
          fc.tuple(extraKey, replacement).map(([key, json]) => `"${key}":${json}`),
          fc.constant(''),
        ),
      ]).map((members) => `{${members}}`);
  return rarely(replacement, text);
}

it('parses ranking requests identically with the compiled schema', async () => {
  const compiled = compile(requestRankSchema, { strict: true });
  const outcomes = new Set<boolean>();
  await fc.assert(
    fc.property(fc.oneof(vary(request), vary({ candidates: ['a'], weights: {} })), (text) => {
      const [actual, expected] = [compiled, requestRankSchema].map((schema) => schema.safeParse(JSON.parse(text)));
      expect(actual.error?.issues).toEqual(expected.error?.issues);
      expect(inspect(actual.data, { depth: null })).toBe(inspect(expected.data, { depth: null }));
      outcomes.add(expected.success);
    }),
    { numRuns: 1000 },
  );
  expect(outcomes.size).toBe(2);
});
