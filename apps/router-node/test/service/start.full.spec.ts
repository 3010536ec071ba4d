/** Tests that start-up and --check-config report every configuration error immediately and name the setting. */
import { type HostFault, toStartupFault } from '@secagg/host/faults';
import { runConfigCheck } from '@secagg/host/run-service';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { chmodSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@secagg/test-support/ports';
import { readConfig } from '../support/read-config';
import { readStartFiles } from '../../src/secrets/key-files';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { checkConfig, TestNode } from '../support/test-node';

let fleet: NodeFleet;
const running: TestNode[] = [];
beforeEach(() => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((node) => node.stop('SIGKILL')));
  fleet.remove();
});

type Environment = Record<string, string>;
let unreachablePort: number;
beforeAll(async () => {
  unreachablePort = await freePort();
});

const environment = (overrides: Environment) => fleet.environment('router-0', unreachablePort, overrides);
/** Starts a node in this process, and returns the exit status and message that main.ts would produce. */
async function startedHere(overrides: Environment): Promise<string> {
  try {
    running.push(await TestNode.start(environment(overrides)));
    return 'it has started';
  } catch (error) {
    const { exitCode, message } = toStartupFault(error);
    return `exit ${exitCode}: router-node: ${message}\n`;
  }
}
/** Runs the checks of `--check-config` in this process, and returns the result in the same format. */
const checkedHere = (settings: Environment): Promise<string> =>
  runConfigCheck(() => readStartFiles(readConfig(settings), settings)).then(
    () => 'exit 0: the configuration is ok\n',
    ({ exitCode, message }: HostFault) => `exit ${exitCode}: router-node: ${message}\n`,
  );
/** Starts a separate process, and returns its exit status and error output. */
async function started(overrides: Environment): Promise<string> {
  const node = await TestNode.spawn(environment(overrides));
  if (!node.exit) {
    running.push(node);
    return 'it has started';
  }
  await node.untilEnded();
  return `exit ${node.exit.code}: ${node.stderr.join('')}`;
}
const at = (name: string) => join(fleet.folder, name);
function write(name: string, content: Uint8Array | string, mode = 0o600): string {
  writeFileSync(at(name), content);
  chmodSync(at(name), mode);
  return at(name);
}

const cases: [name: string, status: number, text: RegExp, change: () => Environment][] = [
  ['a missing key file', 78, /^identityKeyFile \(.*ENOENT$/, () => ({ SECAGG_IDENTITY_KEY_FILE: at('absent') })],
  [
    'a directory as the key file',
    78,
    /^identityKeyFile \(.*EISDIR \(expected a file, got a directory\)$/,
    () => ({ SECAGG_IDENTITY_KEY_FILE: fleet.folder }),
  ],
  ['a key that is too short', 78, /^identityKeyFile \(/, () => ({ SECAGG_IDENTITY_KEY_FILE: write('k', random(31)) })],
  ['a missing authority key', 78, /^authorityKeyFile \(.*ENOENT$/, () => ({ SECAGG_AUTHORITY_KEY_FILE: at('absent') })],
  ['a missing store key', 78, /^storeKeyFile \(.*ENOENT$/, () => ({ SECAGG_STORE_KEY_FILE: at('absent') })],
  ['a missing CA file', 78, /^coordinatorCaFile \(.*ENOENT$/, () => ({ SECAGG_COORDINATOR_CA_FILE: at('absent') })],
  [
    'a CA file without a certificate',
    78,
    /^coordinatorCaFile \(SECAGG_COORDINATOR_CA_FILE\): .*ca\.pem holds no certificate in PEM$/,
    () => ({ SECAGG_COORDINATOR_CA_FILE: write('ca.pem', 'nothing', 0o644) }),
  ],
  [
    'invalid aliases',
    78,
    /^aliasesFile \(SECAGG_ALIASES_FILE\): aliases: a target may contain '\*' only if/,
    () => ({ SECAGG_ALIASES_FILE: write('aliases.json', '{"models":{"a":"*"}}') }),
  ],
  ['a mistyped limit', 78, /SECAGG_MAX_ROUND_RH0: .*SECAGG_MAX_ROUND_RHO/, () => ({ SECAGG_MAX_ROUND_RH0: '0.01' })],
  ['a host in brackets', 78, /^host \(SECAGG_HOST\): /, () => ({ SECAGG_HOST: '[::1]' })],
  ['all addresses without a token', 78, /^host \(SECAGG_HOST\): .*without a token/, () => ({ SECAGG_HOST: '::' })],
  ['an empty token file', 78, /^tokenFile \(/, () => ({ SECAGG_HOST: '::', SECAGG_TOKEN_FILE: write('token', '') })],
  [
    "another machine's address",
    69,
    /^host \(SECAGG_HOST\): cannot listen/,
    () => ({ SECAGG_HOST: '192.0.2.1', SECAGG_UNSAFE_NO_TOKEN: 'true' }),
  ],
  [
    'a data directory that is a file',
    78,
    /^dataDir \(SECAGG_DATA_DIR\): .*EEXIST/,
    () => ({ SECAGG_DATA_DIR: write('f', '') }),
  ],
  [
    'a data directory below a file',
    78,
    /^dataDir \(SECAGG_DATA_DIR\): .*ENOTDIR/,
    () => ({ SECAGG_DATA_DIR: join(write('f', ''), 'data') }),
  ],
];

it.each(cases)('rejects %s with status %i and names the setting', async (_name, status, text, change) => {
  const overrides = change();
  const output = await startedHere(overrides);
  expect(output).toMatch(new RegExp(`^exit ${status}: router-node: [^\n]*\n$`));
  const line = output.replace(/^exit \d+: router-node: /, '').trimEnd();
  expect(line).toMatch(text);
  // --check-config reports the same message for any error that needs no directory or port to detect.
  if (!/dataDir|cannot listen/.test(line))
    expect(await checkedHere(environment(overrides))).toBe(`exit 78: router-node: ${line}\n`);
});

it('reports all errors together, and accepts a valid configuration', async () => {
  const wrong = {
    SECAGG_IDENTITY_KEY_FILE: at('absent'),
    SECAGG_AUTHORITY_KEY_FILE: at('absent'),
    SECAGG_COORDINATOR_CA_FILE: at('absent'),
  };
  for (const output of [await started(wrong), checkConfig(environment(wrong))])
    expect(output).toMatch(/^exit 78: router-node: (\w+ \(SECAGG_[A-Z_]+\): [^\n]*ENOENT\n){3}$/);
  // Some editors write a byte order mark.
  const aliases = write('aliases.json', '\uFEFF{"models":{"gpt-4o-*":"gpt-4o"}}');
  expect(checkConfig(environment({ SECAGG_ALIASES_FILE: aliases }))).toMatch(
    /^exit 0: \/metrics requires .*\nthe configuration is ok\n$/,
  );
  // The check must not create any files.
  expect(readdirSync(at('router-0-data'))).toEqual([]);
});

it('accepts Kubernetes-style group-readable files only with groupAccess', async () => {
  const mounted: Environment = {};
  for (const [variable, name] of [
    ['SECAGG_IDENTITY_KEY_FILE', 'router-0.key'],
    ['SECAGG_STORE_KEY_FILE', 'router-0.store.key'],
  ]) {
    chmodSync(at(name), 0o440);
    symlinkSync(at(name), at(`${name}.link`));
    mounted[variable] = at(`${name}.link`);
  }
  expect(await started(mounted)).toMatch(/^exit 77: router-node: \w+KeyFile .*mode 0440.*SECAGG_GROUP_ACCESS=true/);
  const group = { ...mounted, SECAGG_GROUP_ACCESS: 'true' };
  expect(await started(group)).toBe('it has started');
  await running.splice(0)[0].stop();
  const data = at('router-0-data');
  for (const name of readdirSync(data)) chmodSync(join(data, name), 0o660);
  expect(await started(group)).toBe('it has started');
  await running.splice(0)[0].stop();
  for (const name of ['router-0.key', 'router-0.store.key']) chmodSync(at(name), 0o400);
  expect(await started({})).toMatch(/^exit 77: .*\.db(\.lock)? has mode 0660.*SECAGG_GROUP_ACCESS=true/);
  chmodSync(join(data, 'router.db'), 0o664);
  expect(await started(group)).toMatch(/^exit 77: .*router\.db has mode 0664/);
});

it('exits with 78 if the data directory belongs to another authority', async () => {
  const coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  const node = await TestNode.spawn(fleet.environment('router-0', coordinator.port));
  running.push(node);
  await eventually('it knows the fleet', async () => (await node.client.status()).fleet !== null);
  await node.stop();
  await coordinator.close();
  const other = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  other.remove();
  expect(await started({ SECAGG_AUTHORITY_KEY_FILE: write('other.pub', other.authority.publicKey) })).toMatch(
    /^exit 78: router-node: authorityKeyFile \(SECAGG_AUTHORITY_KEY_FILE\): the fleet documents in .* are not signed/,
  );
});
