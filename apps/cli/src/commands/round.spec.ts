import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterHash, type RoundNumber } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { listen, getPort } from '@secagg/test-support/ports';
import { json, secagg } from '../../test/support/secagg';

describe('round start', () => {
  it("signs the --force flag and reports the coordinator's rejection", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
    const inFolder = ['--dir', join(folder, 'fleet')];
    const { cluster } = (await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...inFolder)) as {
      cluster: string;
    };
    await json('fleet', 'issue', 'alice', '--roles', 'operator', ...inFolder);
    const asked: unknown[] = [];
    const server = createServer((request, response) => {
      const parts: Buffer[] = [];
      request.on('data', (part: Buffer) => parts.push(part));
      request.on('end', () => {
        const { body } = signedMessage.decode(new Uint8Array(Buffer.concat(parts)));
        asked.push(operatorRequestMessage.decode(body));
        response
          .writeHead(409, { 'content-type': 'application/problem+json' })
          .end(
            JSON.stringify({ type: 'urn:secagg:problem:round_open', code: 'round_open', detail: 'round 7 is open' }),
          );
      });
    });
    await listen(server);
    const start = (...options: string[]) =>
      secagg(
        'round',
        'start',
        `http://127.0.0.1:${getPort(server)}`,
        '--cluster',
        cluster,
        '--operator',
        join(folder, 'fleet/parties/alice'),
        ...options,
      );
    try {
      expect(await start()).toMatchObject({ status: 1, err: 'secagg: round_open: round 7 is open' });
      await start('--force');
    } finally {
      await new Promise((closed) => server.close(closed));
      rmSync(folder, { recursive: true });
    }
    expect(asked[0]).not.toHaveProperty('force');
    expect(asked[1]).toMatchObject({ action: 'start-round', cluster, force: true });
  });
});

it('puts the login request in the URL fragment and omits passwords', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
  const dir = ['--dir', join(folder, 'fleet')];
  await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...dir);
  await json('fleet', 'issue', 'alice', '--roles', 'operator', ...dir);
  const operator = join(folder, 'fleet/parties/alice');
  const url = 'https://gate:secret@x.example/fleet/';
  const { link } = (await json('login', 'link', url, '--operator', operator)) as { link: string };
  rmSync(folder, { recursive: true });
  const [page, signed] = link.split('#login=');
  expect(page).toBe('https://x.example/fleet/dashboard/');
  const { body } = signedMessage.decode(new Uint8Array(Buffer.from(signed, 'base64url')));
  expect(operatorRequestMessage.decode(body)).toMatchObject({ action: 'log-in', operator: 'alice', fleet: 'acme' });
});

const DETAILS = {
  cluster: 'ab'.repeat(32),
  round: 7,
  phase: 'published',
  finished_at: null,
  contributions: 3,
  has_progress: false,
  advice: null,
  result: null,
  participation: null,
  has_transcript: true,
};

describe('round status', () => {
  it("reports the next round's schedule only for the latest round", async () => {
    const cluster = 'ab'.repeat(32) as ClusterHash;
    const put_off = { reason: 'all_withheld', detail: 'the last round had nothing', intervals: 1 };
    const server = createServer((request, response) => {
      if (request.url?.endsWith('/rounds/latest'))
        response
          .writeHead(200, { 'content-type': 'application/json' })
          .end(JSON.stringify({ cluster, round: 7, phase: 'published', next: { at_ms: 0, put_off } }));
      else if (request.url?.endsWith('/details')) response.end(JSON.stringify(DETAILS));
      else
        response
          .writeHead(200, { 'content-type': 'application/cbor' })
          .end(roundStatusMessage.encode({ cluster, round: 7 as RoundNumber, phase: 'published', contributions: 3 }));
    });
    await listen(server);
    const status = (...options: string[]) =>
      json('round', 'status', `http://127.0.0.1:${getPort(server)}`, '--cluster', cluster, ...options);
    try {
      const about = { cluster, round: 7, phase: 'published', contributions: 3, details: DETAILS };
      expect(await status()).toEqual({ ...about, next: { at: '1970-01-01T00:00:00.000Z', put_off } });
      expect(await status('--round', '7')).toEqual(about);
    } finally {
      await new Promise((closed) => server.close(closed));
    }
  });
});

describe('with --wait-s and a round that has not started', () => {
  const cluster = 'ab'.repeat(32) as ClusterHash;
  /** The latest round at each poll. The last number repeats. */
  let latest: number[];
  const server = createServer(({ url = '' }, response) => {
    const round = Number(/rounds\/(\d+)/.exec(url)?.[1]) as RoundNumber;
    if (url.endsWith('/rounds/latest')) {
      if (latest.length > 1) latest.shift();
      response.end(JSON.stringify({ cluster, round: latest[0], phase: 'published' }));
    } else if (url.endsWith('/details')) {
      response.end(JSON.stringify(DETAILS));
    } else if (round === latest[0]) {
      response.end(roundStatusMessage.encode({ cluster, round, phase: 'published', contributions: 3 }));
    } else {
      const problem = { code: 'no_round', detail: `cluster has no round ${round}` };
      response.writeHead(404, { 'content-type': 'application/problem+json' }).end(JSON.stringify(problem));
    }
  });
  const directory = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
  let url: string;
  beforeAll(async () => {
    url = await listen(server);
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--dir', directory);
  });
  afterAll(() => {
    server.close();
    rmSync(directory, { recursive: true });
  });
  const wait = (command: string, seconds: string, ...options: string[]) =>
    secagg('round', command, url, '--cluster', cluster, '--round', '8', '--wait-s', seconds, ...options);

  it('returns the round once it has finished', async () => {
    latest = [7, 7, 8];
    expect(JSON.parse((await wait('status', '600')).out)).toMatchObject({ round: 8, phase: 'published' });
  });

  it('fails only when the time is up', async () => {
    latest = [7];
    const startMs = performance.now();
    const { status, err } = await wait('result', '1', '--authority', join(directory, 'authority.pub'));
    expect([status, err]).toEqual([1, 'secagg: no_round: round 8 has not started after 1 s']);
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(1000);
  });

  it('does not wait for a number that the coordinator has skipped', async () => {
    latest = [9];
    expect((await wait('status', '600')).err).toContain('has no round 8');
  });
});
