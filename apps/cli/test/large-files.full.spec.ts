/** Tests the limits on the files that commands read. The large files are sparse, so they need no disk space. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MAX_FILE_BYTES } from '@secagg/host/limited-read';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { needsPosix } from '@secagg/test-support/platform';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { json, secagg } from './support/secagg';

const MIB = 2 ** 20;
const root = mkdtempSync(join(tmpdir(), 'secagg-large-'));
const fleet = join(root, 'fleet');
let url: string;

function createFile(name: string, size: number): string {
  const path = join(root, name);
  writeFileSync(path, '', { mode: 0o600 });
  truncateSync(path, size);
  return path;
}

beforeAll(async () => {
  url = await claimUnreachableUrl();
  await json('fleet', 'init', 'acme', '--owners', 'one', '--models', 'a', '--coordinator', url, '--dir', fleet);
});
afterAll(() => rmSync(root, { recursive: true }));

needsPosix(describe, 'sparse files')('with a wrong, large file', () => {
  it.each([
    ['decision FILE --dir FLEET', 35, 1],
    ['evidence check FILE --dir FLEET', 64, 1],
    ['fleet sign FILE --dir FLEET', 128, 1],
    ['cluster apply FILE --dir FLEET', 128, 1],
    ['names URL --aliases FILE', 128, 1],
    ['priors verify FILE', 128, 1],
    ['join URL @FILE --dir NODE', 128, 1],
    ['status URL --token-file FILE', 128, 78],
  ])('%s states the size and the limit', async (line, limit, status) => {
    const path = createFile('large.bin', 600e6);
    const values: Record<string, string> = { FILE: path, FLEET: fleet, URL: url, NODE: join(root, 'node') };
    const result = await secagg(...line.split(' ').map((word) => word.replace(/[A-Z]+/, (name) => values[name])));
    expect(result.err).toContain(path);
    expect(result.err).toContain(`is too large: 600000000 bytes (limit: ${limit * MIB})`);
    expect(result.status).toBe(status);
  });

  it('audit names the file in its directory', async () => {
    mkdirSync(join(root, 'one'));
    const path = createFile('one/roster.cbor', MAX_FILE_BYTES + 1);
    expect((await secagg('audit', join(root, 'one'))).err).toContain(`${path} is too large`);
  });

  it('audit limits the total of its directory', async () => {
    const directory = join(root, 'many');
    mkdirSync(directory);
    for (let i = 0; i < 17; i++) createFile(`many/${i}`, MAX_FILE_BYTES);
    expect((await secagg('audit', directory)).err).toContain(`${directory} is too large: ${17 * MAX_FILE_BYTES} bytes`);
  });
});

describe('the files that commands write', () => {
  const measureFiles = (): Map<string, number> =>
    new Map(readdirSync(fleet).map((name) => [name, statSync(join(fleet, name)).size]));

  it('fit the limit after 100,000 invitations with the longest names', async () => {
    const invite = (...names: string[]) => secagg('routers', 'invite', ...names, '--dir', fleet);
    await invite('first');
    const before = measureFiles();
    await invite(...Array.from({ length: 10 }, (_, i) => String(i).repeat(64)));
    const growth = Math.max(...[...measureFiles()].map(([name, size]) => size - (before.get(name) ?? 0)));
    expect(growth).toBeGreaterThan(10 * 64);
    expect((growth / 10) * 100_000).toBeLessThan(MAX_FILE_BYTES);
  });

  it('fit the limit with the largest policy and roster in base64', () => {
    expect((fleetDocumentsMessage.maxBytes * 4) / 3).toBeLessThan(MAX_FILE_BYTES / 2);
  });
});
