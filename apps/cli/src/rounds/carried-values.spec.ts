import { type PublishedSignal } from '@secagg/client';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { simulateSmallFleet } from '@secagg/fixtures/small-fleet';
import { formatPooledCsv, formatResultCsv } from './result-csv';
import { formatResultTable } from './result-output';

const stored = { signal: { cluster_hash: 'ab' }, privacy: { unit: 'request' } } as PublishedSignal;
const rounds = simulateSmallFleet(35);
const layout = { fields: rounds[0].layout.fields, max_requests_per_router: 50_000 };
const latest = serveSignal(stored, rounds.slice(0, 1));
const findLine = (text: string, start: string): string => text.split('\n').find((line) => line.includes(start)) ?? '';

it.each([
  ['daily:chat', /[\d)]\s*$/],
  ['weekly-scores:chat', /[\d)] +quality 29 Jan to 5 Feb$/],
  ['weekly:chat', / 29 Jan to 5 Feb, quality 8 Jan to 5 Feb$/],
  ['monthly:chat', / 8 Jan to 5 Feb$/],
])('ends the row of %s with its carried days', (key, end) => {
  expect(findLine(formatResultTable(latest, layout), key)).toMatch(end);
});

it('has no such column, but suggests more rounds, between two attempts', () => {
  const table = formatResultTable(serveSignal(stored, rounds.slice(1, 2)), layout);
  expect([table.includes('Carried'), table.includes('--rounds 28')]).toEqual([false, true]);
});

it('does not report a dated value as decrypted in only some rounds', () => {
  expect(formatResultTable(serveSignal(stored, rounds.slice(2, 9)), layout)).not.toContain('Only some rounds');
});

it('appends the spans to the CSV, and leaves those of a withheld value empty', () => {
  const csv = formatResultCsv([latest]);
  const [start, end] = ['2026-01-08T00:00:00.000Z', '2026-02-05T00:00:00.000Z'];
  expect(findLine(csv, '"monthly","chat"').split(',').slice(35)).toEqual([start, end, '28', '', '', '']);
  expect(findLine(csv, '"weekly","chat"').split(',').slice(37)).toEqual(['7', start, end, '28']);
});

it('leaves the columns of a pooled CSV in their positions', () => {
  const headings = formatPooledCsv(latest).split('\n')[0].split(',');
  expect(headings.slice(35, 39)).toEqual(['pooled_rounds', 'first_round', 'first_time', 'requests_from']);
});
