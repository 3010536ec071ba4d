import { parseCompareOptions, runCompare } from './command';

afterEach(() => jest.restoreAllMocks());

it('runs on generated answers without --data', () => {
  const table = jest.spyOn(console, 'table').mockImplementation(() => undefined);
  expect(runCompare(parseCompareOptions(['--seeds', '1', '--requests', '400']))).toBe(0);
  expect(table.mock.calls[0][0]).toHaveProperty('coder');
});
