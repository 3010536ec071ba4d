/** Provides a real node, with a token and the privacy unit `router`, for examples that call a node over HTTP. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateIdentityKey } from '@secagg/crypto';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';

/** Starts the node before the tests of the calling block. Its coordinator is unavailable, so it runs no rounds. */
export function useStandaloneNode(): { url: string; readonly token: string } {
  const node = { url: '', token: randomBytes(16).toString('hex') };
  const coordinator = createServer((_, response) => response.writeHead(503).end());
  let directory: string;
  let service: ServiceProcess | undefined;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-node-'));
    const write = (name: string, content: string | Buffer): string => {
      writeFileSync(join(directory, name), content, { mode: 0o600 });
      return name;
    };
    await once(coordinator.listen(0, '127.0.0.1'), 'listening');
    const authorityKey = Buffer.from(generateIdentityKey(randomBytes).publicKey).toString('hex');
    const environment = {
      SECAGG_ID: 'router-0',
      SECAGG_CLUSTER: randomBytes(32).toString('hex'),
      SECAGG_COORDINATOR_URL: `http://127.0.0.1:${(coordinator.address() as AddressInfo).port}`,
      SECAGG_PORT: '0',
      SECAGG_DATA_DIR: 'data',
      SECAGG_IDENTITY_KEY_FILE: write('identity.key', randomBytes(32).toString('hex')),
      SECAGG_AUTHORITY_KEY_FILE: write('authority.pub', `${authorityKey}\n`),
      SECAGG_STORE_KEY_FILE: write('store.key', randomBytes(32).toString('hex')),
      SECAGG_TOKEN_FILE: write('token', node.token),
    };
    service = new ServiceProcess({
      name: 'node',
      script: findShippedProgram('router-node'),
      cwd: directory,
      environment,
    });
    node.url = await service.url;
  });

  afterAll(async () => {
    await service?.kill();
    coordinator.close();
    rmSync(directory, { recursive: true, force: true });
  });
  return node;
}
