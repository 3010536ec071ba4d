import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import * as fc from 'fast-check';
import { type CsvOptions } from './csv-rows';
import { readJsonRows } from './json-rows';
import { readRows } from './read-rows';
import { type FileRow } from './row';

const selectHeader: CsvOptions['selectHeader'] = (candidates) => {
  const header = candidates.find(({ names }) => names.includes('id'));
  if (!header) throw new InvalidValueError('has no header');
  return { ...header, usedColumns: ['id'] };
};

function read(content: string | Buffer, chunkSize = 65_536, isFreeText = false): Promise<FileRow[]> {
  const bytes = Buffer.from(content);
  const length = Math.ceil(bytes.length / chunkSize);
  const chunks = Array.from({ length }, (_, i) => bytes.subarray(i * chunkSize, (i + 1) * chunkSize));
  const rows = readRows(Readable.from(chunks), { selectHeader, isFreeText });
  return Array.fromAsync(rows, ({ number, place, value, damage }) => ({ number, place, value, damage }));
}

const listValues = (rows: readonly FileRow[]): unknown[] => rows.map(({ value }) => value);
const awkward = fc.string({ unit: fc.constantFrom(...',;\t|"\'\n {}[]:\\a1é中😀') });
const chunkSizes = fc.integer({ min: 1, max: 40 });
const savers = fc
  .tuple(
    fc.constantFrom('\n', '\r\n', '\r', '\r\r\n'),
    fc.constantFrom<((text: string) => Buffer)[]>(
      (text) => Buffer.from(text),
      (text) => Buffer.from(`\uFEFF${text}`),
      (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
      (text) => gzipSync(text),
    ),
  )
  .map(
    ([newline, encode]) =>
      (text: string): Buffer =>
        encode(text.replaceAll('\n', newline)),
  );

describe('JSON', () => {
  it('agrees with JSON.parse for any layout, encoding and chunk size', () => {
    const objects = fc.array(fc.dictionary(awkward, fc.jsonValue({ maxDepth: 3 }), { maxKeys: 3 }), { minLength: 1 });
    const property = fc.property(
      objects,
      fc.boolean(),
      fc.nat(2),
      savers,
      chunkSizes,
      async (rows, isArray, indent, save, size) => {
        const text = (isArray ? [rows] : rows).map((value) => JSON.stringify(value, null, indent)).join('\n');
        expect(listValues(await read(save(text), size))).toEqual(JSON.parse(JSON.stringify(rows)));
      },
    );
    return fc.assert(property);
  });

  it('numbers and locates the rows', async () => {
    const rows = await read('{}{}\n\n[1,\n[2]]\nnull\n{\n}\n3');
    expect(rows.map(({ number, place, value }) => [number, place, value])).toEqual([
      [1, 'line 1', {}],
      [2, 'row 2 (line 1)', {}],
      [3, 'row 3 (line 3)', 1],
      [4, 'row 4 (line 4)', [2]],
      [5, 'line 5', null],
      [6, 'line 6', {}],
      [7, 'line 8', 3],
    ]);
  });

  it('omits only the value of an oversized row', async () => {
    const text = JSON.stringify([{ a: [1] }, { a: Array(20).fill({ b: 1 }) }, 'x'.repeat(30), { a: [2] }]);
    const rows = await Array.fromAsync(readJsonRows(Readable.from([text]), 20));
    expect(listValues(rows)).toEqual([{ a: [1] }, undefined, undefined, { a: [2] }]);
  });

  it.each([
    ['string', '["', '\\n', '"]'],
    ['number', '[', '1', ']'],
  ])('does not multiply the size of an oversized %s in memory', async (_, start, unit, end) => {
    const before = process.memoryUsage().heapUsed;
    let growth = 0;
    function* generate(): Generator<string> {
      yield start;
      for (let i = 0; i < 256; i++) yield unit.repeat(65_536);
      growth = process.memoryUsage().heapUsed - before;
      yield end;
    }
    await Array.fromAsync(readJsonRows(Readable.from(generate())));
    // An array with an entry for each of the 16 Mi characters would need at least 128 MiB.
    expect(growth).toBeLessThan(100 * 2 ** 20);
  });

  it.each([
    ['{}\n{"a": secret}', /^cannot be read as JSON at line 2 \(row 2\); [^"]+$/],
    ['{"a": 1\n{"a": 2}', 'at line 2 (row 1, which starts in line 1)'],
    ['[{},\n]', 'at line 2 (row 2)'],
    ['[{}\n{}]', 'at line 2 (row 2)'],
    ['{}\n{"a": 1, "b": {"a": 2}, "\\u0061": 3}', 'has the key "a" twice at line 2 (row 2)'],
    ['['.repeat(66) + ']'.repeat(66), 'nested more than 64 levels deep at line 1 (row 1)'],
    ['{}\n{"a":\n', 'ends in the middle of row 2, which starts in line 2'],
    ['\n[{},\n{}', 'ends in the middle of the array that starts in line 2'],
  ])('locates the error in %j', (text, message) => expect(read(text)).rejects.toThrow(message));
});

describe('CSV', () => {
  it('preserves the cells for any delimiter, title, encoding and chunk size', () => {
    const quote = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;
    const delimiters = fc.constantFrom(',', ';', '\t', '|');
    const titles = fc.constantFrom('', 'Report, May\n\n', 'sep=;\n');
    const property = fc.property(
      fc.array(awkward),
      delimiters,
      titles,
      savers,
      chunkSizes,
      async (cells, delimiter, title, save, size) => {
        const lines = [['ID', 'Free text'], ...cells.map((cell, i) => [i, quote(cell)])];
        const rows = await read(save(title + lines.map((line) => line.join(delimiter)).join('\n')), size);
        expect(listValues(rows)).toEqual(cells.map((cell, i) => ({ id: String(i), free_text: cell })));
      },
    );
    return fc.assert(property);
  });

  it.each([1, 2, 3, 64])('reads CR CR LF as one line break, in chunks of %i bytes', async (size) => {
    expect(await read('id\r\r\n"a\r\r\nb\r\rc"\r\r\n', size)).toEqual([
      { number: 1, place: 'line 2', value: { id: 'a\nb\n\nc' } },
    ]);
  });

  it('limits the size of a row of empty cells', () =>
    expect(read(`id,a\n${','.repeat(6e6)}`)).rejects.toThrow('more than 4 MiB in the row that starts in line 2'));

  it('skips the code fence around a table', async () => {
    expect(listValues(await read('```csv\nid\n1\n```\n'))).toEqual([{ id: '1' }]);
  });

  it('numbers and locates the rows of joined files', async () => {
    expect(await read('Title\nid,a\n1,"x\ny"\n,\n\uFEFFid,a\n2,z\n')).toEqual([
      { number: 1, place: 'line 3', value: { id: '1', a: 'x\ny' } },
      { number: 2, place: 'line 7', value: { id: '2', a: 'z' } },
    ]);
  });

  it.each([
    ['id,a\n1', { id: '1', a: '' }, '1 columns instead of 2 in line 2'],
    ['id,a\n1,"Hi" in French', { id: '1', a: '"Hi" in French' }, 'misplaced quote in the row that starts in line 2'],
  ])('accepts %j only as free text', async (text, value, message) => {
    expect(listValues(await read(text, 64, true))).toEqual([value]);
    await expect(read(text)).rejects.toThrow(message);
  });
});

it.each([
  ['an array', '[', '{"id":"1"},'],
  ['JSON Lines', '', '{"id":"1"}\n'],
  ['CSV', 'id\n', '1\n'],
])('yields the rows of %s before the file ends', async (_, start, row) => {
  function* generate(): Generator<Buffer> {
    yield Buffer.from(start);
    for (let i = 0; i < 1000; i++) yield Buffer.from(row.repeat(5000));
    throw new Error('read to the end');
  }
  const rows = readRows(Readable.from(generate()), { selectHeader });
  expect((await rows.next()).value).toMatchObject({ number: 1, value: { id: '1' } });
  await rows.return(undefined);
});

it('rejects arbitrary content only with its own errors', () => {
  const texts = fc.tuple(fc.constantFrom('', '[', '{"a":', 'id,a\n'), awkward).map((parts) => parts.join(''));
  const contents = fc.oneof(
    texts,
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  );
  const isHandled = (content: string | Buffer): Promise<boolean> =>
    read(content).then(Array.isArray, (error) => error instanceof InvalidValueError);
  return fc.assert(fc.property(contents, isHandled), { numRuns: 300 });
});
