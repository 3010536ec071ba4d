import { type LoggedCall } from '@secagg/call-logs';
import * as fc from 'fast-check';
import { CallIds } from './call-ids';

/** So few values make many rows identical. */
const call: fc.Arbitrary<LoggedCall> = fc.record({
  timeMs: fc.nat(5),
  observation: fc.record({
    model: fc.constantFrom('m', 'n'),
    task: fc.constant('t'),
    success: fc.boolean(),
    latency_s: fc.constantFrom(1, 2),
  }),
});
const log = fc.array(call, { maxLength: 80, size: 'max' });

function listIds(calls: readonly LoggedCall[]): string[] {
  const ids = new CallIds();
  return calls.map((logged) => ids.identify(logged).id);
}
const select = (calls: readonly LoggedCall[], from: number, to: number): LoggedCall[] =>
  calls.filter(({ timeMs = 0 }) => timeMs >= from && timeMs <= to);

it('gives overlapping exports one id for each call, in any order', () =>
  fc.assert(
    fc.property(log, fc.nat(5), fc.nat(5), (calls, end, overlap) => {
      const exports = [select(calls, 0, end), select(calls, end + 1 - overlap, 5).reverse()];
      expect(new Set(exports.flatMap(listIds)).size).toBe(calls.length);
    }),
  ));

it('gives each call one id if every export numbers its rows from 1', () =>
  fc.assert(
    fc.property(log, fc.nat(5), fc.nat(5), (calls, end, overlap) => {
      const exports = [select(calls, 0, end), select(calls, end + 1 - overlap, 5)].map((rows) =>
        rows.map((row, index) => ({ ...row, observation: { ...row.observation, id: String(index + 1) } })),
      );
      expect(new Set(exports.flatMap(listIds)).size).toBe(calls.length);
    }),
  ));

it('treats the files of a directory as separate exports', () =>
  fc.assert(
    fc.property(log, (calls) => {
      const files = ['a', 'b'].flatMap((file) => calls.map((logged) => ({ ...logged, file })));
      expect(new Set(listIds(files)).size).toBe(calls.length);
    }),
  ));

it('retains the ids if a later export adds scores and costs', () =>
  fc.assert(
    fc.property(log, (calls) => {
      const later = calls.map((logged) => ({
        ...logged,
        observation: { ...logged.observation, quality: 1, cost_usd: 2 },
      }));
      expect(listIds(later)).toEqual(listIds(calls));
    }),
  ));

it("prefers a row's own id", () =>
  expect(listIds([{ timeMs: 1, observation: { id: 'a', model: 'm', task: 't', success: true } }])).toEqual(['a']));
