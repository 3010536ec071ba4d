import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { ConfigError, type Environment, readSettings } from '@secagg/host/settings/read-settings';
import { configSchema } from './config';

const readConfig = (environment: Environment) => readSettings(configSchema, environment).config;

const directory = mkdtempSync(join(tmpdir(), 'secagg-config-'));
const cluster = {
  cluster: 'ab'.repeat(16),
  keys: ['b:t', 'a:t'],
  minParticipantsPerGroup: 3,
  maxParticipants: 10,
  privacy: { epsilon: 1 },
};
const file = (content: unknown): string => {
  const path = join(directory, 'config.json');
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  return path;
};
const needed = { dataDir: 'data', identityKeyFile: 'key', authorityKeyFile: '/etc/authority.pub' };
const listProblems = (environment: Record<string, string>): string[] => {
  try {
    readConfig(environment);
  } catch (error) {
    if (error instanceof ConfigError) return error.message.split('\n');
    throw error;
  }
  return [];
};

describe('configuration', () => {
  it('merges file and environment, resolving paths relative to the file', () => {
    const config = readConfig({
      SECAGG_CONFIG: file({ ...needed, port: 8600, clusters: [cluster] }),
      SECAGG_PORT: '8401',
      SECAGG_AUTO_EPOCHS: 'false',
      SECAGG_DATA_DIR: '/var/lib/x',
      SECAGG_HOST: '',
    });
    expect(config).toMatchObject({
      port: 8401,
      autoEpochs: false,
      dataDir: resolve('/var/lib/x'),
      identityKeyFile: join(directory, 'key'),
      authorityKeyFile: resolve(directory, '/etc/authority.pub'),
      host: '127.0.0.1',
    });
  });

  it('treats null as an absent field at any depth', () => {
    const nulls = { ...cluster, durationMs: null, tasks: null, privacy: { epsilon: 1, rho: null } };
    const { clusters, port } = readConfig({ SECAGG_CONFIG: file({ ...needed, port: null, clusters: [nulls] }) });
    expect(port).toBe(8400);
    expect(clusters).toEqual(readConfig({ SECAGG_CONFIG: file({ ...needed, clusters: [cluster] }) }).clusters);
  });

  it('builds the catalogue from models and default or listed tasks', () => {
    const readKeys = (change: object) =>
      readConfig({ SECAGG_CONFIG: file({ ...needed, clusters: [{ ...cluster, keys: undefined, ...change }] }) })
        .clusters[0].plan.keys;
    const keys = readKeys({ models: ['openai/gpt-4o:free', 'llama'] });
    expect(keys).toHaveLength(14);
    expect(keys).toEqual([...keys].sort());
    expect(keys).toContain('openai/gpt-4o:free:analytical_reasoning');
    expect(readKeys({ models: ['b', 'a'], tasks: ['x'] })).toEqual(['a:x', 'b:x']);
  });

  it('builds a plan with sorted keys, default fields and rho', () => {
    const {
      clusters: [{ plan, trigger }],
    } = readConfig({ SECAGG_CONFIG: file({ ...needed, clusters: [cluster] }) });
    expect(plan.keys).toEqual(['a:t', 'b:t']);
    expect(plan.fields.map(({ name }) => name)).toEqual(['samples', 'successes', 'latency']);
    expect(rhoToEpsilon(plan.privacy.rho as number, 1e-6)).toBeCloseTo(1, 6);
    expect(trigger).toEqual({ kind: 'manual' });
  });

  it('ignores the retired settings of reward signals', () => {
    const privacy = { epsilon: 1, unit: 'router', routerClipNorm: 200_000 };
    const retired = { ...cluster, privacy, fields: { quality: true }, maxRequestsPerRouter: 1000 };
    const read = (entry: object) => readConfig({ SECAGG_CONFIG: file({ ...needed, clusters: [entry] }) }).clusters;
    expect(read(retired)).toEqual(read(cluster));
  });

  it('retains the unit and the clip norm of a vector cluster', () => {
    const privacy = { epsilon: 1, unit: 'router', routerClipNorm: 200_000 };
    const clusters = [{ ...cluster, keys: undefined, vector: { length: 4, l2Bound: 1 }, privacy }];
    const [{ plan }] = readConfig({ SECAGG_CONFIG: file({ ...needed, clusters }) }).clusters;
    expect(plan.privacy).toMatchObject({ unit: 'router', routerClipNorm: 200_000 });
  });

  it.each<[object, object]>([
    [{ kind: 'fixed', rho: 0.5 }, { rho: { kind: 'fixed', units: 2 ** 39 } }],
    [
      { kind: 'horizon', rounds: 30, expectedParticipants: 9 },
      { rho: { kind: 'horizon', rounds: 30 }, expectedParticipants: 9 },
    ],
    [{ kind: 'decay', numerator: 1, denominator: 20 }, { rho: { kind: 'decay', numerator: 1, denominator: 20 } }],
  ])('accepts the budget allocation %j', (allocation, expected) => {
    const {
      clusters: [{ plan }],
    } = readConfig({ SECAGG_CONFIG: file({ ...needed, clusters: [{ ...cluster, privacy: { allocation } }] }) });
    expect(plan.privacy).toMatchObject({ unit: 'request', deltaInverse: 1_000_000, ...expected });
  });

  it('reports every missing or invalid setting with its variable', () => {
    expect(listProblems({ SECAGG_PORT: 'high' })).toEqual([
      expect.stringMatching(/^port \(SECAGG_PORT\): /),
      'identityKeyFile (SECAGG_IDENTITY_KEY_FILE): is missing',
      'authorityKeyFile (SECAGG_AUTHORITY_KEY_FILE): is missing',
      'dataDir (SECAGG_DATA_DIR): is missing',
      expect.stringContaining('set SECAGG_CONFIG'),
    ]);
  });

  it.each<[string, unknown, RegExp]>([
    ['an unknown field', { ...needed, prot: 1 }, /configuration: .*prot/],
    [
      'both epsilon and rho',
      { ...needed, clusters: [{ ...cluster, privacy: { epsilon: 1, rho: 1 } }] },
      /clusters.0.privacy: set exactly one of/,
    ],
    [
      'neither epsilon nor rho',
      { ...needed, clusters: [{ ...cluster, privacy: {} }] },
      /clusters.0.privacy: set exactly one of/,
    ],
    [
      'both epsilon and an allocation',
      { ...needed, clusters: [{ ...cluster, privacy: { epsilon: 1, allocation: { kind: 'horizon', rounds: 10 } } }] },
      /clusters.0.privacy: set exactly one of/,
    ],
    [
      'a fraction above 1',
      {
        ...needed,
        clusters: [{ ...cluster, privacy: { allocation: { kind: 'decay', numerator: 3, denominator: 2 } } }],
      },
      /allocation: numerator must not exceed denominator/,
    ],
    [
      'a duplicate key',
      { ...needed, clusters: [{ ...cluster, keys: ['a:t', 'a:t'] }] },
      /clusters.0.keys: contains a duplicate key/,
    ],
    [
      'a missing catalogue',
      { ...needed, clusters: [{ ...cluster, keys: undefined }] },
      /clusters.0.keys: either keys or models is required/,
    ],
    [
      'both keys and models',
      { ...needed, clusters: [{ ...cluster, models: ['gpt'] }] },
      /clusters.0.keys: set either keys/,
    ],
    [
      'a task with a colon',
      { ...needed, clusters: [{ ...cluster, keys: undefined, models: ['gpt'], tasks: ['a:b'] }] },
      /clusters.0.tasks.0: /,
    ],
    [
      'a duplicate model',
      { ...needed, clusters: [{ ...cluster, keys: undefined, models: ['gpt', 'gpt'] }] },
      /clusters.0.keys: contains a duplicate key/,
    ],
    ['a key without a colon', { ...needed, clusters: [{ ...cluster, keys: ['a:t', 'gpt'] }] }, /clusters.0.keys.1: /],
    [
      'a minimum above the maximum',
      { ...needed, clusters: [{ ...cluster, maxParticipants: 2 }] },
      /clusters.0.maxParticipants: must be at least minParticipantsPerGroup \(3\), got 2/,
    ],
    [
      'a round without an honest router',
      { ...needed, clusters: [{ ...cluster, privacy: { epsilon: 1, assumedColluders: 3 } }] },
      /clusters.0.privacy.assumedColluders: must be less than minParticipantsPerGroup/,
    ],
    [
      'sending after the deadline',
      { ...needed, clusters: [{ ...cluster, sendDelayMs: 1000, durationMs: 1000 }] },
      /clusters.0.sendDelayMs: must be less than durationMs/,
    ],
    [
      'rounds longer than epochs',
      { ...needed, epochLifetimeMs: 20_000, clusters: [cluster] },
      /clusters.0.durationMs: must not exceed epochLifetimeMs/,
    ],
    ['a duplicate cluster', { ...needed, clusters: [cluster, cluster] }, /clusters.1.cluster: is listed twice/],
    [
      'two clusters with the same name',
      {
        ...needed,
        clusters: [
          { ...cluster, name: 'eu' },
          { ...cluster, name: 'eu', cluster: 'cd'.repeat(32) },
        ],
      },
      /clusters.1.name: is already used by another cluster/,
    ],
    [
      'a key with a trailing space',
      { ...needed, clusters: [{ ...cluster, keys: ['gpt-4o:writing', 'gpt-4o:writing '] }] },
      /clusters.0.keys: "gpt-4o:writing " has leading or trailing white space/,
    ],
    [
      'a model with a trailing space',
      { ...needed, clusters: [{ ...cluster, keys: undefined, models: ['gpt-4o '], tasks: ['writing'] }] },
      /clusters.0.models: "gpt-4o :writing" has leading or trailing white space/,
    ],
    [
      'a key in two Unicode normalisation forms',
      { ...needed, clusters: [{ ...cluster, keys: ['m:gr\u00fcn', 'm:gru\u0308n'] }] },
      /clusters.0.keys: .* in different Unicode normalisation forms/,
    ],
    ['a host in brackets', { ...needed, host: '[::1]' }, /host \(SECAGG_HOST\): .*without brackets, as in ::1/],
    ['a host with a port', { ...needed, host: 'tcp://0.0.0.0' }, /host \(SECAGG_HOST\): must be an address/],
    ['invalid JSON', '{', /cannot read the configuration file/],
    ['JSON that is not an object', '[]', /must hold a JSON object/],
  ])('rejects %s', (_name, content, expected) => {
    expect(listProblems({ SECAGG_CONFIG: file(content) }).join('\n')).toMatch(expected);
  });

  it('accepts a database URL without dataDir and never echoes it', () => {
    const { dataDir: _dataDir, ...rest } = needed;
    const environment = { SECAGG_CONFIG: file({ ...rest }), DATABASE_URL: 'postgres://user:secret@db.example/secagg' };
    expect(readConfig(environment)).toMatchObject({ databaseUrl: environment.DATABASE_URL, leaseMs: 5000 });
    expect(listProblems({ ...environment, DATABASE_URL: 'mysql://user:secret@db.example/secagg' })).toEqual([
      'databaseUrl (DATABASE_URL): must be a postgres:// URL',
    ]);
  });

  it('rejects a missing configuration file', () => {
    expect(listProblems({ SECAGG_CONFIG: join(directory, 'absent.json') })[0]).toMatch(/cannot read .*absent.json/);
  });
});

it.each([
  ['got 1', { watch: { models: ['a'] } }],
  ['reserved', { keys: ['a:secagg.watch'] }],
])('rejects a watching cluster with "%s"', (message, changes) => {
  const clusters = [{ ...cluster, watch: { models: ['a', 'b'] }, ...changes }];
  expect(listProblems({ SECAGG_CONFIG: file({ ...needed, clusters }) }).join()).toContain(message);
});
