import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { taskSchema } from '@secagg/schema/internal';
import * as fc from 'fast-check';
import { OBSERVATION_COLUMNS, parseRow, parsePricedRow, readTable } from './rows-file';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'secagg-rows-'))));
afterEach(() => rmSync(folder, { recursive: true }));

const tell = jest.fn();
beforeEach(() => tell.mockClear());

function observations(name: string, content: string | Uint8Array, rows = Infinity) {
  const path = join(folder, name);
  writeFileSync(path, content);
  return readTable(path, () => OBSERVATION_COLUMNS, parseRow, { tell, limit: { rows, why: 'that is why' } });
}

const plain = [
  'model,task,success,latency_s,cost_usd,context_tokens,generated_tokens',
  'm,grün,1,1.7,0.005,374,44',
  'n,"a, b",0,3.325,0.25,1,2',
];
const semicolons = [
  'model;task;success;latency_s;cost_usd;context_tokens;generated_tokens',
  'm;grün;1;1,7;0,005;374;44',
];
const expected = [
  { model: 'm', task: 'grün', success: true, latency_s: 1.7, cost_usd: 0.005, tokens: 418, output_tokens: 44 },
  { model: 'n', task: 'a, b', success: false, latency_s: 3.325, cost_usd: 0.25, tokens: 3, output_tokens: 2 },
];

describe('CSV', () => {
  it.each<[string, string]>([
    ['in its plain form', plain.join('\n')],
    ['with a byte order mark and CRLF', `\uFEFF${plain.join('\r\n')}\r\n`],
    ['with CR line endings', plain.join('\r')],
    ['with semicolons and decimal commas', [...semicolons, 'n;a, b;0;3,325;0,25;1;2'].join('\n')],
    ['with tabs', plain.join('\n').replaceAll(/,(?! )/g, '\t')],
    ['with quoted cells surrounded by spaces', plain.join('\n').replaceAll(/\b(model|task|m|1.7|374)(?=,)/g, ' "$1" ')],
    [
      'with capitalised and padded column names',
      ['Model, TASK ,Success,Latency s,COST-USD,context_tokens,generated_tokens', ...plain.slice(1)].join('\n'),
    ],
    [
      'with a title, blank rows and trailing empty cells',
      ['Outcomes of May,,', ',,,', '', ...plain.map((row) => `${row},,`), '  ', ',,,,,,,,', ''].join('\n'),
    ],
    ['with Python-style booleans', plain.join('\n').replace(',1,', ',True,').replace(',0,', ',0.0,')],
  ])('reads a file %s', async (_, text) => {
    expect(await observations('a.csv', text)).toEqual(expected);
    expect(tell).not.toHaveBeenCalled();
  });

  it('warns about unused columns and omits blank cells', async () => {
    const text =
      'note,latency_s,model,Date,task,success,cost_usd,tokens\n"two\nlines",1,m,,t,1, ,\n5" disk,1,m,,t,1,,7\n';
    expect(await observations('a.csv', text)).toEqual([
      { model: 'm', task: 't', success: true, latency_s: 1 },
      { model: 'm', task: 't', success: true, latency_s: 1, tokens: 7 },
    ]);
    expect(tell.mock.calls).toEqual([[`${join(folder, 'a.csv')}: ignoring unused columns: note, date`]]);
  });

  it('preserves arbitrary names with any delimiter and line ending', async () => {
    const name = fc
      .string({ unit: 'grapheme', minLength: 1, maxLength: 8 })
      .filter((text) => text === text.trim() && taskSchema.safeParse(text).success);
    const form = fc.record({ delimiter: fc.constantFrom(',', ';', '\t'), end: fc.constantFrom('\n', '\r\n', '\r') });
    await fc.assert(
      fc.property(fc.array(name, { minLength: 1, maxLength: 5 }), form, async (names, { delimiter, end }) => {
        const quoted = names.map((each) => `"${each.replaceAll('"', '""')}"`);
        const rows = [['model', 'task', 'success', 'latency_s'], ...quoted.map((each) => ['m', each, 1, 1])];
        const text = rows.map((row) => row.join(delimiter)).join(end);
        expect((await observations('a.csv', text)).map(({ task }) => task)).toEqual(names);
      }),
    );
  });

  const rows = (...lines: string[]) => ['model,task,success,latency_s,tokens', 'm,t,1,1.5,7', ...lines].join('\n');
  it.each<[string, string | Uint8Array, string]>([
    ['a non-UTF-8 encoding', Buffer.from(plain.join('\n'), 'latin1'), 'is not saved as UTF-8 (invalid byte at line 2'],
    ['nothing', ' \n\n', 'a.csv is empty'],
    ['no header', 'a,b\n1,2', 'no header with the columns model and task'],
    ['a missing column', 'Title\nmodel,task,success\nm,t,1', 'line 2: missing column latency_s'],
    ['a duplicate column', 'model,Model,task,success,latency_s\nm,n,t,1,1', 'two columns named model in line 1'],
    ['a short row', rows('', 'm,t,1'), '3 columns instead of 5 in line 4'],
    ['a long row', rows('m,t,1,1,7,8'), '6 columns instead of 5 in line 3'],
    ['a blank latency', rows('m,t,1, ,7'), 'line 3: observation latency_s: is missing'],
    ['a non-numeric latency', rows('m,t,1,fast,7'), 'line 3: latency_s must be a number, got "fast"'],
    ['a non-boolean success', rows('m,t,yes,1,7'), 'line 3: observation success: must be true, false, 1 or 0'],
    ['an unclosed quote', rows('m,t,1,1,7', '"m,t,1,1,7', 'm,t,1,1,7'), 'quote in the row that starts in line 4'],
    ['both points and commas', rows('m,t,1,"1,7",7'), 'line 3: latency_s 1,7: the file mixes commas and points'],
    ['an ambiguous comma', `${semicolons[0]}\nm;t;1;3,325;1;1;1`, 'line 2: latency_s 3,325 is ambiguous'],
  ])('rejects a file with %s', async (_, text, message) => {
    await expect(observations('a.csv', text)).rejects.toThrow(message);
  });

  it('rejects too many rows, an oversized file and a missing file', async () => {
    await expect(observations('a.csv', plain.join('\n'), 1)).rejects.toThrow(
      'line 3: the file has more than 1 rows: that is why',
    );
    const path = join(folder, 'large.csv');
    writeFileSync(path, plain.join('\n'));
    truncateSync(path, 600e6);
    await expect(readTable(path, () => OBSERVATION_COLUMNS, parseRow)).rejects.toThrow('larger than 256 MiB');
    await expect(readTable(join(folder, 'b.csv'), () => OBSERVATION_COLUMNS, parseRow)).rejects.toThrow('no such file');
  });

  it('rejects a blank cost instead of reading it as 0', async () => {
    const path = join(folder, 'a.csv');
    writeFileSync(path, `${plain[0]}\nm,t,1,1,,1,1`);
    await expect(readTable(path, () => OBSERVATION_COLUMNS, parsePricedRow)).rejects.toThrow(
      'line 2: cost_usd is missing',
    );
  });
});

describe('JSON', () => {
  const [one, two] = ['true', '"False"'].map(
    (success) => `{"model":"m","task":"t","success":${success},"latency_s":1}`,
  );
  const read = [true, false].map((success) => ({ model: 'm', task: 't', success, latency_s: 1 }));

  it.each([
    ['a.jsonl', `\uFEFF${one}\r\n\n${two}`],
    ['a.json', `[${one},\n ${two}]`],
    ['a.jsonl', `[${one},\n ${two}]`],
    ['A.JSON', `${one}\n${two}\n`],
  ])('reads %s containing %j', async (name, text) => {
    expect(await observations(name, text)).toEqual(read);
  });

  it.each([
    ['a.json', `[\n${one},\n{"quality": NaN}\n]`, 'cannot be read as JSON at line 3 (row 2)'],
    ['a.json', `[${one},]`, 'cannot be read as JSON at line 1 (row 2)'],
    ['a.json', `[${one},null]`, 'row 2 (line 1): must be an object'],
    ['a.jsonl', `${one}\n{"model":x}`, 'cannot be read as JSON at line 2 (row 2)'],
    ['a.json', `${one}\n{"model":x}`, 'cannot be read as JSON at line 2 (row 2)'],
    ['a.jsonl', one.replace('1}', '-1}'), 'line 1: observation latency_s'],
  ])('reports the error location in %s containing %j', async (name, text, message) => {
    await expect(observations(name, text)).rejects.toThrow(message);
  });
});

describe('ambiguous input', () => {
  it.each([
    ['1.000', `${plain[0]}\nm,t,1,1.5,0.002,1.000,5`],
    ['1,000', `${semicolons[0]}\nm;t;1;1,5;0,002;1,000;5`],
  ])('rejects a token count of %s', async (count, text) => {
    await expect(observations('a.csv', text)).rejects.toThrow(
      `line 2: context_tokens ${count} may be thousands or a fraction`,
    );
  });

  it('accepts a token count with one decimal, as pandas writes it', async () => {
    expect(await observations('a.csv', `${plain[0]}\nm,t,1,1.500,0.002,100.0,5`)).toMatchObject([{ tokens: 105 }]);
  });

  it('rejects a duplicate key in JSON lines', async () => {
    const row = '{"model":"m","task":"t","success":true,"latency_s":1';
    await expect(observations('a.jsonl', `${row}}\n${row},"success":false}`)).rejects.toThrow(
      /"success" twice at line 2/,
    );
  });
});
