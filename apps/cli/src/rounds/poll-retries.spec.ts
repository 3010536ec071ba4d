/** Tests the commands that wait for the coordinator, behind a proxy that rejects some polls. */
import { createServer, type ServerResponse } from 'node:http';
import { CoordinatorClient } from '@secagg/client';
import { type ClusterHash, type RoundConfig, type RoundNumber, SecaggError } from '@secagg/schema';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { listen } from '@secagg/test-support/ports';
import { followRound } from './follow-round';
import { PollRetries } from './poll-retries';
import { waitForRound } from './waiting';

const cluster = 'ab'.repeat(32) as ClusterHash;
const round = 7 as RoundNumber;
let warnings: string[];
const warn = (text: string): void => void warnings.push(text);

beforeEach(() => void (warnings = []));

describe('when a proxy rejects the first poll of each kind', () => {
  let rejected: Set<string>;
  const reject = (response: ServerResponse) => response.writeHead(502, { 'content-type': 'text/html' }).end();
  const server = createServer(({ url = '' }, response) => {
    const [path] = url.split('?');
    if (!rejected.has(path)) return void (rejected.add(path), reject(response));
    const status = { cluster, round, phase: 'published', contributions: 3 } as const;
    response.end(path.endsWith('/latest') ? JSON.stringify(status) : roundStatusMessage.encode(status));
  });
  let client: CoordinatorClient;
  beforeAll(async () => void (client = new CoordinatorClient({ url: await listen(server) })));
  beforeEach(() => void (rejected = new Set()));
  afterAll(async () => {
    await client.close();
    server.close();
  });

  it('continues the wait of --wait-s', async () => {
    expect(await waitForRound(client, cluster, undefined, 600, warn)).toMatchObject({ round, phase: 'published' });
    expect(warnings).toEqual(Array(2).fill(expect.stringContaining('status 502')));
  });

  it('continues the wait of --wait', async () => {
    const config = { cluster, round, round_time_ms: 0, deadline_ms: 30_000 } as RoundConfig;
    await followRound(client, config, { report: () => undefined, warn });
    expect(warnings).toEqual([expect.stringContaining('status 502')]);
  });
});

describe('a wait of 60 s', () => {
  let polls: PollRetries;
  beforeEach(() => {
    jest.useFakeTimers();
    polls = new PollRetries(60_000, warn);
  });
  afterEach(() => jest.useRealTimers());

  /** Returns the time of each attempt of a poll that always fails. */
  async function listAttempts(error: SecaggError): Promise<number[]> {
    const startMs = Date.now();
    const attempts: number[] = [];
    const failure = polls.send(() => (attempts.push(Date.now() - startMs), Promise.reject(error))).catch((e) => e);
    await jest.runAllTimersAsync();
    expect(await failure).toBe(error);
    return attempts;
  }

  it.each([
    ['an outage', { unreachable: true, network: 'ECONNREFUSED' }],
    ['Retry-After: 120', { foreign: true, status: 503, retryAfterMs: 120_000 }],
  ])('lasts until its end despite %s', async (_, details) => {
    const attempts = await listAttempts(new SecaggError('unavailable', 'down', details));
    expect(attempts[1]).toBeLessThanOrEqual(30_000);
    expect(attempts.at(-1)).toBeGreaterThanOrEqual(60_000);
    expect(attempts.at(-1)).toBeLessThanOrEqual(60_200);
    expect(warnings).toEqual(['waiting for the coordinator: down']);
  });

  it('honours a Retry-After that fits', async () => {
    const attempts = await listAttempts(new SecaggError('overloaded', 'busy', { retryAfterMs: 20_000 }));
    expect(attempts[1]).toBeGreaterThanOrEqual(20_000);
  });

  it.each([
    ['a rejection', new SecaggError('revoked', 'revoked', { status: 403 })],
    [
      'an untrusted certificate',
      new SecaggError('unavailable', 'x', { unreachable: true, network: 'CERT_HAS_EXPIRED' }),
    ],
    ['a wrong URL', new SecaggError('malformed', 'x', { foreign: true, status: 404 })],
  ])('ends immediately after %s', async (_, error) => {
    expect(await listAttempts(error)).toEqual([0]);
  });

  it("continues after a proxy's 404 if the coordinator has responded before", async () => {
    await polls.send(() => Promise.resolve());
    const attempts = await listAttempts(new SecaggError('malformed', 'x', { foreign: true, status: 404 }));
    expect(attempts.length).toBeGreaterThan(1);
  });
});
