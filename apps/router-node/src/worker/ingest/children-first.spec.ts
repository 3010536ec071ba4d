import { type IncomingRow } from '@secagg/gateway-formats/rows';
import { orderChildrenFirst } from './children-first';

const SCORE: IncomingRow = { kind: 'score', request: ['id:1'], quality: 1 };

const createSpan = (span: string, parent?: string, trace = 't'): IncomingRow => ({
  kind: 'observation',
  observation: { model: 'm', task: 'general', success: true, latency_s: 1 },
  nesting: { place: { trace, span, parent, start: 0, end: 1 }, evidence: 'answer' },
});

const orderIndexes = (rows: readonly IncomingRow[]): number[] =>
  orderChildrenFirst(rows.map((row, index) => ({ row, index }))).map(({ index }) => index);

it('retains the order of siblings, scores and other traces', () => {
  const descendants = [createSpan('b', 'a'), createSpan('c', 'a'), createSpan('d', 'b')];
  const rows = [SCORE, createSpan('a'), SCORE, createSpan('b', 'a', 'other'), ...descendants];
  expect(orderIndexes(rows)).toEqual([0, 6, 4, 5, 1, 2, 3]);
});

it('returns each row once if ids repeat or form cycles', () => {
  const rows = [createSpan('a', 'b'), createSpan('b', 'a'), createSpan('a', 'b'), createSpan('c', 'c')];
  expect(orderIndexes(rows).sort((a, b) => a - b)).toEqual([0, 1, 2, 3]);
});

it('reverses a chain that is deeper than the call stack', () => {
  const rows = Array.from({ length: 20_000 }, (_, i) => createSpan(String(i + 1), String(i)));
  expect(orderIndexes(rows)).toEqual([...rows.keys()].reverse());
});
