import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { json, secagg } from '../../test/support/secagg';
import { STANDALONE_DIRECTORY, writeNodeSettings } from '../node/node-directory';

const readSource = (path: string) => readFileSync(join(__dirname, '../../../..', path), 'utf8');
const hook = readSource('deploy/litellm/secagg_router.py');

describe('secagg litellm init', () => {
  let directory: string;
  let path: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-litellm-'));
    path = join(directory, 'secagg_router.py');
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  it('writes the hook and prints the settings', async () => {
    const { status, out } = await secagg('litellm', 'init', directory);
    expect(status).toBe(0);
    expect(readFileSync(path, 'utf8')).toBe(hook);
    const [, documented] = /```yaml\n([^`]+)```/.exec(readSource('deploy/litellm/README.md')) ?? [];
    expect(parse(out.split('\n\n')[1])).toEqual(parse(documented));
  });

  describe('next to a node', () => {
    const home = process.cwd();
    const member = { id: 'berlin', cluster: 'ab'.repeat(16), dataDir: 'data', port: 8512 };
    beforeEach(() => process.chdir(directory));
    afterEach(() => process.chdir(home));

    it('connects a joined node without rerouting', async () => {
      writeNodeSettings('berlin', member);
      const { out } = await secagg('litellm', 'init');
      expect(parse(out.split('\n\n')[1])).toEqual({ litellm_settings: { callbacks: [expect.any(String)] } });
      expect(out).toMatch(/ROUTER_NODE_URL\W+http:\/\/127\.0\.0\.1:8512/);
      expect(out).not.toMatch(/secagg start|best/);
    });

    it('sets up routing for a standalone node', async () => {
      writeNodeSettings(STANDALONE_DIRECTORY, { standalone: true, dataDir: 'data' });
      expect((await secagg('litellm', 'init')).out).toContain('model_group_alias');
    });

    it('mentions gateway.txt if it cannot identify the node', async () => {
      writeNodeSettings('berlin', member);
      writeNodeSettings('lagos', { ...member, id: 'lagos' });
      expect(await secagg('litellm', 'init')).toMatchObject({ status: 0, out: expect.stringContaining('gateway.txt') });
    });
  });

  it("follows a member's variables in any directory", async () => {
    const environment = jest.replaceProperty(process, 'env', { ...process.env, ROUTER_NODE_URL: 'http://node:8512' });
    const { out } = await secagg('litellm', 'init', directory).finally(() => environment.restore());
    expect(out).toContain('http://node:8512');
    expect(out).not.toMatch(/8500|token\.key|secagg start|best/);
  });

  it('succeeds if the hook is already up to date', async () => {
    writeFileSync(path, hook);
    expect(await json('litellm', 'init', directory, '--json')).toMatchObject({ path, written: false });
  });

  it('replaces a different file only with --force', async () => {
    writeFileSync(path, '# edited\n');
    const { status, err } = await secagg('litellm', 'init', directory);
    expect([status, readFileSync(path, 'utf8')]).toEqual([1, '# edited\n']);
    expect(err).toContain('--force');
    expect(await json('litellm', 'init', directory, '--force', '--json')).toMatchObject({ written: true });
    expect(readFileSync(path, 'utf8')).toBe(hook);
  });

  it.each(['config.yaml', 'missing'])('rejects %s as the directory', async (name) => {
    writeFileSync(join(directory, 'config.yaml'), '');
    const { status, err } = await secagg('litellm', 'init', join(directory, name));
    expect(status).toBe(1);
    expect(err).toContain('is not a directory');
  });
});
