import { signalKeySchema } from './key';
import { buildWatchKeys, isWatchKey, parseWatchKeys } from './watch-keys';

describe('watch keys', () => {
  it('have one spelling for any order of the models', () => {
    expect(buildWatchKeys(['b', 'a'], 'j')).toEqual(['["a","b"]:secagg.watch', '["j"]:secagg.judge']);
  });

  it('preserve names with separators', () => {
    const models = ['a","b', 'bedrock/us.anthropic.claude-3-5-sonnet-20241022-v2:0', 'ollama/llama3.1:8b'];
    const keys = buildWatchKeys(models, 'x:secagg.watch').map((key) => signalKeySchema.parse(key));
    expect(parseWatchKeys([...keys, 'a:general'])).toMatchObject({
      models,
      judge: 'x:secagg.watch',
      pairs: { length: 3 },
    });
  });

  it.each(['a', '["b","a"]', '["a","a"]', '["a", "b"]', '["a","b","c"]', '[1,2]'])('ignore the pair %s', (model) => {
    expect(isWatchKey(`${model}:secagg.watch`)).toBe(true);
    expect(parseWatchKeys([`${model}:secagg.watch`])).toEqual({ pairs: [], models: [] });
  });

  it.each([
    ['got 1', ['a']],
    ['listed twice', ['a', 'b', 'a']],
    ['white space', ['a', ' b']],
    ['2 characters too long', ['a'.repeat(91), 'b'.repeat(91)]],
  ])('are rejected with "%s"', (message, models) => {
    expect(() => buildWatchKeys(models)).toThrow(message);
  });
});
