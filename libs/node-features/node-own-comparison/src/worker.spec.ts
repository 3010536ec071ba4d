import { type KnownRound } from '@secagg/node-feature/core-types';
import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { openOwnComparison } from './worker';

const layout = { keys: ['m:chat'], fields: defaultFields(), max_requests_per_router: 10 } as RoundLayout;
const request = { model: 'm', task: 'chat', success: true, latency_s: 1 };
const sumRequests = (length: number): Float64Array =>
  accumulate(
    layout,
    Array.from({ length }, () => request),
  ).vector;

type Comparison = ReturnType<typeof openOwnComparison>;

function open(copies: { core?: Float64Array | undefined; retained?: Float64Array }, isOurs = true): Comparison {
  const source = { kind: 'sums', layout, sums: sumRequests(10), noiseVariance: 0 };
  const rounds = [{ round: 1, timeMs: 0, participants: 2, layout, source, isOurs } as unknown as KnownRound];
  const host = { listRounds: () => ({ rounds, totals: [] }), readContribution: () => copies.core };
  return openOwnComparison(host, () => copies.retained);
}

const countRequests = ({ jobs }: Comparison): number | undefined => jobs.readOwnSuccess(1).models.at(0)?.requests;

it("prefers another feature's copy of the node's part", () =>
  expect(countRequests(open({ core: sumRequests(2), retained: sumRequests(3) }))).toBe(3));

it("falls back on the core's copy", () => expect(countRequests(open({ core: sumRequests(2) }))).toBe(2));

it('ignores a round that excluded the node', () =>
  expect(countRequests(open({ core: sumRequests(2), retained: sumRequests(3) }, false))).toBeUndefined());

it("discards cached values when the node's part expires", () => {
  const copies: Parameters<typeof open>[0] = { core: sumRequests(2) };
  const comparison = open(copies);
  expect(countRequests(comparison)).toBe(2);
  copies.core = undefined;
  expect(comparison.deleteExpiredChunk?.(0)).toBe(true);
  expect(countRequests(comparison)).toBeUndefined();
});
