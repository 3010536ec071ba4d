import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { replaceSecret } from '../base/files';
import { FleetDirectory } from '../fleet-directory/fleet-directory';
import { readNodeSettings, writeNodeSettings } from '../node/node-directory';
import { shareTrialToken } from './trial-token';

let fleet: FleetDirectory;
const readToken = (...names: string[]): string => readFileSync(fleet.at(...names, 'token.key'), 'utf8');

beforeEach(() => {
  fleet = new FleetDirectory(mkdtempSync(join(tmpdir(), 'secagg-trial-token-')));
});
afterEach(() => rmSync(fleet.path, { recursive: true }));

it('gives every new node the same token', () => {
  expect(['a', 'b'].map((id) => shareTrialToken(fleet, id))).toEqual([false, false]);
  expect([readToken('nodes', 'a'), readToken('nodes', 'b')]).toEqual([readToken(), readToken()]);
});

it('adds the token to an open node, and reports that once', () => {
  writeNodeSettings(fleet.at('nodes', 'a'), { port: 8500 });
  expect([shareTrialToken(fleet, 'a'), shareTrialToken(fleet, 'a')]).toEqual([true, false]);
  expect(readNodeSettings(fleet.at('nodes', 'a'))).toEqual({ port: 8500, tokenFile: 'token.key' });
  expect(readToken('nodes', 'a')).toBe(readToken());
});

it.each([{ tokenFile: 'token.key' }, { tokenFile: 'other.key' }, { token: 'own' }])('retains %j', (settings) => {
  replaceSecret(fleet.at('nodes', 'a', 'token.key'), Buffer.from('own'));
  writeNodeSettings(fleet.at('nodes', 'a'), settings);
  expect(shareTrialToken(fleet, 'a')).toBe(false);
  expect([readNodeSettings(fleet.at('nodes', 'a')), readToken('nodes', 'a')]).toEqual([settings, 'own']);
});
