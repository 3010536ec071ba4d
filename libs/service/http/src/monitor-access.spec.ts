import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type MonitorSettings } from '@secagg/host/monitor/monitor-token';
import { pino } from 'pino';
import { limitsSchema } from './limits';
import { getMetrics } from './probes';
import { type HttpServers, httpServers } from './servers';

const TOKEN = 'the-first-monitor-token';
const ignore = (): void => undefined;
const messageRefused = jest.fn();
const record = jest.fn();

let directory: string;
let servers: HttpServers;
let logged: string;

async function stop(): Promise<void> {
  await servers.api.stop?.();
  await servers.monitors?.stop?.();
}

beforeEach(() => {
  jest.clearAllMocks();
  directory = mkdtempSync(join(tmpdir(), 'secagg-monitor-'));
  logged = '';
});
afterEach(async () => {
  await stop();
  rmSync(directory, { recursive: true });
});

async function start(settings: MonitorSettings): Promise<void> {
  const host = '127.0.0.1';
  const config = {
    host,
    port: 0,
    monitorHost: host,
    monitorPort: 0,
    allowedHosts: [],
    limits: limitsSchema().parse({}),
  };
  servers = httpServers(
    [getMetrics({ contentType: 'text/plain', exposition: async () => 'requests 7' }, ignore)],
    { ...config, ...settings },
    {
      service: 'parent',
      closing: new AbortController(),
      graceMs: 0,
      log: pino({}, { write: (line: string) => void (logged += line) }),
      metrics: { messageRefused, operationsKnown: ignore, requestAnswered: ignore },
      rejectedScrapes: { record },
      largestBodyBytes: 0,
    },
  );
  await servers.api.start?.();
  await servers.monitors?.start?.();
}

/** Returns the distinct responses of the two ports. */
async function scrape(token?: string): Promise<string[]> {
  const headers = token === undefined ? undefined : { authorization: `Bearer ${token}` };
  const responses = new Set<string>();
  for (const server of [servers.api, servers.monitors]) {
    const { port } = server?.address() as { port: number };
    const response = await fetch(`http://127.0.0.1:${port}/metrics`, { headers });
    responses.add(`${response.status} ${await response.text()}`);
  }
  return [...responses];
}

const ACCEPTED = ['200 requests 7'];
const rejectWith = (text: string): unknown[] => [expect.stringMatching(new RegExp(`^401 .*${text}`))];

describe('with monitorTokenFile', () => {
  const locate = (): string => join(directory, 'own.key');
  beforeEach(() => {
    writeFileSync(locate(), `${TOKEN}\n`, { mode: 0o600 });
    return start({ monitorTokenFile: locate(), dataDir: directory });
  });

  it.each([undefined, 'another-monitor-token'])('rejects a local client with the token %s', async (token) => {
    const responses = await scrape(token);
    expect(responses).toEqual(rejectWith('SECAGG_MONITOR_TOKEN_FILE.*credentials_file'));
    expect(responses[0]).not.toContain('own.key');
  });

  it('notes a rejected scrape, instead of counting a failure', async () => {
    await scrape();
    expect(record).toHaveBeenCalledTimes(2);
    expect(messageRefused).not.toHaveBeenCalled();
  });

  it('accepts only the new token after a rotation', async () => {
    expect(await scrape(TOKEN)).toEqual(ACCEPTED);
    writeFileSync(locate(), 'the-second-monitor-token');
    expect(await scrape(TOKEN)).toEqual(rejectWith('monitor token'));
    expect(await scrape('the-second-monitor-token')).toEqual(ACCEPTED);
  });

  it('rejects the token, and warns once, if the file is missing', async () => {
    rmSync(locate());
    expect(await scrape(TOKEN)).toEqual(rejectWith('monitor token'));
    expect(logged.match(/until the file is fixed/g)).toHaveLength(1);
  });
});

describe('without monitorTokenFile', () => {
  it('generates a private token in the data directory, and retains it', async () => {
    const dataDir = join(directory, 'data');
    await start({ dataDir });
    const file = join(dataDir, 'monitor.key');
    const token = readFileSync(file, 'utf8').trim();
    expect(statSync(file).mode & 0o777).toBe(process.platform === 'win32' ? 0o666 : 0o600);
    await stop();
    await start({ dataDir });
    expect(await scrape(token)).toEqual(ACCEPTED);
    expect(await scrape()).toEqual(rejectWith("monitor.key in the service's data directory"));
  });

  it('rejects every request if there is no data directory', async () => {
    await start({});
    for (const token of [undefined, TOKEN])
      expect(await scrape(token)).toEqual(rejectWith('has none.*SECAGG_MONITOR_TOKEN_FILE.*restart'));
  });

  it('starts with a warning if it cannot write the token', async () => {
    writeFileSync(join(directory, 'file'), '');
    await start({ dataDir: join(directory, 'file', 'data') });
    expect(logged).toContain('cannot generate the monitor token');
    expect(await scrape(TOKEN)).toEqual(rejectWith('monitor token'));
  });
});
