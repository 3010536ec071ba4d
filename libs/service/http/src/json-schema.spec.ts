import { withoutNulls } from '@secagg/schema/internal/input';
import Ajv from 'ajv/dist/2020';
import * as z from 'zod';
import { allowNulls, toJsonSchema } from './json-schema';

const ajv = new Ajv({ strict: false });

it('limits the length of a tuple without a boolean schema', () => {
  const schema = toJsonSchema(z.tuple([z.number(), z.string()]));
  expect(schema).not.toHaveProperty('items');
  const values = [[1], [1, 'a'], [1, 'a', 2], ['a', 1]];
  expect(values.filter((value) => ajv.validate(schema, value))).toEqual([[1, 'a']]);
});

it('describes a tuple of one type as an array', () => {
  expect(toJsonSchema(z.tuple([z.number().describe('the value'), z.number().describe('its error')]))).toEqual({
    type: 'array',
    items: { type: 'number' },
    minItems: 2,
    maxItems: 2,
    description: 'the value, then its error',
  });
});

it('describes an input whose size is checked first', () => {
  const schema = toJsonSchema(z.unknown().pipe(z.record(z.string(), z.int())), 'input');
  expect(schema).toMatchObject({ type: 'object', additionalProperties: { type: 'integer' } });
});

describe.each([0, 1, 2, 3])('if a handler removes nulls from %i levels', (depth) => {
  const entry = z.object({ kind: z.enum(['a', 'b']).optional() });
  const request = z.object({
    required: z.int(),
    limit: z.int().min(1).default(1),
    entry: entry.optional(),
    map: z.record(z.string(), entry).optional(),
    list: z.union([entry, z.array(entry)]).optional(),
  });
  const schema = allowNulls(toJsonSchema(request, 'input'), depth);

  it.each([
    { required: null },
    { limit: null },
    { limit: 0 },
    { entry: { kind: null } },
    { entry: { kind: 'c' } },
    { map: { key: { kind: null } } },
    { list: [{ kind: null }] },
    { list: [null] },
  ])('agrees with the handler about %j', (fields) => {
    const body = { required: 1, ...fields };
    expect(ajv.validate(schema, body)).toBe(request.safeParse(withoutNulls(body, depth)).success);
  });
});
