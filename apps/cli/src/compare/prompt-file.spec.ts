import { gzipSync } from 'node:zlib';
import { InvalidValueError } from '@secagg/host';
import { createPayload } from '@secagg/testbed/mock-gateway';
import fc from 'fast-check';
import { parsePrompts } from './prompt-file';

const SEEDED = { seed: 106, numRuns: 300 };
const parse = (text: string, column?: string) => parsePrompts(Buffer.from(text), column);
const listTexts = (bytes: Buffer) =>
  parsePrompts(bytes).prompts.map(({ request }) => request.messages.at(-1)!.content as string);

const awkward = fc.string({ unit: fc.constantFrom(...',;\t|"\'\n {}[]:\\aé中😀') });
const prompts = fc.uniqueArray(
  awkward.map((text) => `Q${text}?`),
  { minLength: 1 },
);
const quote = (text: string) => `"${text.replaceAll('"', '""')}"`;
const toMessages = (content: string) => [{ role: 'user', content }];
const encodings = fc.constantFrom<((text: string) => Buffer)[]>(
  (text) => Buffer.from(text),
  (text) => Buffer.from(`\uFEFF${text}\n\n`.replaceAll('\n', '\r\n')),
  (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  (text) => gzipSync(text),
);

describe('a prompt file', () => {
  it('preserves the prompts of any CSV dialect', () => {
    const titles = fc.constantFrom('', 'Prompts\n\n', 'sep=;\n');
    fc.assert(
      fc.property(prompts, fc.constantFrom(',', ';', '\t', ', '), titles, encodings, (texts, mark, title, encode) => {
        const rows = [`id${mark}"Prompt"${mark}note`, ...texts.map((text) => ['', quote(text), 'x'].join(mark))];
        expect(listTexts(encode(title + rows.join('\n'))).sort()).toEqual([...texts].sort());
      }),
      SEEDED,
    );
  });

  it('preserves the prompts of every JSON format and layout', () => {
    const formats = fc.constantFrom<((text: string) => object)[]>(
      (text) => ({ ...createPayload(0), messages: toMessages(text) }),
      (text) => ({ custom_id: '1', url: '/v1/chat/completions', body: { model: 'x', messages: toMessages(text) } }),
      (text) => ({ messages: [...toMessages(text), { role: 'assistant', content: 'reference', weight: 1 }] }),
      (text) => ({ Prompt: text }),
    );
    fc.assert(
      fc.property(prompts, formats, fc.boolean(), fc.nat(2), encodings, (texts, format, isArray, indent, encode) => {
        const rows = texts.map(format);
        const file = (isArray ? [rows] : rows).map((row) => JSON.stringify(row, null, indent)).join('\n');
        expect(listTexts(encode(file)).sort()).toEqual([...texts].sort());
      }),
      SEEDED,
    );
  });

  it('rejects arbitrary content only with its own errors', () => {
    const row = fc.dictionary(fc.constantFrom('messages', 'body', 'call_type', 'prompt', 'metadata'), fc.jsonValue());
    const files = fc.oneof(
      awkward,
      awkward.map((text) => `id,prompt\n${text}`),
      row.map((value) => JSON.stringify(value)),
    );
    const isHandled = (text: string) => {
      try {
        return Array.isArray(parse(text).prompts);
      } catch (error) {
        return error instanceof InvalidValueError;
      }
    };
    fc.assert(fc.property(files, isHandled), SEEDED);
  });

  it('retains unquoted commas in a single column', () => {
    expect(listTexts(Buffer.from('prompt\nHello, world'))).toEqual(['Hello, world']);
  });

  it('finds the header below a title with a comma', () => {
    expect(listTexts(Buffer.from('Tickets, May\nid,question,team\n1,Why?,a'))).toEqual(['Why?']);
  });

  it('reads a named column and a system prompt', () => {
    expect(parse('Frage;System prompt\nHi;Be brief', 'frage').prompts[0].request.messages).toEqual([
      { role: 'system', content: 'Be brief' },
      ...toMessages('Hi'),
    ]);
  });

  it.each([
    [{ instruction: 'Translate', input: 'Hallo', output: 'Hello' }, toMessages('Translate\n\nHallo')],
    [{ instruction: 'Greet me', input: '' }, toMessages('Greet me')],
    [
      { system: 'Be brief', messages: toMessages('Hi') },
      [{ role: 'system', content: 'Be brief' }, ...toMessages('Hi')],
    ],
    [{ input: { messages: toMessages('Hi') }, preferred_output: [] }, toMessages('Hi')],
    [{ prompt: toMessages('Hi') }, toMessages('Hi')],
  ])('reads the whole prompt of %j', (row, messages) => {
    expect(parse(JSON.stringify(row)).prompts[0].request.messages).toEqual(messages);
  });

  it('prefers a named column to the messages', () => {
    const row = JSON.stringify({ masked: 'Hi NAME', messages: toMessages('Hi Ada') });
    expect(parse(row, 'masked').prompts[0].request.messages).toEqual(toMessages('Hi NAME'));
  });

  it('explains how to convert the default encoding of Excel', () => {
    expect(() => parsePrompts(Buffer.from('prompt\ncafé?', 'latin1'))).toThrow('CSV UTF-8');
  });

  it('counts duplicates and empty prompts', () => {
    expect(parse('id,prompt\n1,a\n2,a\n3,').skipped).toEqual({ duplicate: 1, no_content: 1 });
  });

  it.each([
    ['id,prompt\n1,a\n2,b, c', 'instead of 2 in line 3'],
    ['id,prompt\n1,"a\n2,b', 'starts in line 2'],
    ['id,name\n1,a', '--column'],
    ['id,type,message\n1,question,Why?\n2,complaint,Too slow', '--column'],
    ['{"prompt":"a"}\n{"prompt":', 'line 2'],
    ['{"prompt":"a"}\n\n{"custom_id":"1","response":{}}', "line 3; pass the batch's input file"],
  ])('names the cause of an error in %j', (text, message) => {
    expect(() => parse(text)).toThrow(message);
  });
});
