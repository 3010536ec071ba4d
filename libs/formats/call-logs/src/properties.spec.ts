/** Writes random calls in random dialects. The reader must return the same calls, or name an ambiguity. */
import { gzipSync } from 'node:zlib';
import { taskSchema } from '@secagg/schema/internal/signal/key';
import * as fc from 'fast-check';
import { collectCalls, readLog, withLog } from '../test/read-log';
import { LogError } from '.';

const pad = (value: number): string => String(value).padStart(2, '0');
const formatClock = (date: Date): string => date.toISOString().slice(11, 19);
const formatIn = (locale: string, options?: Intl.DateTimeFormatOptions) => {
  const format = new Intl.DateTimeFormat(locale, { timeZone: 'UTC', timeStyle: 'medium', ...options });
  return (date: Date): string => format.format(date);
};
const formatWithOffset = (minutes: number, offset: string) => (date: Date) =>
  `${new Date(date.getTime() + minutes * 60_000).toISOString().slice(0, 19).replace('T', ' ')}${offset}`;

const CERTAIN_TIMES: readonly ((date: Date) => string)[] = [
  (date) => date.toISOString(),
  (date) => date.toUTCString(),
  (date) => date.toString(),
  (date) => date.toISOString().replace(/[-:]|\.000/g, ''),
  (date) => String(date.getTime()),
  (date) => String(date.getTime() / 1000),
  (date) => (date.getTime() / 86_400_000 + 25_569).toFixed(10),
  formatWithOffset(330, '+05:30'),
  formatWithOffset(-480, ' -0800 PST'),
  formatWithOffset(60, '+01'),
  formatIn('en-US', { dateStyle: 'full' }),
  formatIn('en-GB', { dateStyle: 'medium' }),
  formatIn('de-DE', { dateStyle: 'medium' }),
  formatIn('ja-JP', { dateStyle: 'medium' }),
];
const UNCERTAIN_TIMES: readonly ((date: Date) => string)[] = [
  formatIn('en-US', { dateStyle: 'short' }),
  formatIn('en-GB', { dateStyle: 'short' }),
  (date) => `${pad(date.getUTCFullYear() % 100)}-${date.toISOString().slice(5, 10)} ${formatClock(date)}`,
];

const name = fc
  .string({ unit: 'grapheme', minLength: 1, maxLength: 8 })
  .filter((text) => text === text.trim() && taskSchema.safeParse(text).success && !text.includes('\uFEFF'));
const calls = fc.array(
  fc.record({
    task: name,
    success: fc.boolean(),
    latencyUs: fc.oneof(
      fc.nat(9e6),
      fc.nat(9000).map((ms) => 1000 * ms),
    ),
    tokens: fc.oneof(fc.nat(2e6), fc.constantFrom(1000, 1500)),
    second: fc.integer({ min: 1e9, max: 2e9 }),
  }),
  { minLength: 1, maxLength: 6 },
);
const createDialects = (times: typeof CERTAIN_TIMES, locales: readonly string[]) =>
  fc.record({
    delimiter: fc.constantFrom(',', ';', '\t', '|'),
    lineEnd: fc.constantFrom('\n', '\r\n', '\r'),
    booleans: fc.constantFrom(['0', '1'], ['False', 'True'], ['no', 'YES'], ['f', 't'], ['failure', 'success']),
    formatTime: fc.constantFrom(...times),
    locale: fc.constantFrom(...locales),
    latency: fc.constantFrom(
      ['latency_s', 1e6, ''] as const,
      ['Latency (ms)', 1e3, ''] as const,
      ['latency', 1e3, ' ms'] as const,
    ),
    isCompressed: fc.boolean(),
  });

type Calls = typeof calls extends fc.Arbitrary<infer T> ? T : never;
type Dialect = ReturnType<typeof createDialects> extends fc.Arbitrary<infer T> ? T : never;

function writeTable(rows: Calls, dialect: Dialect): Uint8Array {
  const { delimiter, lineEnd, booleans, formatTime, locale, latency, isCompressed } = dialect;
  const [heading, divisor, unit] = latency;
  const formatNumber = (value: number): string =>
    locale === '' ? String(value) : value.toLocaleString(locale, { maximumFractionDigits: 6 });
  const cells = rows.map(({ task, success, latencyUs, tokens, second }) => [
    formatTime(new Date(1000 * second)),
    'm',
    task,
    booleans[Number(success)],
    formatNumber(latencyUs / divisor) + unit,
    formatNumber(tokens),
  ]);
  const lines = [['Time', 'Model', 'Task', 'Success', heading, 'Tokens'], ...cells].map((line) =>
    line.map((cell) => `"${cell.replaceAll('"', '""')}"`).join(delimiter),
  );
  const bytes = Buffer.from(lines.join(lineEnd));
  return isCompressed ? gzipSync(bytes) : bytes;
}

const listExpected = (rows: Calls): object[] =>
  rows.map(({ task, success, latencyUs, tokens, second }) => ({
    observation: { model: 'm', task, success, latency_s: expect.closeTo(latencyUs / 1e6, 9), tokens },
    timeMs: 1000 * second,
  }));

it('reads every unambiguous dialect', () =>
  fc.assert(
    fc.asyncProperty(calls, createDialects(CERTAIN_TIMES, ['']), async (rows, dialect) => {
      // Another delimiter makes a number such as 1.234 ambiguous, unless the file also has one such as 0.5.
      const all = [...rows, { ...rows[0], latencyUs: 500 }];
      expect((await readLog(writeTable(all, dialect))).calls).toEqual(listExpected(all));
    }),
  ));

it('never misreads a dialect that can be ambiguous', () => {
  const dialects = createDialects(
    [...CERTAIN_TIMES.slice(0, 1), ...UNCERTAIN_TIMES],
    ['en-US', 'en-IN', 'de-DE', 'de-CH', 'fr-FR'],
  )
    // A spreadsheet with decimal commas uses another delimiter.
    .filter(({ locale, delimiter }) => locale !== 'de-DE' || delimiter !== ',');
  return fc.assert(
    fc.asyncProperty(calls, dialects, (rows, dialect) =>
      withLog(writeTable(rows, dialect), undefined, async (log) => {
        const first = await collectCalls(log).catch((error: Error) => error);
        if (first instanceof Error) return expect(first.message).toMatch(/ is ambiguous in line \d+: .* can mean /);
        expect(first.calls).toEqual(listExpected(rows));
        expect(await collectCalls(log)).toEqual(first);
      }),
    ),
    { numRuns: 300 },
  );
});

it('accounts for every row of arbitrary cells, or rejects the file', () => {
  const cell = fc.oneof(
    fc.constantFrom('1', '0', '1.5', '', '2026-01-31'),
    fc.string({ unit: fc.constantFrom(...'019.,:/-+ eTZ%$ms') }),
  );
  const row = fc.tuple(fc.constantFrom('1', 'no', 'x'), cell, cell, cell, cell);
  return fc.assert(
    fc.asyncProperty(fc.array(row, { maxLength: 3 }), async (rows) => {
      const lines = [
        'model;success;latency_s;cost_usd;tokens;time',
        'm;1;1;;;',
        ...rows.map((cells) => `m;${cells.join(';')}`),
      ];
      const result = await readLog(lines.join('\n')).catch((error: Error) => error);
      if (result instanceof Error) return expect(result).toBeInstanceOf(LogError);
      expect(result.account).toMatchObject({ rows: rows.length + 1, counted: result.calls.length });
      expect(result.calls.filter(({ timeMs }) => Number.isNaN(timeMs))).toEqual([]);
    }),
    { numRuns: 300 },
  );
});
