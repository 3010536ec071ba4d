import { codePoint } from '@secagg/test-support/code-point';
import * as fc from 'fast-check';
import { SecaggError } from '../problems';
import {
  compareKeys,
  MAX_KEY_LENGTH,
  modelSchema,
  signalKey,
  signalKeySchema,
  splitSignalKey,
  taskSchema,
} from './key';

const isKey = (key: string): boolean => signalKeySchema.safeParse(key).success;

describe('keys', () => {
  it.each([
    'm:t',
    'llama3:8b:chat',
    'gpt-4-1106-preview:mmlu_human_aging',
    'modèle:tâche',
    'm:: ',
    ':m:t',
    'ollama/llama3:8b:chat',
    '__proto__:t',
    '🦙:t',
  ])('accepts %j', (key) => {
    expect(isKey(key)).toBe(true);
  });

  it.each([
    '',
    ':',
    'm',
    'm:',
    ':t',
    'm:t:',
    'm::',
    'm:t\n',
    'm\u0000:t',
    'm:\u007f',
    'm:\u0085',
    'm:\u2028',
    'm:\u202etxt',
    'm:\u2066t',
    'm:\ud800',
    '\udc00:t',
    `m:${'t'.repeat(MAX_KEY_LENGTH - 1)}`,
  ])('rejects %j', (key) => {
    expect(isKey(key)).toBe(false);
    expect(() => splitSignalKey(key)).toThrow(SecaggError);
  });

  it('accepts a key of exactly the maximum length', () => {
    expect(isKey(`m:${'t'.repeat(MAX_KEY_LENGTH - 2)}`)).toBe(true);
  });

  it('round-trips every valid model and task', async () => {
    const text = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 60 });
    await fc.assert(
      fc.property(text, text, (model, task) => {
        fc.pre(modelSchema.safeParse(model).success && taskSchema.safeParse(task).success);
        expect(splitSignalKey(signalKey(model, task))).toEqual({ model, task });
      }),
    );
  });

  it('splits at the last colon', () => {
    expect(splitSignalKey('ollama/llama3:8b:chat')).toEqual({ model: 'ollama/llama3:8b', task: 'chat' });
    expect(signalKey('ollama/llama3:8b', 'chat')).toBe('ollama/llama3:8b:chat');
  });

  it('rejects a task that contains a colon', () => {
    expect(() => signalKey('llama3', '8b:chat')).toThrow(expect.objectContaining({ code: 'invalid' }));
  });

  it('orders keys like the default sort', async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ unit: codePoint })), (keys) => {
        expect([...keys].sort(compareKeys)).toEqual([...keys].sort());
      }),
    );
  });
});
