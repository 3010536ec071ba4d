import { findTarget } from '../../test/support/secagg';
import { buildReport } from './finding';
import { checkVersions } from './versions';

const check = (node: string, time: string) => checkVersions('operator', node, Date.parse(time));

it.each([
  ['20.19.0', '2027-01-04', true],
  ['22.22.0', '2027-04-30T23:59Z', false],
  ['22.22.0', '2027-05-01', true],
  ['24.21.0', '2027-05-01', false],
  ['25.9.0', '2027-01-04', true],
  ['40.0.0', '2040-01-01', false],
])('for Node.js %s on %s, advises an upgrade: %s', (node, time, isAdvised) => {
  expect(check(node, time)).toMatchObject({ check: 'versions', state: 'ok', detail: expect.stringContaining(node) });
  expect('action' in check(node, time)).toBe(isAdvised);
});

it('prints a note with the date, and does not fail', () => {
  const { json, text, failure } = buildReport(findTarget(), [check('20.19.0', '2027-01-04')]);
  expect(text).toMatch(/^note +versions: .*Node 20\.19\.0.* no security fixes since 2026-04-30\n +-> install/);
  expect([json?.well, failure]).toEqual([true, undefined]);
});
