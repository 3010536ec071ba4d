import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { readConfig } from '../test/support/read-config';
import { named } from './config';
import { observationSettings } from './worker/messages';

const needed = {
  SECAGG_ID: 'router-1',
  SECAGG_CLUSTER: 'abcdef0123456789',
  SECAGG_COORDINATOR_URL: 'https://coordinator.example:8400',
  SECAGG_DATA_DIR: '/var/lib/secagg',
  SECAGG_IDENTITY_KEY_FILE: '/etc/secagg/identity.key',
  SECAGG_AUTHORITY_KEY_FILE: '/etc/secagg/authority.pub',
};

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-config-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

const file = (content: unknown): string => {
  const path = join(directory, 'config.json');
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  return path;
};
const catchConfigError = (environment: Record<string, string>): string => {
  try {
    readConfig(environment);
  } catch (error) {
    if (error instanceof ConfigError) return error.message;
    throw error;
  }
  throw new Error('the configuration was accepted');
};

describe('a node without a token', () => {
  const OPEN = ['::', '0.0.0.0', '0', '192.0.2.1', '::ffff:192.0.2.1', 'node', '127.0.0.1.invalid', 'a.localhost'];
  const LOCAL = ['127.0.0.1', '127.0.0.2', '::1', '0:0:0:0:0:0:0:1', '::ffff:127.0.0.1', 'localhost', 'LocalHost'];
  const open = { ...needed, SECAGG_HOST: '::' };

  it.each(OPEN)('rejects the host %s, and names every fix', (host) => {
    expect(catchConfigError({ ...needed, SECAGG_HOST: host })).toMatch(
      /^host \(SECAGG_HOST\): .*SECAGG_TOKEN_FILE.*127\.0\.0\.1.*SECAGG_UNSAFE_NO_TOKEN/,
    );
  });

  it.each(LOCAL)('accepts the host %s', (host) => {
    expect(readConfig({ ...needed, SECAGG_HOST: host }).host).toBe(host);
  });

  it.each([
    ['SECAGG_TOKEN', 'a-token-of-sufficient-length'],
    ['SECAGG_TOKEN_FILE', '/etc/secagg/token.key'],
    ['SECAGG_SOCKET_PATH', '/run/node.sock'],
    ['SECAGG_UNSAFE_NO_TOKEN', 'true'],
  ])('accepts any host once %s is set', (name, value) => {
    expect(readConfig({ ...open, [name]: value }).host).toBe('::');
  });

  it('does not count an empty token', () => {
    expect(catchConfigError({ ...open, SECAGG_TOKEN: '', SECAGG_TOKEN_FILE: '' })).toContain('without a token');
    expect(catchConfigError({ ...open, SECAGG_CONFIG: file({ token: '' }) })).toContain('without a token');
  });
});

describe('configuration', () => {
  it('limits spending and verifies the fleet by default', () => {
    expect(readConfig(needed)).toMatchObject({ maxCostRatio: 2, fleetAdvice: 'verify' });
  });

  it('defaults to a window budget and requires unit request for event', () => {
    expect(readConfig(needed).budgetProtects).toBe('window');
    expect(readConfig({ ...needed, SECAGG_BUDGET_PROTECTS: 'event' }).budgetProtects).toBe('event');
    expect(catchConfigError({ ...needed, SECAGG_BUDGET_PROTECTS: 'event', SECAGG_PRIVACY_UNIT: 'router' })).toMatch(
      /SECAGG_BUDGET_PROTECTS.*a router takes part in every round/,
    );
    expect(catchConfigError({ ...needed, SECAGG_BUDGET_PROTECTS: 'user' })).toContain('SECAGG_BUDGET_PROTECTS');
  });

  it('requires the settings of a fleet only if the node is not standalone', () => {
    const { SECAGG_CLUSTER: _cluster, SECAGG_COORDINATOR_URL: _url, SECAGG_AUTHORITY_KEY_FILE: _key, ...own } = needed;
    expect(readConfig({ ...own, SECAGG_STANDALONE: 'true' }).standalone).toBe(true);
    expect(catchConfigError({ ...own, SECAGG_DATA_DIR: '' }).match(/is missing/g)).toHaveLength(4);
    expect(catchConfigError({ ...needed, SECAGG_STANDALONE: 'true' }).match(/must not be set/g)).toHaveLength(3);
  });

  it('defaults to loopback, required noise and per-request privacy', () => {
    expect(readConfig(needed)).toMatchObject({
      host: '127.0.0.1',
      port: 8500,
      unsafeNoNoise: false,
      privacyUnit: 'request',
      budgetRho: 1.06,
      maxRoundRho: 0.1,
    });
  });

  it('lets the environment override the file', () => {
    const path = file({ id: 'router-9', port: 8600, unsafeNoNoise: true, budgetRho: 2.5, budgetWindowDays: '7' });
    expect(readConfig({ ...needed, SECAGG_CONFIG: path, SECAGG_PORT: '0', SECAGG_BUDGET_RHO: '' })).toMatchObject({
      id: 'router-1',
      port: 0,
      unsafeNoNoise: true,
      budgetRho: 2.5,
      budgetWindowDays: 7,
    });
  });

  it('requires a valid key for a parent', () => {
    const parent = { SECAGG_PARENT_URL: 'https://parent.example.org', SECAGG_PARENT_KEY: 'ab'.repeat(32) };
    expect(readConfig({ ...needed, ...parent }).parentUrl).toBe(parent.SECAGG_PARENT_URL);
    for (const SECAGG_PARENT_KEY of ['', 'ab'])
      expect(catchConfigError({ ...needed, ...parent, SECAGG_PARENT_KEY })).toContain(
        'parentKey (SECAGG_PARENT_KEY): ',
      );
  });

  it('treats null in the file as unset', () => {
    const path = file({ port: null, requestsPerRequester: null });
    const config = readConfig({ ...needed, SECAGG_CONFIG: path });
    expect(config.port).toBe(8500);
    expect('requestsPerRequester' in config).toBe(false);
  });

  it('names every missing or invalid setting and its variable', () => {
    const problem = catchConfigError({
      SECAGG_CLUSTER: 'XYZ',
      SECAGG_PORT: 'eighty',
      SECAGG_COORDINATOR_URL: 'ftp://host',
      SECAGG_UNSAFE_NO_NOISE: 'yes',
      SECAGG_BUDGET_DELTA: '0',
    });
    expect(problem).toContain('id (SECAGG_ID): is missing');
    for (const name of ['cluster', 'port', 'coordinatorUrl', 'unsafeNoNoise', 'budgetDelta'] as const) {
      expect(problem).toContain(`${named(name)}: `);
      expect(problem).not.toContain(`${named(name)}: is missing`);
    }
  });

  it.each([
    ['an unknown setting', { ...{ prot: 1 } }, 'prot'],
    ['a value that is not an object', [1], 'JSON object'],
    ['invalid JSON', '{', 'cannot be read as JSON'],
  ])('rejects a file with %s', (_, content, text) => {
    expect(catchConfigError({ ...needed, SECAGG_CONFIG: file(content) })).toContain(text);
  });
});

it('withholds credentials from the thread that parses untrusted input', () => {
  const url = 'https://router:a-password@coordinator.example';
  const config = readConfig({ ...needed, SECAGG_COORDINATOR_URL: url });
  expect(JSON.stringify(config)).toContain('a-password');
  const settings = observationSettings(config);
  expect(settings).toMatchObject({ cluster: needed.SECAGG_CLUSTER, dataDir: resolve(needed.SECAGG_DATA_DIR) });
  expect(JSON.stringify(settings)).not.toContain('a-password');
});
