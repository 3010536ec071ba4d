/** Checks that a new node requires a token, and that its owner reaches it without a further step. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { findNodeToken } from '@secagg/testbed/node-token';
import { Terminal } from '@secagg/testbed/terminal';
import { setUpStandalone } from '../../apps/cli/src/features/standalone';
import { readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';
import { onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { findChromium, launchBrowser, openWindow } from '../dashboard/support/browser';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const OWN_TOKEN = 'the-token-of-the-owner';
const LINK = /http\S+#login=\S+/;
const CLI = findShippedProgram('cli');
const chromium = findChromium();
const fleet = new Fleet();

const readStatusCode = async (url: string, token?: string): Promise<number> =>
  (await fetch(url, { headers: token === undefined ? {} : { authorization: `Bearer ${token}` } })).status;

/** Posts a link's code, as the page does. */
function followLink(link: string): Promise<Response> {
  const { origin, hash } = new URL(link);
  const body = Buffer.from(hash.replace('#login=', ''), 'base64url');
  return fetch(`${origin}/v1/session/signed`, { method: 'POST', body });
}

/** Runs the lines that set variables, and returns one variable. */
async function evaluate(text: string, name: string): Promise<string> {
  const script = [...(text.match(/^ +export .*/gm) ?? []), `printenv ${name}`].join('\n');
  return (await promisify(execFile)('sh', ['-ec', script])).stdout.trim();
}

function removeToken(directory: string): void {
  writeNodeSettings(directory, { ...readNodeSettings(directory), tokenFile: undefined });
  rmSync(join(directory, 'token.key'));
}

beforeAll(async () => {
  await fleet.initialise({ options: '--models m --tasks chat' });
  await fleet.startCoordinator();
});
afterAll(() => fleet.close());

describe('a node that has joined', () => {
  const id = 'router-0';
  let url: string;
  let token: string;
  let joined: object[];

  beforeAll(async () => {
    const port = String(await freePort());
    joined = await fleet.enrol([id], `--port ${port}`);
    ({ url } = await fleet.startNode(id, { SECAGG_PORT: port }));
    token = String(fleet.readNodeToken(id));
    await fleet.waitForNodes();
  });
  beforeEach(() => process.chdir(fleet.at(id)));

  it('has a token that only its owner can read', () =>
    expect(statSync(fleet.at(id, 'token.key')).mode & 0o777).toBe(0o600));

  it('serves only probes, the login and static files without the token', async () => {
    const { paths } = (await (await fleet.fetch(`${url}/openapi.json`)).json()) as { paths: Record<string, object> };
    const open: string[] = [];
    for (const [path, methods] of Object.entries(paths)) {
      for (const method of Object.keys(methods)) {
        const response = await fetch(url + path.replace(/\{\w+\}/g, '1'), { method: method.toUpperCase() });
        await response.arrayBuffer();
        if (response.status !== 401) open.push(path);
      }
    }
    expect(Object.keys(paths)).toEqual(expect.arrayContaining(['/metrics', '/v1/own-values', '/v1/observations']));
    expect(open.filter((path) => !/^\/($|(healthz|readyz|v1\/session|dashboard)\b)/.test(path))).toEqual([]);
  });

  it.each([
    ['ROUTER_NODE_TOKEN', ''],
    ['OTEL_EXPORTER_OTLP_TRACES_HEADERS', 'Authorization=Bearer%20'],
  ])('sets %s with the lines of gateway.txt', async (name, prefix) =>
    expect(await evaluate(readFileSync('gateway.txt', 'utf8'), name)).toBe(prefix + token),
  );

  it('sets the token with the lines of litellm init', async () =>
    expect(await evaluate((await secagg('litellm', 'init')).out, 'ROUTER_NODE_TOKEN')).toBe(token));

  it('never prints or logs the token', async () => {
    const outputs = [await secagg('litellm', 'init'), await onTerminal('status'), await onTerminal('doctor')];
    const texts = [joined, outputs, readFileSync('gateway.txt', 'utf8'), fleet.node(id).log()];
    expect(JSON.stringify(texts)).not.toContain(token);
  });

  it.each(['status', 'names', 'budget show', 'budget history', 'priors export'])(
    'accepts secagg %s with and without its URL',
    async (line) => {
      for (const args of [[], [url]]) {
        const { status, err } = await secagg(...line.split(' '), ...args);
        expect(err).not.toContain('bad_token');
        expect(status).not.toBe(1);
      }
    },
  );

  it('accepts a request for a proof at its URL', async () => {
    const { err } = await secagg('decision', url, '--round', '1');
    expect(err).toContain('has no decision on round 1');
  });

  it('prints a login link only on a terminal', async () => {
    expect((await secagg('status')).out).toContain(`${url}/dashboard/`);
    expect((await secagg('status')).out).not.toMatch(LINK);
    expect((await onTerminal('status', '--json')).out).not.toMatch(LINK);
  });

  it('exchanges the link of secagg status for one session', async () => {
    const link = String(LINK.exec((await onTerminal('status')).out));
    const [cookie] = String((await followLink(link)).headers.get('set-cookie')).split(';');
    expect((await fetch(`${url}/v1/own-values`, { headers: { cookie } })).status).toBe(200);
    expect((await followLink(link)).status).toBe(401);
  });

  it("prints a working link if the command's clock is ahead", async () => {
    const clock = jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000);
    const { out } = await onTerminal('status').finally(() => clock.mockRestore());
    expect((await followLink(String(LINK.exec(out)))).status).toBe(204);
  });

  (chromium ? it : it.skip)('opens its page with the link, and explains a used link', async () => {
    const link = String(LINK.exec((await onTerminal('status')).out));
    const browser = await launchBrowser(String(chromium));
    try {
      for (const text of ['Log out', 'This link has expired or was already used']) {
        const page = await (await openWindow(browser)).newPage();
        await page.goto(link);
        await page.getByText(text).waitFor({ timeout: 120_000 });
        expect(page.url()).not.toContain('#login');
      }
    } finally {
      await browser.close();
    }
  });
});

describe('when the owner supplies a token', () => {
  const id = 'router-1';
  beforeAll(async () => {
    await fleet.enrol([id]);
    writeFileSync(fleet.at('own.key'), OWN_TOKEN, { mode: 0o600 });
  });

  it.each([
    ['SECAGG_TOKEN', OWN_TOKEN],
    ['SECAGG_TOKEN_FILE', fleet.at('own.key')],
  ])('accepts only the token of %s', async (name, value) => {
    const { url } = await fleet.startNode(id, { [name]: value });
    const tokens = [OWN_TOKEN, fleet.readNodeToken(id), undefined];
    const codes = await Promise.all(tokens.map((token) => readStatusCode(`${url}/v1/status`, token)));
    await fleet.stopNode(id);
    expect(codes).toEqual([200, 401, 401]);
  });
});

describe('when a command is repeated', () => {
  it('join retains the token after an interruption before the configuration', async () => {
    await fleet.enrol(['router-2']);
    const token = fleet.readNodeToken('router-2');
    rmSync(fleet.at('router-2', 'router-node.json'));
    await fleet.secagg(...(await fleet.invite('router-2')), '--json');
    expect(readNodeSettings(fleet.at('router-2'))).toMatchObject({ tokenFile: 'token.key' });
    expect(fleet.readNodeToken('router-2')).toBe(token);
  });

  it('join replaces a lost token, with a warning', async () => {
    rmSync(fleet.at('router-2', 'token.key'));
    const { warnings } = await fleet.secagg(...(await fleet.invite('router-2')), '--json');
    expect(String(warnings)).toContain('now requires the new token');
    expect(fleet.readNodeToken('router-2')).toMatch(/^[\da-f]{64}$/);
  });

  it('join adds no token to an existing member', async () => {
    await fleet.enrol(['router-3']);
    removeToken(fleet.at('router-3'));
    await fleet.secagg(...(await fleet.invite('router-3')), '--json');
    expect(readNodeSettings(fleet.at('router-3'))).not.toHaveProperty('tokenFile');
  });

  it('join warns once if a member without a token has lost its configuration', async () => {
    // The previous test has removed this member's token.
    const id = 'router-3';
    await fleet.startNode(id);
    await fleet.stopNode(id);
    for (const isWarned of [true, false]) {
      rmSync(fleet.at(id, 'router-node.json'));
      const { warnings } = await fleet.secagg(...(await fleet.invite(id)), '--json');
      expect(String(warnings).includes('now requires the token')).toBe(isWarned);
    }
  });

  it('neither start nor join adds a token to a standalone node', async () => {
    const directory = fleet.at('router-4');
    mkdirSync(directory);
    await setUpStandalone(directory, undefined, {});
    removeToken(directory);
    await setUpStandalone(directory, await freePort(), {});
    await fleet.enrol(['router-4']);
    expect(readNodeSettings(directory)).not.toHaveProperty('tokenFile');
  });
});

describe('secagg start on a terminal', () => {
  let terminal: Terminal;
  let link: string;
  beforeAll(async () => {
    terminal = new Terminal([process.execPath, CLI, 'start', '--port', String(await freePort())], { cwd: fleet.root });
    [link] = await terminal.waitFor(/http\S+#login=\S+(?= )/);
  });
  afterAll(() => terminal.close());

  it('rejects a client without the token', async () =>
    expect(await readStatusCode(`${new URL(link).origin}/v1/own-values`)).toBe(401));

  it('prints a link that logs in', async () => expect((await followLink(link)).status).toBe(204));

  it('prints the lines that read the token', async () =>
    expect(await evaluate(terminal.text, 'ROUTER_NODE_TOKEN')).toBe(findNodeToken(fleet.at('secagg-node'))));
});
