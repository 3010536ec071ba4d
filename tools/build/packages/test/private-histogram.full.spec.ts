/** Tests the CSV reader and the statistics of examples/private-histogram. examples.full.spec.ts runs the whole example. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { workspace } from './examples';

const directory = mkdtempSync(join(tmpdir(), 'secagg-histogram-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** Calls a function in a child process, because Jest does not load ES modules. */
function call(module: string, name: string, ...args: unknown[]): unknown {
  const code = `import('./${module}.mjs').then((m) => console.log(JSON.stringify(m.${name}(...${JSON.stringify(args)}))))`;
  const cwd = join(workspace, 'examples/private-histogram');
  return JSON.parse(execFileSync(process.execPath, ['-e', code], { cwd, encoding: 'utf8', stdio: 'pipe' }));
}

describe('readColumn', () => {
  function read(contents: string | Buffer, locale: string): unknown {
    const file = join(directory, 'input.csv');
    writeFileSync(file, contents);
    return call('read-column', 'readColumn', file, 'Durée', locale);
  }

  it.each([
    ['a byte order mark and quoted line breaks', '\uFEFFDurée,Note\r\n"1,250.5","a,""b""\nc"\r\n7,\r\n', 'en-US'],
    ['quotes around every cell', '"Id","durée "\n"1","$1,250.50 "\n"2","7"', 'en-US'],
    ['semicolons', 'Id;Durée\r\n1;1.250,50 €\r\n2;7\r\n', 'de-DE'],
    ['tabs', 'Id\tDurée\r\n1\t1\u202F250,5\r\n2\t7\r\n', 'fr-FR'],
    ['a single column with decimal commas', 'Durée\r1250,5\r7\r', 'de-DE'],
    ['a declared separator and exponents', 'sep=|\nId|Durée\n1|1.2505E+03\n2|7\n', 'en-GB'],
  ])('reads %s', (_, contents, locale) => expect(read(contents, locale)).toEqual({ values: [1250.5, 7], empty: 0 }));

  it('reads the minus sign that Swedish spreadsheets write', () =>
    expect(read('Durée\n\u22121 250,5\n', 'sv-SE')).toEqual({ values: [-1250.5], empty: 0 }));

  it('does not count empty cells as zeros', () =>
    expect(read('Id,Durée\n1,0\n2,\n,\n3\n', 'en-US')).toEqual({ values: [0], empty: 3 }));

  it.each([
    ['a formula error', 'Durée\n1\n#N/A\n', 'line 3: expected a number'],
    ["another locale's number", 'Durée\n1,5\n', 'line 2: expected a number such as -1,234.5 for the locale en-US'],
    ['a row with too many cells', 'Id,Durée\n1,1,250\n', 'line 2'],
    ['Windows-1252', Buffer.from('Durée\n1\n', 'latin1'), 'is not saved as UTF-8'],
    ['UTF-16', Buffer.from('\uFEFFDurée\n1\n', 'utf16le'), 'is not saved as UTF-8'],
    ['a row of totals', 'Id,Durée\n1,2\n2,3\nTotal,5\n', 'line 4: remove the row of totals'],
    ['a missing column', 'Id,Time\n1,2\n', 'no column "Durée"'],
  ])('rejects %s', (_, contents, message) => expect(() => read(contents, 'en-US')).toThrow(message));
});

it('adds every value to exactly one bin', () =>
  expect(call('histogram', 'countValues', [-1e300, 249.9, 250, 9999, 10_000, 1e300])).toEqual([
    2, 1, 0, 0, 0, 0, 0, 0, 1, 2,
  ]));

describe('describeQuantile', () => {
  const estimate = (share: number, error: number) =>
    call('histogram', 'describeQuantile', [-10, 410, 500, 0, 0, 0, 0, 0, 0, 100], share, error);

  it('interpolates without discarding negative counts', () => expect(estimate(0.5, 1)).toMatch(/^about 550,/));
  it('gives only a bound in an open bin', () => expect(estimate(0.95, 1)).toBe('10000 or more'));
  it('withholds a quantile that is mostly noise', () => expect(estimate(0.95, 10)).toMatch(/^withheld/));
});
