import { resolve } from 'node:path';
import { readEffectiveSettings } from './effective-settings';

const setVariables = (variables: Record<string, string>) => jest.replaceProperty(process, 'env', variables);

beforeEach(() => setVariables({}));
afterEach(() => jest.restoreAllMocks());

it.each([
  ['prefers a variable to the file', '20', 20],
  ['treats an empty variable as unset', '', 10],
  ['ignores a variable that is not a number', 'many', 10],
])('%s', (_, variable, expected) => {
  setVariables({ SECAGG_MAX_OBSERVATIONS: variable });
  expect(readEffectiveSettings({ maxObservations: 10 }).maxObservations).toBe(expected);
});

it('omits an invalid value, and retains the others', () => {
  const { maxObservations, port } = readEffectiveSettings({ maxObservations: -1, port: '9000' });
  expect([maxObservations, port]).toEqual([undefined, 9000]);
});

it("resolves a path in the file against the node's directory", () => {
  expect(readEffectiveSettings({ tokenFile: 'a.key' }, 'berlin').tokenFile).toBe(resolve('berlin/a.key'));
});

it('resolves a path in a variable against the working directory', () => {
  setVariables({ SECAGG_TOKEN_FILE: 'b.key' });
  expect(readEffectiveSettings({ tokenFile: 'a.key' }, 'berlin').tokenFile).toBe(resolve('b.key'));
});

it('leaves the given settings unchanged', () => {
  const settings = { tokenFile: 'a.key', port: '9000' };
  readEffectiveSettings(settings, 'berlin');
  expect(settings).toEqual({ tokenFile: 'a.key', port: '9000' });
});
