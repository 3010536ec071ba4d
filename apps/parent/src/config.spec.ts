import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readSettings } from '@secagg/host/settings/read-settings';
import { configSchema } from './config';

const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-config-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const east = {
  fleet: 'east',
  cluster: 'ab'.repeat(16),
  coordinatorUrl: 'https://east.example.org',
  authorityKey: 'cd'.repeat(32),
};
const read = (cohorts: object[]) => {
  const path = join(directory, 'parent.json');
  writeFileSync(path, JSON.stringify({ dataDir: 'data', identityKeyFile: 'parent.key', cohorts }));
  return readSettings(configSchema, { SECAGG_CONFIG: path }).config;
};

it('parses the cohorts and their authority keys', () => {
  const { cohorts, totalEveryMs } = read([east, { ...east, fleet: 'west' }]);
  expect(cohorts.map(({ fleet, authorityKey }) => [fleet, authorityKey[0], authorityKey.length])).toEqual([
    ['east', 0xcd, 32],
    ['west', 0xcd, 32],
  ]);
  expect(totalEveryMs).toBe(3_600_000);
});

it.each([
  ['an empty cohort list', [], 'cohorts: '],
  ['a duplicate fleet', [east, east], 'cohorts: a fleet is listed twice'],
  ['a malformed key', [{ ...east, authorityKey: 'authority.pub' }], 'cohorts.0.authorityKey: must be the 64'],
  ['an invalid URL', [{ ...east, coordinatorUrl: 'east' }], 'cohorts.0.coordinatorUrl: must be a URL'],
])('rejects %s', (_, cohorts, problem) => {
  expect(() => read(cohorts)).toThrow(problem);
});

it("rejects a cohort's token unless the parent requires one too", () => {
  const east = {
    fleet: 'east',
    cluster: 'ab'.repeat(32),
    coordinatorUrl: 'https://east.example.org',
    authorityKey: 'cd'.repeat(32),
    tokenFile: '/keys/east',
  };
  const given = { dataDir: 'data', identityKeyFile: 'parent.key', cohorts: [east] };
  expect(configSchema.safeParse(given).error?.issues).toMatchObject([{ path: ['tokenFile'] }]);
  expect(configSchema.safeParse({ ...given, tokenFile: '/keys/own' }).success).toBe(true);
});
