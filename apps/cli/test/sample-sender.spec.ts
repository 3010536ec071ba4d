/** Gives the same samples to `check-source --signals` and to the example that sends them, which has its own reader. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { listen } from '@secagg/test-support/ports';
import { savedSample } from '@secagg/test-support/saved-sample';
import * as fc from 'fast-check';
import { readSample } from '../src/source-check/signals/read-sample';

interface Signal {
  readonly reward_signals: object;
  /** The error code with which the test's server responds. */
  readonly rejection?: string;
}

const SENDER = join(__dirname, '../../../examples/send-sample.mjs');
const FROM = '2024-02-29T12:00:00.000Z';
const TO = '2024-03-01T12:00:00.000Z';
const directory = mkdtempSync(join(tmpdir(), 'secagg-sender-'));
const received: string[] = [];
const server = createServer((request, response) => {
  if (request.method !== 'PUT') response.end();
  else
    void json(request).then((body) => {
      const { rejection: code } = body as Signal;
      if (code) response.writeHead(400).end(JSON.stringify({ code }));
      else response.end(void received.push(getPair(body as Signal)));
    });
});
let port: string;

const getPair = (signal: Signal): string => Object.keys(signal.reward_signals)[0];

const createSignal = (timestamp: string, index: number): Signal & Record<string, unknown> => ({
  schema_version: 1,
  aggregation_round: index + 1,
  cluster_hash: 'a'.repeat(16),
  participant_count: 1,
  timestamp,
  reward_signals: { [`é}"NaN ${index}:t`]: { success_rate: 1, avg_latency: 1, total_samples: 1 } },
});

/** Generates every accepted form of a time at or near a limit of the period. */
const timestamps: fc.Arbitrary<string> = fc
  .tuple(
    fc.constantFrom(FROM, TO),
    fc.constantFrom(-60_000, -1000, -1, 0, 1, 1000, 60_000),
    fc.constantFrom('Z', '+00:00', '-00:00', '+01:00', '+05:45', '-09:30', '+14:00', '-23:59'),
    fc.constantFrom('T', ' '),
    fc.constantFrom<(time: string) => string>(
      (time) => time.slice(0, 16),
      (time) => time.slice(0, 19),
      (time) => time.slice(0, 23),
      (time) => time.replace('Z', '999999'),
    ),
    fc.constantFrom('', '[Europe/Paris]', '[Etc/GMT+1]', '[America/Port-au-Prince]', '[UTC+01:00]'),
  )
  .map(([limit, distanceMs, offset, separator, setPrecision, zone]) => {
    const local = new Date(Date.parse(limit) + distanceMs - Date.parse(`1970-01-01T00:00${offset}`));
    return setPrecision(local.toISOString()).replace('T', separator) + offset + zone;
  });

function saveFiles(contents: readonly (string | Buffer)[]): string[] {
  const paths = contents.map((_, index) => join(directory, `file-${index}`));
  paths.forEach((path, index) => writeFileSync(path, contents[index]));
  return paths;
}

function send(paths: readonly string[], input?: Buffer): Promise<{ status: unknown; err: string; pairs: string[] }> {
  const args = [SENDER, ...paths, '--from', FROM, '--to', TO, '--ports', port];
  return new Promise((resolve) => {
    execFile(process.execPath, args, (error, _, err) =>
      resolve({ status: error?.code ?? 0, err, pairs: received.splice(0).sort() }),
    ).stdin?.end(input);
  });
}

beforeAll(async () => {
  port = new URL(await listen(server)).port;
});
afterAll(() => {
  server.close();
  rmSync(directory, { recursive: true });
});

it('sends the period that the check reads, without retries', () => {
  const samples = fc
    .array(timestamps, { minLength: 20, maxLength: 20 })
    .map((times) => [FROM, TO, ...times].map(createSignal))
    .chain((signals) => savedSample([signals[0], ...signals]));
  const property = fc.property(samples, async (contents) => {
    const paths = saveFiles(contents);
    const sample = await readSample(paths);
    expect(sample.filter(({ signal }) => !signal)).toEqual([]);
    const period = sample.filter(({ atMs }) => atMs >= Date.parse(FROM) && atMs <= Date.parse(TO));
    const pairs = [...new Set(period.map(({ body }) => getPair(JSON.parse(body) as Signal)))].sort();
    expect(await send([paths[0], '-'], contents[1])).toEqual({ status: 0, err: '', pairs });
  });
  return fc.assert(property, { numRuns: 20, endOnFailure: true });
});

it.each<[string, unknown]>([
  ['timestamp', undefined],
  ['timestamp', Date.parse(FROM)],
  ['timestamp', [FROM]],
  ['timestamp', '2024-03-01T00:00:00'],
  ['timestamp', '2024-03-01T00:00:00+0100'],
  ['timestamp', '2024-03-01T00:00:00+24:00'],
  ['timestamp', '2024-02-30T00:00:00Z'],
  ['timestamp', '2024-02-29T24:00:00Z'],
  ['timestamp', '2024-02-29T23:59:60Z'],
  ['timestamp', `2024-03-01T00:00:00.${'0'.repeat(20)}Z`],
  ['period_start', 'yesterday'],
])('rejects the %s %j in both readers, and sends nothing', async (field, value) => {
  const paths = saveFiles([JSON.stringify([createSignal(FROM, 0), { ...createSignal(TO, 1), [field]: value }])]);
  expect((await readSample(paths)).filter(({ signal }) => !signal)).toHaveLength(1);
  const err: unknown = expect.stringContaining(`invalid ${field} in signal 2 of ${paths[0]}`);
  expect(await send(paths)).toEqual({ status: 1, err, pairs: [] });
});

it('rejects UTF-16 without a byte order mark, and sends nothing', async () => {
  const paths = saveFiles([Buffer.from(JSON.stringify(createSignal(FROM, 0)), 'utf16le')]);
  const err: unknown = expect.stringContaining(`${paths[0]} is not JSON in UTF-8`);
  expect(await send(paths)).toEqual({ status: 1, err, pairs: [] });
});

describe('if a node rejects a signal', () => {
  const valid = createSignal(TO, 1);
  const sendRejected = (rejection: string, ...others: Signal[]): ReturnType<typeof send> =>
    send(saveFiles([JSON.stringify([{ ...createSignal(FROM, 0), rejection }, ...others])]));

  it.each(['invalid', 'policy'])('reports the code %s, and sends the other signals', async (code) => {
    const err: unknown = expect.stringMatching(`rejected 1 of 2 signals.*${FROM}.*${code}`);
    expect(await sendRejected(code, valid)).toEqual({ status: 0, err, pairs: [getPair(valid)] });
  });

  it('fails if the node accepts no signal', async () => {
    expect(await sendRejected('invalid')).toMatchObject({ status: 1 });
  });

  it('stops if the signal is not the cause', async () => {
    expect(await sendRejected('internal', valid)).toMatchObject({ status: 1, pairs: [] });
  });
});
