import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { type AddressInfo } from 'node:net';
import { needsLinux } from '@secagg/test-support/platform';
import { SecaggError } from '@secagg/schema';
import { TakenNameError } from '../../src/joining/rejoin';
import { toJoinFailure } from '../../src/installer/node/join-failure';
import { DirectoryConflict } from '../../src/node/directory-conflict';
import { withCoordinator } from '../../src/requests/clients';
import { createCertificate } from './test-machine';

needsLinux(describe, 'systemd')('when TLS fails', () => {
  it('advises --ca for an unknown authority', async () => {
    const { cert, key } = createCertificate();
    const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const failure = await withCoordinator(url, {}, (client) => client.fleet())
      .catch(toJoinFailure)
      .finally(() => server.close());
    expect(failure).toEqual({
      cause: 'tls',
      message: expect.stringMatching(
        /^TLS failed: cannot reach the coordinator: .+; to trust a private CA, pass its root certificate to --ca$/,
      ),
    });
  });

  it.each([
    { network: 'CERT_HAS_EXPIRED', advice: 'renew it' },
    { network: 'DEPTH_ZERO_SELF_SIGNED_CERT', advice: "trust the proxy's CA", outboundProxy: true },
    { network: 'ERR_TLS_CERT_ALTNAME_INVALID' },
  ])("retains the client's message for %j", (details) => {
    const failure = toJoinFailure(new SecaggError('unavailable', 'the message', details));
    expect(failure).toEqual({ cause: 'tls', message: 'TLS failed: the message' });
  });
});

it.each([
  ['an occupied directory', new DirectoryConflict((remedy) => `it is occupied; ${remedy}`), /; move \/var\S+ away$/],
  ['a taken name', new TakenNameError('berlin'), /^berlin already .* move its directory to \/var.*revoke berlin/],
])('replaces the advice to pass --dir for %s', (_, error, expected) => {
  const { message } = toJoinFailure(error);
  expect(error.message).toContain('--dir');
  expect(message).toMatch(expected);
  expect(message).not.toContain('--dir');
});
