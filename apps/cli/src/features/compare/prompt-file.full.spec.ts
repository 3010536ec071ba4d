import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { MAX_ROW_BYTES } from '@secagg/row-files';
import { createPayload } from '@secagg/test-support/mock-gateway';
import * as fc from 'fast-check';
import { parsePrompts } from './prompt-file';
import { PromptSample } from './prompt-sample';

const RUNS = { numRuns: 300 };
/** Small chunks put a boundary inside signatures, characters, escapes and line breaks. */
const split = (bytes: Buffer, size: number) =>
  Readable.from(
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => bytes.subarray(i * size, (i + 1) * size)),
  );
const parse = (text: string, ...columns: string[]) => parsePrompts(split(Buffer.from(text), 65_536), columns);
const listTexts = async (bytes: Buffer) =>
  (await parsePrompts(split(bytes, Math.ceil(bytes.length / 100)))).prompts.map(
    ({ request }) => request.messages.at(-1)!.content as string,
  );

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
  it('preserves the prompts of any CSV dialect', async () => {
    const titles = fc.constantFrom('', 'Prompts\n\n', 'sep=;\n');
    await fc.assert(
      fc.property(
        prompts,
        fc.constantFrom(',', ';', '\t', ', '),
        titles,
        encodings,
        async (texts, delimiter, title, encode) => {
          const rows = [
            `id${delimiter}"Prompt"${delimiter}note`,
            ...texts.map((text) => ['', quote(text), 'x'].join(delimiter)),
          ];
          expect((await listTexts(encode(title + rows.join('\n')))).sort()).toEqual([...texts].sort());
        },
      ),
      RUNS,
    );
  });

  it('preserves the prompts of every JSON format and layout', async () => {
    const formats = fc.constantFrom<((text: string) => object)[]>(
      (text) => ({ ...createPayload(0), messages: toMessages(text) }),
      (text) => ({ custom_id: '1', url: '/v1/chat/completions', body: { model: 'x', messages: toMessages(text) } }),
      (text) => ({ messages: [...toMessages(text), { role: 'assistant', content: 'reference', weight: 1 }] }),
      (text) => ({ Prompt: text }),
    );
    await fc.assert(
      fc.property(
        prompts,
        formats,
        fc.boolean(),
        fc.nat(2),
        encodings,
        async (texts, format, isArray, indent, encode) => {
          const rows = texts.map(format);
          const file = (isArray ? [rows] : rows).map((row) => JSON.stringify(row, null, indent)).join('\n');
          expect((await listTexts(encode(file))).sort()).toEqual([...texts].sort());
        },
      ),
      RUNS,
    );
  });

  it('rejects arbitrary content only with its own errors', async () => {
    const row = fc.dictionary(fc.constantFrom('messages', 'body', 'call_type', 'prompt', 'metadata'), fc.jsonValue());
    const files = fc.oneof(
      awkward,
      awkward.map((text) => `id,prompt\n${text}`),
      row.map((value) => JSON.stringify(value)),
    );
    const isHandled = async (text: string) => {
      try {
        return Array.isArray((await parse(text)).prompts);
      } catch (error) {
        return error instanceof InvalidValueError;
      }
    };
    await fc.assert(fc.property(files, isHandled), RUNS);
  });

  it('retains unquoted commas in a single column', async () => {
    expect(await listTexts(Buffer.from('prompt\nHello, world'))).toEqual(['Hello, world']);
  });

  it('finds the header below a title with a comma', async () => {
    expect(await listTexts(Buffer.from('Tickets, May\nid,question,team\n1,Why?,a'))).toEqual(['Why?']);
  });

  it('reads a named column and a system prompt', async () => {
    expect((await parse('Frage;System prompt\nHi;Be brief', 'frage')).prompts[0].request.messages).toEqual([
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
  ])('reads the whole prompt of %j', async (row, messages) => {
    expect((await parse(JSON.stringify(row))).prompts[0].request.messages).toEqual(messages);
  });

  it('prefers a named column to the messages', async () => {
    const row = JSON.stringify({ masked: 'Hi NAME', messages: toMessages('Hi Ada') });
    expect((await parse(row, 'masked')).prompts[0].request.messages).toEqual(toMessages('Hi NAME'));
  });

  it('explains how to convert the default encoding of Excel', async () => {
    await expect(listTexts(Buffer.from('prompt\ncafé?', 'latin1'))).rejects.toThrow(/line 2.*CSV UTF-8/);
  });

  it('counts duplicates and empty prompts', async () => {
    expect((await parse('id,prompt\n1,a\n2,a\n3,')).skipped).toEqual({ duplicate: 1, no_content: 1 });
  });

  it.each([
    ['id,prompt\n1,a\n2,b, c', 'instead of 2 in line 3'],
    ['id,prompt\n1,"a\n2,b', 'starts in line 2'],
    ['["a",{"prompt":x}]', 'at line 1 (row 2)'],
    ['["a" "b"]', 'at line 1 (row 2)'],
    ['["a",]', 'at line 1 (row 2)'],
    ['["a"', 'ends in the middle of the array that starts in line 1'],
    ['id,name\n1,a', '--column'],
    ['id,type,message\n1,question,Why?\n2,complaint,Too slow', '--column'],
    ['{"prompt":"a"}\n{"prompt":', 'line 2'],
    ['{"prompt":"a"}\n\n{"custom_id":"1","response":{}}', "line 3; pass the batch's input file"],
  ])('names the cause of an error in %j', async (text, message) => {
    await expect(parse(text)).rejects.toThrow(message);
  });
});

describe('the columns of a file', () => {
  const messages = toMessages('Hi');

  it.each([
    ['id,input,context,score\nq1,Why?,Because,3', ['context']],
    ['prompt,,system,system\nWhy?,a,b,c', ['column_2', 'column_3']],
    ['instruction,question\nTranslate,Why?', ['instruction']],
    [JSON.stringify({ input: 'Why?', passages: [{ text: '因为' }] }), ['passages']],
    [JSON.stringify({ messages, stop: 'end', context: 'a' }), ['context']],
    [
      JSON.stringify({ custom_id: 'a', method: 'POST', body: { model: 'm', messages, documents: ['a'] } }),
      ['documents'],
    ],
    [JSON.stringify(createPayload(0)), []],
  ])('are listed if their text is ignored (case %#)', async (text, ignored) => {
    expect((await parse(text)).columns.ignored_text).toEqual(ignored);
  });

  it.each([
    ['input,My context\nb,a', ['my context, Input']],
    ['context,input\na,b', ['context,input']],
    ['input;Text, full\nb;a', ['Text, full', 'input']],
    ['{"input":null,"passages":["a","b"]}', ['passages', 'input']],
  ])('are combined in the given order in %j', async (text, names) => {
    const { prompts, columns } = await parse(text, ...names);
    expect([prompts[0].request.messages, columns.ignored]).toEqual([toMessages('a\n\nb'), []]);
  });

  it.each([
    ['input,contexts\na,b', 'no column named context'],
    [JSON.stringify({ input: messages, context: 'a' }), 'cannot combine'],
  ])('cannot be combined in %j', async (text, message) => {
    await expect(parse(text, 'input,context')).rejects.toThrow(message);
  });
});

describe('a large file', () => {
  it.each(['[{"name":"a"},', 'id,prompt\n1,a,b\n'])(
    'is rejected at the start of %j, without reading on',
    async (start) => {
      function* generate() {
        yield Buffer.from(start);
        for (let i = 0; i < 100; i++) yield Buffer.alloc(65_536, ' ');
        throw new Error('read to the end');
      }
      await expect(parsePrompts(Readable.from(generate()))).rejects.toThrow(InvalidValueError);
    },
  );

  it('skips an oversized JSON row', async () => {
    const { prompts, skipped } = await parse(JSON.stringify([{ image: 'x'.repeat(MAX_ROW_BYTES) }, 'Hi']));
    expect([prompts.length, skipped]).toEqual([1, { too_large: 1 }]);
  });

  it('reports an incomplete gzip stream', async () => {
    await expect(listTexts(gzipSync('prompt\nHi').subarray(0, -4))).rejects.toThrow('damaged gzip');
  });

  it.each(['prompts', 'bytes'])('yields the same sample in any order, within a limit on %s', async (limit) => {
    const all = Array.from({ length: 50 }, (_, i) => ({ id: String(100 + i), request: { messages: [] } }));
    const max = limit === 'bytes' ? 10 * JSON.stringify({ request: all[0].request }).length : 10;
    await fc.assert(
      fc.property(fc.shuffledSubarray(all, { minLength: all.length }), (shuffled) => {
        const sample = new PromptSample({ prompts: Infinity, bytes: Infinity, [limit]: max });
        for (const prompt of shuffled) sample.add(prompt);
        expect(sample.finish()).toEqual({ prompts: all.slice(0, 10), unsampled: 40 });
      }),
      RUNS,
    );
  });
});
