/** Tests how the coordinator's site fits the kernel, nginx's version and its other sites. */
import { rmSync } from 'node:fs';
import { needsLinux } from '@secagg/test-support/platform';
import * as fc from 'fast-check';
import { listServers, splitDump } from '../../src/installer/coordinator/nginx-servers';
import { createCertificate, readReleased, SITE, TestMachine } from './test-machine';

const SHOP = '/etc/nginx/sites-enabled/shop';

needsLinux(describe, 'systemd')("the coordinator's site", () => {
  let options: ReturnType<typeof createCertificate> & { start: false };
  let machine: TestMachine;
  const install = () => machine.install('coordinator', [], options);
  const listProtocols = () => machine.nginx.served.site?.match(/(?<=^ *)(listen|http2) .*(?=;)/gm);
  beforeAll(() => void (options = { ...createCertificate(), start: false }));
  beforeEach(() => void (machine = new TestMachine()));

  it.each([
    ['1.9.5', ['listen 443 ssl http2', 'listen [::]:443 ssl http2']],
    ['1.25.0', ['listen 443 ssl http2', 'listen [::]:443 ssl http2']],
    ['1.25.1', ['listen 443 ssl', 'listen [::]:443 ssl', 'http2 on']],
  ])('enables HTTP/2 in the syntax of nginx %s', async (version, lines) => {
    machine.nginx.version = version;
    await install();
    expect(listProtocols()).toEqual(lines);
  });

  it.each([
    ['lacks', () => rmSync(machine.at('/proc/net/if_inet6'))],
    ['has disabled', () => machine.write('/proc/net/if_inet6', '')],
  ])('omits IPv6 if the kernel %s it', async (_, change) => {
    change();
    await install();
    expect(listProtocols()).toEqual(['listen 443 ssl http2']);
  });

  it.each([
    ['listen 443 ssl; server_name _;', `add default_server to the first "listen 443" in ${SHOP}`],
    ['listen *:443 ssl; # default_server\n', 'add default_server'],
    ['listen 443 ssl default_server; listen [::]:443 ssl;', 'add default_server to the first "listen [::]:443"'],
    ['listen 443 ssl default_server; server_name shop.test Fleet.test;', 'also serves fleet.test'],
    ['listen 443 default_server;', 'without the parameter ssl'],
    ['listen [::]:443 ssl default_server ipv6only=off;', 'ipv6only=off'],
  ])('is rejected next to %j', async (lines, text) => {
    machine.write(SHOP, `server { ${lines} }`);
    await machine.expectRejected(text, 'coordinator', [], options);
  });

  it.each([
    [SHOP, 'listen 443 ssl default_server;', ['listen 443 ssl']],
    ['/etc/nginx/conf.d/a.conf', 'listen 443 ssl; listen [::]:443 ssl;', ['listen 443 ssl', 'listen [::]:443 ssl']],
    [
      SHOP,
      'listen 80; listen 8443 ssl; server_name fleet.test;',
      ['listen 443 ssl http2', 'listen [::]:443 ssl http2'],
    ],
  ])('adds no protocol to %s with %j', async (path, lines, expected) => {
    machine.write(path, `server { ${lines} }`);
    expect((await install()).warnings).toBeUndefined();
    expect(listProtocols()).toEqual(expected);
  });

  it('warns if another site has an address to itself', async () => {
    machine.write(SHOP, 'server { listen 192.0.2.1:443 ssl; }');
    expect((await install()).warnings).toEqual([expect.stringContaining('add "listen 192.0.2.1:443 ssl;"')]);
  });

  describe('of 0.16.0', () => {
    beforeEach(() =>
      machine.write(SITE, readReleased('0.16.0', 'secagg.conf').replaceAll('secagg.example', 'fleet.test')),
    );

    it('is still renewed if it has displaced another site', async () => {
      machine.write(SHOP, 'server { listen 443 ssl; }');
      expect((await install()).warnings).toEqual([expect.stringContaining('add default_server')]);
      expect(listProtocols()).toEqual(['listen 443 ssl http2', 'listen [::]:443 ssl http2']);
    });

    it('follows an upgrade of nginx', async () => {
      machine.nginx.version = '1.26.3';
      await machine.install('coordinator', [], { start: false });
      expect(listProtocols()).toEqual(['listen 443 ssl', 'listen [::]:443 ssl', 'http2 on']);
    });
  });
});

describe("nginx's configuration", () => {
  const parse = (files: Record<string, string>) =>
    listServers(
      splitDump(
        Object.entries(files)
          .map(([path, text]) => `# configuration file ${path}:\n${text}\n`)
          .join(''),
      ),
    );

  it('lists servers in the order of their inclusion', () => {
    const servers = parse({
      '/n/nginx.conf': 'http { include sites/*; server { include /n/tls; } } stream { server { listen [::1]:3; } }',
      '/n/sites/b': 'upstream u { server 127.0.0.1:8400; } server { listen 0.0.0.0:2 ssl; }',
      '/n/sites/a': 'server { location / { } listen localhost; }',
      '/n/tls': 'listen 443;',
    });
    expect(servers.map(({ context, listeners: [{ address, port, file }] }) => [context, address, port, file])).toEqual([
      ['http', 'localhost', 80, '/n/sites/a'],
      ['http', '*', 2, '/n/sites/b'],
      ['http', '*', 443, '/n/tls'],
      ['stream', '[::1]', 3, '/n/nginx.conf'],
    ]);
  });

  it('ignores the text of comments and strings', async () => {
    const text = fc
      .array(fc.constantFrom('listen 1;', '}', '{', '#', ' ', "'", '\\"', 'server {'))
      .map((parts) => parts.join(''));
    await fc.assert(
      fc.property(text, text, (comment, quoted) => {
        const main = `http { server { #${comment}\n return 200 "${quoted}"; set $a \${b}#c; listen "443"; } }`;
        expect(parse({ '/nginx.conf': main }).map(({ listeners }) => listeners.map(({ port }) => port))).toEqual([
          [443],
        ]);
      }),
    );
  });
});
