import { splitKey } from './split-key';

it('splits at the last colon', () =>
  expect(splitKey('ollama/llama3:8b:code')).toEqual({ model: 'ollama/llama3:8b', task: 'code' }));

it.each([
  [':code', '', 'code'],
  ['m:', 'm', ''],
  ['m\n:code', 'm\n', 'code'],
  ['', '', ''],
])('accepts the invalid key %j', (key, model, task) => expect(splitKey(key)).toEqual({ model, task }));

it('returns a text without a colon as the task', () => expect(splitKey('code').task).toBe('code'));
