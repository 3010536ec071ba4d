import * as fc from 'fast-check';
import { checkJsonStructure, MAX_JSON_DEPTH } from './json-structure';

const check = (text: string) => () => checkJsonStructure(text, 'the body', { uniqueKeys: true });
const wrap = (text: string, levels: number) => `${'['.repeat(levels)}${text}${']'.repeat(levels)}`;
const depthOf = (value: unknown): number =>
  typeof value === 'object' && value !== null ? 1 + Math.max(0, ...Object.values(value).map(depthOf)) : 0;

it('accepts any JSON up to the limit and rejects one more level', async () => {
  const strings = fc.string({ unit: fc.constantFrom(...'[]{}":\\a') });
  await fc.assert(
    fc.property(fc.oneof(fc.jsonValue(), fc.dictionary(strings, strings)), (value) => {
      const text = wrap(JSON.stringify(value), MAX_JSON_DEPTH - depthOf(value));
      expect(check(text)).not.toThrow();
      expect(check(wrap(text, 1))).toThrow('the body is nested too deeply (limit: 128 levels)');
    }),
  );
});

it.each(['{"a":1,"a":2}', '{"a":{"b":1},"\\u0061":2}', '[{"b":{"a":1, "a" : 1}}]'])(
  'finds the duplicate in %s',
  (text) => expect(check(text)).toThrow('the body has the key "a" twice'),
);

it.each(['[{"a":1},{"a":2}]', '{"a":{"a":"a"}}', '{"a"::1}', '{"\\x":1,"\\x":2}', '{"a', 'text'])(
  'finds no duplicate in %s',
  (text) => expect(check(text)).not.toThrow(),
);
