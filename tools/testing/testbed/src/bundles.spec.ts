import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOutdatedBundles } from './bundles';

const HOUR_S = 3600;
let cache: string;

beforeEach(() => {
  cache = mkdtempSync(join(tmpdir(), 'secagg-bundles-'));
});
afterEach(() => rmSync(cache, { recursive: true }));

/** Dates the bundle in 1970, so that the test's clock is far ahead of it. */
function createBundle(name: string, hours: number): string {
  const path = join(cache, name);
  mkdirSync(path);
  utimesSync(path, hours * HOUR_S, hours * HOUR_S);
  return path;
}

it.each([
  ['retains an old bundle of the current sources', 'as-shipped-2', 1, true],
  ['retains a recent bundle of earlier sources', 'as-shipped-1', 9.5, true],
  ['removes an old bundle of earlier sources', 'as-shipped-1', 8, false],
])('%s', (_, name, hours, isRetained) => {
  createBundle(name, hours);
  removeOutdatedBundles(createBundle('unchecked-2', 10), '2');
  expect(readdirSync(cache).sort()).toEqual([...(isRetained ? [name] : []), 'unchecked-2']);
});
