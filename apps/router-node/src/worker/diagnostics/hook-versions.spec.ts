import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { HookVersions, MIN_HOOK_VERSION } from './hook-versions';

const MINUTE_MS = 60_000;
const withVersion = (version: string) => ({ secagg: { hook_version: version } });
const OUTDATED = withVersion('0.18.0');
const CURRENT = withVersion(MIN_HOOK_VERSION);
const PLAIN_LOG = { response_cost_failure_debug_info: null };

let hooks: HookVersions;
beforeEach(() => (hooks = new HookVersions()));
const isReported = (minutes: number): boolean => hooks.check(minutes * MINUTE_MS).length > 0;

it('requires the version that the shipped hook states', () => {
  const hook = readFileSync(join(__dirname, '../../../../../deploy/litellm/secagg_router.py'), 'utf8');
  expect(/^HOOK_VERSION = "(.+)"/m.exec(hook)?.[1]).toBe(MIN_HOOK_VERSION);
});

it.each([
  ['an earlier version', withVersion('0.9.0')],
  ['an invalid version', withVersion('latest')],
])('reports %s', (_, report) => {
  hooks.add(report, 0);
  expect(isReported(0)).toBe(true);
});

it.each([
  ['the current hook', CURRENT],
  ['a later hook', withVersion('0.100.0')],
  ["LiteLLM's log", PLAIN_LOG],
  ['another gateway', { secagg: { ranking_id: 'private' } }],
])('does not report %s', (_, report) => {
  hooks.add(report, 0);
  expect(isReported(0)).toBe(false);
});

describe('after a report of an outdated hook', () => {
  beforeEach(() => hooks.add(OUTDATED, 0));

  it('clears after ten minutes if a current hook has reported', () => {
    hooks.add(CURRENT, MINUTE_MS);
    expect([9, 10].map(isReported)).toEqual([true, false]);
  });

  it("clears after a day if only LiteLLM's log has arrived", () => {
    hooks.add(PLAIN_LOG, MINUTE_MS);
    expect([1439, 1440].map(isReported)).toEqual([true, false]);
  });

  it('remains while another proxy still uses that hook', () => {
    hooks.add(CURRENT, MINUTE_MS);
    hooks.add(OUTDATED, 8 * MINUTE_MS);
    hooks.add(CURRENT, 9 * MINUTE_MS);
    expect(isReported(17)).toBe(true);
  });
});
