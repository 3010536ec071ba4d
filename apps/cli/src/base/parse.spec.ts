/** Tests input as users type it, and as chat apps and editors alter it. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { json, secagg } from '../../test/support/secagg';
import { FleetDirectory } from '../fleet-directory/fleet-directory';
import { list, publicKey, time, parseText } from './parse';

it.each(['"eu"', '\u201ceu\u201d', 'eu ', '\u00a0eu', 'eu\u200b'])(
  'rejects surrounding quotes or white space in %j',
  (text) => expect(() => parseText(text)).toThrow(/quotes|white space/),
);

it.each(['a;b', 'a,b; c', 'a\uFF0Cb', 'a\uFF1Bb', 'a\u3001b'])('rejects the separator in the list %j', (text) =>
  expect(() => list(text)).toThrow('separated by ordinary commas'),
);

it('expands a leading ~/ to the home directory', () => {
  expect(parseText('~/fleet')).toBe(join(homedir(), 'fleet'));
  expect(parseText('a~/b')).toBe('a~/b');
});

it('accepts public keys in upper case', () =>
  expect(publicKey('AB'.repeat(32))).toEqual(new Uint8Array(32).fill(0xab)));

it('accepts only ISO 8601 times', () => {
  expect(time('2026-12-05')).toBe(Date.UTC(2026, 11, 5));
  expect(time('2026-12-05T12:00:00+01:00')).toBe(Date.UTC(2026, 11, 5, 11));
  for (const text of ['05.12.2026', '7', '2026-02-30', '12/05/2026']) expect(() => time(text)).toThrow('ISO 8601');
});

describe('on the command line', () => {
  let folder: string;
  const dir = () => ['--dir', join(folder, 'fleet')];
  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'secagg-typed-'));
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--dev', ...dir());
  });
  afterEach(() => rmSync(folder, { recursive: true }));
  const clusters = () => Object.keys(new FleetDirectory(join(folder, 'fleet')).record().clusters);

  it.each(['\u2014', '\u2013', '-\u2013'])('suggests the intended option for the long dash %s', async (dash) =>
    expect(await secagg('cluster', 'add-model', 'gpt-6', `${dash}cluster`, 'eu', ...dir())).toMatchObject({
      status: 2,
      err: expect.stringContaining('use --cluster') as string,
    }),
  );

  it('rejects a look-alike cluster name unless --new is given', async () => {
    const policy = (...args: string[]) =>
      secagg('fleet', 'policy', '--models', 'm', '--members', 'a', ...args, ...dir());
    expect((await policy('--cluster', 'eu ')).status).toBe(2);
    expect(await policy('--cluster', 'EU')).toMatchObject({
      status: 1,
      err: expect.stringContaining('a cluster named eu already exists') as string,
    });
    expect(clusters()).toEqual(['eu']);
    expect((await policy('--cluster', 'EU', '--new')).status).toBe(0);
    expect((await policy('--cluster', 'us')).status).toBe(0);
    expect(clusters()).toEqual(['eu', 'EU', 'us']);
  });

  it('suggests a similar name for an unknown party', async () => {
    await json('fleet', 'issue', 'router-1', '--roles', 'router', ...dir());
    await json('fleet', 'roster', ...dir());
    const { err } = await secagg('fleet', 'roster', '--revoke', 'roter-1', ...dir());
    expect(err).toContain('do you mean router-1?');
  });

  it('uses the fleet directory in SECAGG_FLEET_DIR for every command', async () => {
    process.env.SECAGG_FLEET_DIR = join(folder, 'fleet');
    try {
      expect(await json('fleet', 'show', '--json')).toMatchObject({ fleet: 'acme' });
      expect(await json('fleet', 'roster')).toMatchObject({ version: 1 });
      expect(await json('fleet', 'freshness', 'show')).toMatchObject({ statement: { roster: 1 } });
    } finally {
      delete process.env.SECAGG_FLEET_DIR;
    }
    expect(existsSync('fleet')).toBe(false);
  });

  it('uses the URL set by fleet coordinator', async () => {
    const invite = () => secagg('routers', 'list', ...dir());
    expect((await invite()).err).toContain('no coordinator is configured');
    await json('fleet', 'coordinator', await claimUnreachableUrl(), ...dir());
    expect((await invite()).err).toContain('unavailable');
  });
});
