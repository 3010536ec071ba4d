/** Checks that a change reaches the fleet that the user means, on a machine with a maintainer. */
import { cpSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { needsLinux } from '@secagg/test-support/platform';
import { claimUnreachableUrl, listen } from '@secagg/test-support/ports';
import { FleetDirectory } from '../../src/fleet-directory/fleet-directory';
import { listServices } from '../../src/system/installed-services';
import { loadProgram, runCli } from '../../src/program';
import { CommandLine } from '../../src/target/command-line';
import { resolveTargets } from '../../src/target/resolve';
import { TestHost } from './test-host';
import { json } from '../support/secagg';

const DENIAL = JSON.stringify({
  type: 'about:blank',
  title: 'denied',
  status: 401,
  code: 'bad_token',
  read_denied: true,
});
const NOT_FOUND = JSON.stringify({ type: 'about:blank', title: 'not found', status: 404, code: 'not_found' });
const COPY_WARNING = 'is a copy of the installed fleet, so secagg-maintainer.service will not see this change';
const HIDDEN_WARNING = './fleet hides the installed secagg-maintainer.service';

needsLinux(describe, 'systemd')("on the maintainer's machine", () => {
  let host: TestHost;
  let installed: string;
  let [serverUrl, recordedUrl] = ['', ''];
  /** Serves the documents of the fleet directory in its path, and accepts every publication. */
  const server = createServer(({ method, url = '' }, response) => {
    const [, name, path] = /^\/([\w-]+)(.*)$/.exec(url) ?? [];
    if (name === 'private') response.writeHead(401, { 'content-type': 'application/problem+json' }).end(DENIAL);
    else if (method !== 'GET') response.writeHead(204).end();
    else if (path !== '/v1/fleet')
      response.writeHead(404, { 'content-type': 'application/problem+json' }).end(NOT_FOUND);
    else response.end(fleetDocumentsMessage.encode(new FleetDirectory(host.at(`/srv/${name}`)).documents()));
  });

  /** Runs a command in this process, on the target that root would select. */
  async function run(text: string): Promise<{ status: number; err: string }> {
    const args = text.split(' ');
    const errors: string[] = [];
    const output = { out: () => undefined, err: (line: string) => void errors.push(line) };
    const line = CommandLine.parse(await loadProgram(output, args), args) as CommandLine;
    const [{ selection }] = resolveTargets({ line, host, directory: process.cwd(), services: listServices(host) });
    const account = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
    const maintainer = selection.maintainer && { ...selection.maintainer, account };
    return { status: await runCli(args, output, { ...selection, maintainer }), err: errors.join('\n') };
  }

  const readInstalled = (): string[] =>
    readdirSync(installed, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(`${parentPath}/${name}`, 'hex'));
  const copyInstalled = (path: string): void => cpSync(installed, path, { recursive: true });

  beforeAll(async () => {
    [serverUrl, recordedUrl] = [await listen(server), await claimUnreachableUrl()];
  });
  afterAll(() => void server.close());
  beforeEach(async () => {
    host = new TestHost();
    host.prepare('maintainer');
    installed = host.at('/var/lib/secagg-maintainer/fleet');
    // The two fleets differ only in their keys.
    for (const path of [installed, host.at('/srv/trial')])
      await json(
        ...`fleet init acme --owners several --models m --nodes a,b,c,d --coordinator ${recordedUrl} --dir ${path}`.split(
          ' ',
        ),
      );
    copyInstalled(host.at('/srv/production'));
  });
  afterEach(() => host.close());

  describe("with a trial's coordinator", () => {
    it.each([
      'routers revoke a',
      'routers invite e --preapprove',
      'fleet renew',
      'fleet hand-over --out signed.json',
      'cluster unwatch',
    ])('rejects %s, and changes nothing', async (line) => {
      const before = readInstalled();
      const { status, err } = await run(`${line} --coordinator ${serverUrl}/trial`);
      expect([status, err]).toEqual([1, expect.stringContaining('does not serve the installed fleet acme')]);
      expect(readInstalled()).toEqual(before);
    });

    it('rejects one pass of the maintainer', async () => {
      const { err } = await run(`fleet maintain --once --dir ${installed} --coordinator ${serverUrl}/trial`);
      expect(err).toContain('does not serve the installed fleet acme');
    });

    it('also protects the fleet if a link selects it', async () => {
      symlinkSync(installed, 'link');
      expect((await run(`routers revoke a --dir link --coordinator ${serverUrl}/trial`)).err).toContain(
        'does not serve',
      );
    });

    it('rejects it even at the recorded URL', async () => {
      await run(`fleet coordinator ${serverUrl}/trial`);
      expect((await run(`routers revoke a --coordinator ${serverUrl}/trial`)).err).toContain('does not serve');
    });

    it("changes the trial's own directory", async () =>
      expect(await run(`routers revoke a --dir ../srv/trial --coordinator ${serverUrl}/trial`)).toEqual({
        status: 0,
        err: '',
      }));
  });

  describe("with another URL of the fleet's coordinator", () => {
    it('publishes the change', async () =>
      expect(await run(`routers revoke a --coordinator ${serverUrl}/production`)).toEqual({ status: 0, err: '' }));

    it('accepts documents from before a hand-over', async () => {
      await run('fleet hand-over --out signed.json');
      expect(await run(`routers invite e --coordinator ${serverUrl}/production`)).toEqual({ status: 0, err: '' });
    });

    it('publishes to a URL, and records an unreachable one', async () => {
      expect((await run(`fleet publish ${serverUrl}/production`)).status).toBe(0);
      expect((await run('fleet coordinator https://moved.invalid')).status).toBe(0);
    });
  });

  describe('if the coordinator does not confirm its fleet', () => {
    it('rejects another URL that is unreachable', async () => {
      const before = readInstalled();
      const { err } = await run(`routers revoke a --coordinator ${await claimUnreachableUrl()}`);
      expect(err).toContain('is not the recorded coordinator');
      expect(readInstalled()).toEqual(before);
    });

    it('rejects even the recorded URL if it denies access', async () => {
      await run(`fleet coordinator ${serverUrl}/private`);
      const before = readInstalled();
      expect((await run(`routers revoke a --coordinator ${serverUrl}/private`)).err).toContain(
        'does not accept the keys',
      );
      expect(readInstalled()).toEqual(before);
    });

    it('accepts the recorded URL in any spelling', async () =>
      expect(await run(`routers invite e --coordinator ${recordedUrl}/`)).toEqual({ status: 0, err: '' }));
  });

  describe('with a copy in the working directory', () => {
    beforeEach(() => copyInstalled('fleet'));

    it('prints a command that repeats a change in the installed fleet', async () => {
      const before = readInstalled();
      const { status, err } = await run('fleet roster --revoke operator');
      expect([status, readInstalled()]).toEqual([0, before]);
      expect(err.split('\n')).toEqual([expect.stringContaining(HIDDEN_WARNING), expect.stringContaining(COPY_WARNING)]);
      const repetition = err.replace(/^[^]*run: .*?secagg (-- )?/, '').replaceAll("'", '');
      expect(await run(repetition)).toEqual({ status: 0, err: '' });
      expect(new FleetDirectory(installed).listSignedRevocations()).toHaveLength(1);
    });

    it('warns after one pass of the maintainer', async () => {
      await run('fleet issue e --roles router');
      expect((await run(`fleet maintain --once --coordinator ${serverUrl}/production`)).err).toContain(COPY_WARNING);
    });

    it('repeats sudo in that command', async () => {
      host.variables.SUDO_COMMAND = '/usr/bin/secagg fleet roster';
      expect((await run('fleet roster')).err).toContain('there, run: sudo secagg fleet roster');
    });

    it('adds the warning to a failure that follows the change', async () => {
      const { status, err } = await run('routers revoke a --json');
      expect([status, JSON.parse(err)]).toEqual([
        1,
        { code: 'refused', message: expect.stringContaining(COPY_WARNING) },
      ]);
    });

    it('omits a password from that command', async () => {
      const { err } = await run(
        `routers invite e --coordinator ${serverUrl.replace('//', '//user:secret@')}/production`,
      );
      expect([err.includes(`${serverUrl}/production`), err.includes('secret')]).toEqual([true, false]);
    });

    it('advises restoring the omitted password', async () =>
      expect((await run('fleet coordinator https://user:secret@moved.invalid')).err).toContain(
        "add the URL's user name and password to this command, and run: ",
      ));

    it('reports only the hidden service if nothing changes', async () =>
      expect(JSON.parse((await run('fleet show --json')).err)).toEqual({
        warning: expect.stringContaining(HIDDEN_WARNING),
      }));

    it('recognises a copy from before a hand-over', async () => {
      await run(`fleet hand-over --out signed.json --dir ${installed}`);
      expect((await run('fleet roster --dir fleet')).err).toMatch(new RegExp(`^warning: fleet ${COPY_WARNING}`));
    });

    it("does not read a device in place of the maintainer's key", async () => {
      rmSync(`${installed}/authority.pub`);
      symlinkSync('/dev/zero', `${installed}/authority.pub`);
      expect(await run('fleet roster --dir fleet')).toEqual({ status: 0, err: '' });
    });
  });

  it('works in a deleted directory if --dir selects the fleet', async () => {
    process.chdir(host.makeDirectory('/gone', 0o700));
    rmSync(host.at('/gone'), { recursive: true });
    await json('fleet', 'show', '--json', '--dir', host.at('/srv/trial'));
  });

  it('does not call another fleet a copy', async () =>
    expect(await run('fleet roster --dir ../srv/trial')).toEqual({ status: 0, err: '' }));

  it('does not warn about a link to the installed fleet', async () => {
    symlinkSync(installed, 'fleet');
    expect(await run('fleet roster')).toEqual({ status: 0, err: '' });
  });
});
