import * as fc from 'fast-check';
import { findTask, TASKS } from './find-task';

const user = (content: unknown) => ({ role: 'user', content });
const conversation = (...texts: string[]) =>
  texts.flatMap((text) => [user(text), { role: 'assistant', content: 'Here is the code.' }]).slice(0, -1);

const CODE = 'Write a Python function that merges two sorted lists.';
const POEM = 'Write a poem about the sea in autumn.';
const ARITHMETIC = 'A train goes 60 km in 45 minutes. How far does it go in 2 hours?';

describe.each([
  ['code_generation', CODE],
  ['writing', POEM],
  ['analytical_reasoning', ARITHMETIC],
])('a request for %s', (task, text) => {
  it.each([
    ['a plain prompt', text],
    ['chat messages', [{ role: 'system', content: 'Translate everything.' }, user(text)]],
    ['Responses API input', [user([{ type: 'input_text', text }])]],
    ['a message with an image', [user([{ type: 'image_url' }, { type: 'text', text }])]],
    ['OpenTelemetry messages', [{ role: 'user', parts: [{ type: 'text', content: text }] }]],
  ])('is detected in %s', (_, request) => expect(findTask(request)).toBe(task));

  it.each(['hi', 'Hello, how are you?', CODE, POEM, ARITHMETIC])('is detected after "%s"', (earlier) => {
    expect(findTask(conversation(earlier, text))).toBe(task);
  });

  it.each([
    'Shorter, please.',
    'Thanks, that works!',
    'no, the other way round',
    'I think you made a mistake there',
    'could you go into more detail on the second point',
    '👍',
    '继续',
  ])('still applies after "%s"', (followUp) => {
    expect(findTask(conversation('hi', text, 'yes', followUp))).toBe(task);
  });

  it('still applies after many acknowledgements', () => {
    expect(findTask(conversation('hi', text, ...Array<string>(50).fill('ok go on')))).toBe(task);
  });

  it('is detected between long reminders', () => {
    const reminder = {
      type: 'text',
      text: `<system-reminder>${'Hello, who are you? '.repeat(2000)}</system-reminder>`,
    };
    expect(findTask([user([reminder, { type: 'text', text }, reminder])])).toBe(task);
  });

  it('is detected in the middle of a long tool loop', () => {
    const loop = Array.from({ length: 20 }, () => [
      user([{ type: 'tool_result', content: 'Tell me a joke.' }]),
      { role: 'tool', content: 'Tell me a joke.' },
      user("[read_file for 'a.py'] Result:\nWhy does this function throw a TypeError?"),
    ]).flat();
    expect(findTask([...conversation(POEM, CODE, POEM, CODE, text), ...loop])).toBe(task);
  });
});

it('classifies a conversation of only greetings as chat', () => {
  expect(findTask(conversation('hi', 'How are you today?'))).toBe('chat');
});

it('ignores an earlier request when the latest has an unwanted task', () => {
  expect(findTask(conversation(CODE, 'What is the capital of Portugal?'))).toBeUndefined();
});

it('returns only wanted tasks', () => {
  const text = 'Translate this sentence into French: the cat sleeps.';
  expect(findTask(text)).toBeUndefined();
  expect(findTask(text, ['translation'])).toBe('translation');
  expect(findTask(text, [])).toBeUndefined();
});

it.each([undefined, null, 7, '', [], {}, [null, 1, [], { role: 'user' }, user(null), user([null, 1, {}])], user({})])(
  'returns undefined for input without text: %j',
  (request) => expect(findTask(request)).toBeUndefined(),
);

it('returns a task or undefined for arbitrary JSON', async () => {
  const request = fc.oneof(fc.jsonValue(), fc.array(fc.jsonValue().map(user)));
  await fc.assert(
    fc.property(request, (value) => {
      expect([...TASKS, undefined]).toContain(findTask(value, TASKS));
    }),
  );
});
