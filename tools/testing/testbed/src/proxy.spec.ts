import { createServer, type Server } from 'node:http';
import { request } from 'undici';
import { listen } from '@secagg/test-support/ports';
import { forwardRequest, type ProxiedAnswer, TestProxy } from './proxy';

describe('TestProxy', () => {
  const seen: string[] = [];
  let proxy: TestProxy;
  let server: Server;
  let origin: string;
  let target: string | undefined;
  let change = (answer: ProxiedAnswer): ProxiedAnswer | undefined => answer;
  /** If false, the upstream server disconnects in the middle of its response. */
  let answersInFull = true;

  beforeAll(async () => {
    server = createServer((incoming, response) => {
      if (!answersInFull) {
        response.writeHead(200, { 'content-length': 10 });
        response.write('half', () => response.destroy());
        return;
      }
      const isEmpty = incoming.url === '/nothing';
      const reply = () =>
        response.writeHead(isEmpty ? 204 : 201, { 'x-kept': 'yes' }).end(isEmpty ? undefined : 'receipt');
      incoming.resume().on('end', reply);
    });
    origin = await listen(server);
    proxy = await TestProxy.start(async (proxied) => {
      seen.push(`${proxied.method} ${proxied.path} ${proxied.body.toString()}`);
      if (target === undefined) return undefined;
      const answer = await forwardRequest(proxied, target);
      seen.push(`${answer.status} ${answer.body.toString()}`);
      return change(answer);
    });
  });
  beforeEach(() => {
    seen.length = 0;
    answersInFull = true;
    target = origin;
  });
  afterAll(async () => {
    await proxy.stop();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  });

  const post = (path: string) => request(`${proxy.origin}${path}`, { method: 'POST', body: 'bytes' });

  it('forwards requests and responses', async () => {
    const reply = await post('/v1/x?y=1');
    expect([reply.statusCode, reply.headers['x-kept'], await reply.body.text()]).toEqual([201, 'yes', 'receipt']);
    expect((await post('/nothing')).statusCode).toBe(204);
    expect(seen).toEqual(['POST /v1/x?y=1 bytes', '201 receipt', 'POST /nothing bytes', '204 ']);
  });

  it('closes the connection if the upstream is down or disconnects', async () => {
    target = undefined;
    await expect(post('/away')).rejects.toThrow();
    target = origin;
    answersInFull = false;
    await expect(post('/half')).rejects.toThrow();
    expect(seen).toEqual(['POST /away bytes', 'POST /half bytes']);
  });

  it('drops or truncates a response on request', async () => {
    change = () => undefined;
    await expect(post('/lost')).rejects.toThrow();
    change = (answer) => ({ ...answer, isCut: true });
    await expect(post('/cut').then(({ body }) => body.text())).rejects.toThrow();
    expect(seen.filter((line) => line.startsWith('201'))).toHaveLength(2);
  });
});
