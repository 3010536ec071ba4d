/** Runs the built command as real users. The tests need root, and a checkout that other users can read. */
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, lchownSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { openSqlite } from '@secagg/journal/sqlite';
import { adoptSecretVariables } from '../../src/base/secret-variables';
import { dispatch } from '../../src/change-of-user/dispatch';
import { json } from '../support/secagg';
import { TestHost, USERS } from './test-host';

const FLEET = '/var/lib/secagg-maintainer/fleet';
const DATA = '/var/lib/secagg-coordinator';
const MAINTAINER = USERS['secagg-maintainer'];

const canChangeUser =
  process.platform === 'linux' &&
  process.getuid?.() === 0 &&
  spawnSync(process.execPath, ['--check', `${__dirname}/../../../../jest.config.cjs`], { uid: MAINTAINER }).status ===
    0;
if (!canChangeUser) process.stderr.write('SKIPPED: a change of user needs root, and a readable checkout\n');

jest.setTimeout(120_000);

(canChangeUser ? describe : describe.skip)('a command of root', () => {
  let host: TestHost;
  beforeEach(() => void (host = new TestHost()));
  afterEach(() => {
    const leftovers = readdirSync(host.at('/var/tmp'));
    host.close();
    expect(leftovers).toEqual([]);
  });

  async function run(...args: string[]): Promise<{ status: unknown; out: string; err: string }> {
    const printed = { out: '', err: '' };
    const status = await dispatch(host, findShippedProgram('cli'), args, {
      out: (text) => void (printed.out += `${text}\n`),
      err: (text) => void (printed.err += `${text}\n`),
    });
    return { status, ...printed };
  }

  function plantLink(path: string, target: string, owner: number): void {
    rmSync(host.at(path), { force: true });
    symlinkSync(target, host.at(path));
    lchownSync(host.at(path), owner, owner);
  }

  describe("on the maintainer's machine", () => {
    beforeEach(async () => {
      host.prepare('maintainer');
      const options = '--allow-http --coordinator http://fleet.invalid --models m --nodes a,b,c,d';
      await json('fleet', 'init', 'acme', ...options.split(' '), '--dir', host.at(FLEET));
      execFileSync('chown', ['-R', `${MAINTAINER}:${MAINTAINER}`, host.at('/var/lib/secagg-maintainer')]);
    });

    it('changes the installed fleet as its user, and writes --out as root', async () => {
      const { status, out, err } = await run('fleet', 'hand-over', '--out', 'signed.json');
      expect([status, err]).toEqual([
        0,
        expect.stringMatching(/using the installed maintainer .* secagg-maintainer\n$/),
      ]);
      expect(JSON.parse(out)).toMatchObject({ file: host.at('/root/signed.json') });
      expect(JSON.parse(readFileSync('signed.json', 'utf8'))).toHaveProperty('roster');
      expect([statSync('signed.json').uid, statSync(host.at(`${FLEET}/authority-1.pub`)).uid]).toEqual([0, MAINTAINER]);
    });

    it('stops copying an endless device at the limit', async () => {
      symlinkSync('/dev/zero', 'device');
      expect(await run('fleet', 'sign', 'device')).toMatchObject({
        status: 1,
        err: expect.stringContaining('device is too large: more than 134217728 bytes'),
      });
    });

    it('rejects a device as --out before it replaces the key', async () => {
      symlinkSync('/dev/null', 'device');
      expect(await run('fleet', 'hand-over', '--out', 'device')).toMatchObject({ status: 2 });
      expect(existsSync(host.at(`${FLEET}/authority-1.pub`))).toBe(false);
    });

    it("cannot read root's file through a link, and advises no chown", async () => {
      host.makeDirectory('/srv', 0o755);
      plantLink(
        `${FLEET}/fleet.json`,
        host.write('/srv/note', readFileSync(host.at(`${FLEET}/fleet.json`), 'utf8')),
        MAINTAINER,
      );
      process.chdir(host.at('/var/lib/secagg-maintainer'));
      const { status, err } = await run('fleet', 'show');
      expect([status, err]).toEqual([77, expect.stringMatching(/EACCES.*remove that link/)]);
    });

    it("opens an argument in the service's directory as that user", async () => {
      plantLink(`${FLEET}/saved.backup`, host.write('/root/note'), MAINTAINER);
      expect((await run('restore', host.at(`${FLEET}/saved.backup`), 'scratch')).err).toContain('EACCES');
    });
  });

  describe("on a node's machine", () => {
    const NODE = '/var/lib/secagg-join';
    beforeEach(() => {
      host.install('join');
      host.makeDirectory(NODE, 0o700, USERS.secagg);
      host.write('/root/secret', 'not for the service');
      plantLink(`${NODE}/link`, host.at('/root/secret'), USERS.secagg);
    });

    it.each([
      'check-source --signals LINK',
      `total https://parent.invalid --parent-key ${'ab'.repeat(32)} --authority acme=LINK`,
      'compare LINK --out report --gateway https://gateway.invalid --default a --candidates b --judge a --max-usd 1',
      '-- priors export LINK',
    ])("follows no link of the node's user in %s", async (line) =>
      expect((await run(...line.replace('LINK', host.at(`${NODE}/link`)).split(' '))).err).toContain('EACCES'),
    );

    it("does not give another node a price file of the node's user", async () =>
      expect((await run('watch', 'm', '--dir', 'own', '--prices', host.at(`${NODE}/link`))).err).toContain(
        'belongs to the user secagg',
      ));

    it("writes no hook through a link of the node's user", async () => {
      plantLink(`${NODE}/hook`, host.makeDirectory('/srv', 0o755), USERS.secagg);
      expect((await run('litellm', 'init', host.at(`${NODE}/hook`))).err).toContain('EACCES');
      expect(readdirSync(host.at('/srv'))).toEqual([]);
    });

    it("uses root's own files from the node's directory", async () => {
      const hook = host.at('/root/secagg_router.py');
      process.chdir(host.at(NODE));
      expect(await run('litellm', 'init', host.at('/root'))).toMatchObject({
        status: 0,
        out: expect.stringContaining(`Wrote ${hook}`),
      });
      expect([statSync(hook).uid, statSync(hook).mode & 0o777]).toEqual([0, 0o644]);
      expect((await run('litellm', 'init', host.at('/root'))).out).toContain('already up to date');
      expect((await run('check-source', '--signals', host.at('/root/secret'))).err).toMatch(/secret.* JSON/);
    });

    it.each(['unit', 'shell'])("passes the %s's token to the command outside its environment", async (source) => {
      const token = 'the-token-of-the-gateway';
      const headers: unknown[] = [];
      const environments: string[] = [];
      const server = createServer((request, response) => {
        headers.push(request.headers.authorization);
        for (const pid of readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' '))
          environments.push(readFileSync(`/proc/${pid}/environ`, 'utf8'));
        response.writeHead(400).end();
      }).listen(0, '127.0.0.1');
      await once(server, 'listening');
      const settings = { standalone: true, dataDir: 'data', port: (server.address() as AddressInfo).port };
      chownSync(host.write(`${NODE}/router-node.json`, JSON.stringify(settings)), USERS.secagg, USERS.secagg);
      if (source === 'unit') host.properties = `Environment=SECAGG_TOKEN=${token}`;
      else {
        host.variables.SECAGG_CONFIG = host.at(`${NODE}/router-node.json`);
        adoptSecretVariables({ SECAGG_TOKEN: token });
      }
      await run('names').finally(() => {
        adoptSecretVariables({});
        server.close();
      });
      expect(headers).toContain(`Bearer ${token}`);
      expect(environments.join()).toContain('PATH=');
      expect(environments.join()).not.toContain(token);
    });

    it('prints only JSON with --json and several roles', async () => {
      host.install('coordinator');
      host.makeDirectory(DATA, 0o700, USERS.secagg);
      // Invalid settings stop the commands before they contact a port.
      host.properties = 'Environment=SECAGG_PORT=invalid';
      const lines = (await run('status', '--json')).err.trimEnd().split('\n');
      expect(lines.map((line) => Object.keys(JSON.parse(line) as object))).toEqual([['notice'], ['notice']]);
    });
  });

  describe('on the server', () => {
    beforeEach(() => {
      host.install('coordinator');
      host.makeDirectory(DATA, 0o700, USERS.secagg);
      const database = openSqlite(host.at('/root/old.backup'));
      database.exec('CREATE TABLE journal (id)');
      database.close();
    });

    it('restores into a missing directory, and backs up to a private one', async () => {
      rmSync(host.at(DATA), { recursive: true });
      expect(await run('restore', 'old.backup', host.at(DATA))).toMatchObject({ status: 0 });
      expect(await run('backup', host.at(DATA), 'new.backup')).toMatchObject({ status: 0 });
      const describeFile = (path: string): number[] => [statSync(path).uid, statSync(path).mode & 0o777];
      expect([host.at(DATA), host.at(`${DATA}/coordinator.db`), 'new.backup'].map(describeFile)).toEqual([
        [USERS.secagg, 0o700],
        [USERS.secagg, 0o600],
        [0, 0o600],
      ]);
    });

    it('never replaces an earlier backup', async () => {
      const before = readFileSync('old.backup');
      expect((await run('backup', host.at(DATA), 'old.backup')).err).toContain(
        `${host.at('/root/old.backup')} already`,
      );
      expect(readFileSync('old.backup')).toEqual(before);
    });

    it('cannot restore through a linked directory', async () => {
      plantLink(`${DATA}/data`, host.makeDirectory('/srv', 0o755), USERS.secagg);
      expect((await run('restore', 'old.backup', host.at(`${DATA}/data`))).err).toContain('EACCES');
      expect(existsSync(host.at('/srv/coordinator.db'))).toBe(false);
    });

    it("gives a child process the unit's user and proxy, but no other variable", async () => {
      host.properties = 'Environment=HTTPS_PROXY=http://proxy.invalid';
      Object.assign(host.variables, { SECAGG_DATA_DIR: host.at(DATA), SECAGG_PORT: '0', ROOT_SECRET: 'secret' });
      const script = 'echo "seen $(id -u) $(id -G) $HTTPS_PROXY $ROOT_SECRET." >&2; exit 1';
      expect((await run('doctor', '--', 'sh', '-c', script)).out).toContain('seen 54321 54321 http://proxy.invalid .');
    });
  });
});
