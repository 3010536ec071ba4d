import { chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { claimUnreachableUrl, listen } from '@secagg/test-support/ports';
import { secagg } from '../../test/support/secagg';
import { authorityFile, coordinatorUrl, onlyCluster } from '../authority/directory/fleet-lookup';
import { findLocalNode } from './local-node';
import { readLocalSetUp } from './node-directory';

const CLUSTER = 'ab'.repeat(32);
const { env } = process;
let nodeCoordinatorUrl: string;
let root: string;
let cwd: jest.SpiedFunction<typeof process.cwd>;

function addNode(directory: string, settings: object = {}): string {
  const file = join(root, directory, 'router-node.json');
  const member = { id: directory, cluster: CLUSTER, coordinatorUrl: nodeCoordinatorUrl, authorityKeyFile: 'a.pub' };
  mkdirSync(join(root, directory));
  writeFileSync(file, JSON.stringify({ ...member, ...settings }), { mode: 0o600 });
  return file;
}

beforeAll(async () => {
  nodeCoordinatorUrl = await claimUnreachableUrl();
});
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'secagg-member-'));
  process.env = { ...env, SECAGG_FLEET_DIR: join(root, 'fleet') };
  cwd = jest.spyOn(process, 'cwd').mockReturnValue(root);
});
afterEach(() => {
  cwd.mockRestore();
  process.env = env;
  rmSync(root, { recursive: true });
});

describe('where one node has joined', () => {
  beforeEach(() => void addNode('berlin'));

  it.each(['.', 'berlin'])("uses the node's URL, cluster and key in %s", (directory) => {
    cwd.mockReturnValue(join(root, directory));
    expect([coordinatorUrl(undefined), onlyCluster(), authorityFile(undefined)]).toEqual([
      nodeCoordinatorUrl,
      CLUSTER,
      join(root, 'berlin/a.pub'),
    ]);
  });

  it('prefers the fleet directory', async () => {
    const fleetCoordinatorUrl = await claimUnreachableUrl();
    await secagg('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--coordinator', fleetCoordinatorUrl);
    expect([coordinatorUrl(undefined), authorityFile(undefined)]).toEqual([
      fleetCoordinatorUrl,
      join(root, 'fleet/authority.pub'),
    ]);
    expect(onlyCluster()).not.toBe(CLUSTER);
  });

  it('prefers the configured service', () => {
    process.env.SECAGG_CONFIG = addNode('lima');
    expect(findLocalNode()?.id).toBe('lima');
  });
});

describe("when SECAGG_DATA_DIR is in a node's directory", () => {
  beforeEach(() => {
    for (const name of ['berlin', 'lima']) addNode(name);
    process.env.SECAGG_DATA_DIR = join(root, 'lima/data');
  });

  it('finds that node', () => expect(findLocalNode()?.id).toBe('lima'));

  it('ignores that node if the environment configures another service', () => {
    process.env.SECAGG_IDENTITY_KEY_FILE = join(root, 'identity.key');
    expect(findLocalNode()).toBeUndefined();
  });
});

describe("when SECAGG_DATA_DIR is outside the node's directory", () => {
  beforeEach(() => {
    addNode('lima', { dataDir: 'data' });
    process.env.SECAGG_DATA_DIR = join(root, 'volume');
  });

  it.each(['.', 'lima'])('finds the node and its real data directory in %s', (directory) => {
    cwd.mockReturnValue(join(root, directory));
    expect(findLocalNode()).toMatchObject({ id: 'lima', dataDir: join(root, 'volume') });
  });

  it.each(['.', 'lima'])('finds the node from elsewhere if the variable names %s', (directory) => {
    cwd.mockReturnValue(join(root, 'elsewhere'));
    process.env.SECAGG_DATA_DIR = join(root, directory);
    expect(readLocalSetUp().id).toBe('lima');
  });

  it('does not choose between several nodes', () => {
    addNode('berlin');
    process.env.SECAGG_DATA_DIR = root;
    expect(findLocalNode).toThrow('several nodes (berlin, lima)');
  });

  const repeatJoin = async (): Promise<string> => {
    const { out, err } = await secagg('join', nodeCoordinatorUrl, '@missing.txt', '--dir', join(root, 'lima'));
    return out + err;
  };
  const addLedger = (directory: string): void => {
    mkdirSync(join(root, directory));
    writeFileSync(join(root, directory, 'router.db'), '');
  };

  it("warns with the variable and the ledger's path", async () => {
    const { warnings } = JSON.parse(await repeatJoin()) as { warnings: string[] };
    expect(warnings).toEqual([expect.stringMatching(/^SECAGG_DATA_DIR overrides/)]);
    expect(warnings[0]).toContain(join(root, 'volume/router.db'));
  });

  it('warns that existing data would be ignored', async () => {
    addLedger('lima/data');
    expect(await repeatJoin()).toContain('ignores its existing data');
  });

  it('does not warn after the first start', async () => {
    addLedger('volume');
    expect(JSON.parse(await repeatJoin())).not.toHaveProperty('warnings');
  });

  it('does not warn if the variable agrees with the configuration', async () => {
    process.env.SECAGG_DATA_DIR = join(root, 'lima/data');
    expect(JSON.parse(await repeatJoin())).not.toHaveProperty('warnings');
  });
});

it.each(['status', 'doctor'])("reports in %s that a container's node has not joined yet", async (line) => {
  process.env.SECAGG_DATA_DIR = join(root, 'node/data');
  const { status, out, err } = await secagg(line);
  expect(status).not.toBe(0);
  expect(out + err).toContain('has joined its fleet; its log shows why it has not');
});

it('lets SECAGG_ID select one of several nodes', () => {
  for (const name of ['berlin', 'lima']) addNode(name);
  expect(findLocalNode).toThrow('several nodes (berlin, lima)');
  process.env.SECAGG_ID = 'lima';
  expect(findLocalNode()?.authorityKeyFile).toBe(join(root, 'lima/a.pub'));
});

(process.getuid?.() === 0 ? it : it.skip)("ignores another user's node", () => {
  chownSync(addNode('berlin'), 1234, 1234);
  expect(findLocalNode()).toBeUndefined();
  process.env.SECAGG_DATA_DIR = join(root, 'berlin/data');
  expect(findLocalNode()).toBeUndefined();
});

(process.getuid?.() === 0 ? describe : describe.skip)("in the directory of another user's node", () => {
  it.each(['status', 'doctor', 'names', 'budget show', 'round result'])(
    'names the owner, and a way to run %s',
    async (line) => {
      const file = addNode('berlin');
      chownSync(file, 54321, 54321);
      cwd.mockReturnValue(join(root, 'berlin'));
      const { out, err } = await secagg(...line.split(' '));
      expect(out + err).toContain('as the user with the id 54321');
      expect(out + err).not.toContain('where you ran');
      process.env.SECAGG_CONFIG = /SECAGG_CONFIG=(\S+) .*secagg.* status/.exec(out + err)?.[1];
      expect(findLocalNode()?.id).toBe('berlin');
    },
  );
});

it("sends the node's token only to its configured address", async () => {
  const tokens: unknown[] = [];
  const server = createServer(({ headers }, response) => {
    tokens.push(headers.authorization);
    response.writeHead(404).end();
  });
  const url = await listen(server);
  const token = 'f'.repeat(64);
  addNode('berlin', { port: Number(new URL(url).port), tokenFile: 'token.key' });
  writeFileSync(join(root, 'berlin/token.key'), token, { mode: 0o600 });
  await secagg('names');
  await secagg('names', url);
  server.close();
  expect(tokens).toEqual([`Bearer ${token}`, undefined]);
});

it.each(['status', 'doctor', 'names', 'budget show', 'round result'])(
  'names the directory in which %s works',
  async (line) => {
    const { status, out, err } = await secagg(...line.split(' '));
    expect(status).not.toBe(0);
    expect(out + err).toContain('where you ran secagg join');
  },
);
