/** Tests `secagg audit` on the latest round, as a scheduled job would run it. */
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { secagg } from '../../test/support/secagg';

it('uses different exit statuses for unfinished and invalid rounds', async () => {
  const cluster = 'ab'.repeat(16);
  const server = createServer(({ url = '' }, response) => {
    const problem = (status: number, code: string) =>
      response.writeHead(status, { 'content-type': 'application/problem+json' }).end(JSON.stringify({ code }));
    if (!url.endsWith('/rounds/latest')) return problem(url.includes('/outcome') ? 404 : 409, 'no_decision');
    const latest = { cluster, round: 7, phase: 'collecting', contributions: 0 };
    return response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(latest));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const key = join(mkdtempSync(join(tmpdir(), 'secagg-audit-')), 'authority.pub');
  writeFileSync(key, `${'ab'.repeat(32)}\n`);
  const where = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const audit = (...more: string[]) => secagg('audit', where, '--cluster', cluster, '--authority', key, ...more);
  const [latest, seventh] = [await audit(), await audit('--round', '7')];
  server.close();
  expect([latest.status, seventh.status]).toEqual([69, 1]);
  expect(latest.err).toContain('nothing to audit yet');
});
