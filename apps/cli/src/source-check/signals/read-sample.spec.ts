import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { savedSample } from '@secagg/test-support/saved-sample';
import * as fc from 'fast-check';
import { CommandError } from '../../base/output';
import { readSample } from './read-sample';

const SIGNALS = [1, 2, 3].map((hour) => ({
  schema_version: 1,
  aggregation_round: hour,
  cluster_hash: 'a'.repeat(16),
  participant_count: 1,
  timestamp: `2026-01-01T0${hour}:00:00Z`,
  reward_signals: { 'é}"NaN:t': { success_rate: 1, avg_latency: 1, total_samples: hour } },
}));
const LINES = SIGNALS.map((signal) => JSON.stringify(signal));
const directory = mkdtempSync(join(tmpdir(), 'secagg-sample-'));
afterAll(() => rmSync(directory, { recursive: true }));

function read(...contents: (string | Buffer)[]) {
  const paths = contents.map((_, index) => join(directory, `file-${index}`));
  paths.forEach((path, index) => writeFileSync(path, contents[index]));
  return readSample(paths);
}

it('reads the same signals however the files were saved', () =>
  fc.assert(
    fc.property(savedSample(SIGNALS), async (files) => {
      expect((await read(...files)).map(({ signal }) => signal)).toEqual(SIGNALS);
    }),
  ));

it("reads Python's NaN in UTF-16", async () => {
  const line = LINES[0].replace('"total', '"quality_score":NaN,"total');
  const [{ signal }] = await read(Buffer.from(`\uFEFF${line}`, 'utf16le'));
  expect(signal).toEqual(SIGNALS[0]);
});

it('retains an invalid signal with its line and its requests', async () => {
  const sample = await read([LINES[0], '', LINES[2].replace('Z', '')].join('\n'));
  expect(sample).toContainEqual(expect.objectContaining({ position: 'line 3', requests: 3, signal: undefined }));
});

it('names the file of a signal if there are several', async () =>
  expect((await read(LINES[0], LINES[1]))[1].position).toMatch(/^line 1 of .*file-1$/));

it.each([
  [' \n', 'has no signals'],
  ['[]', 'has no signals'],
  [`${LINES[0]}\n${LINES[1].slice(0, 20)}`, 'ends in the middle of row 2, which starts in line 2'],
  [`${LINES[0].slice(0, 9)}\n${LINES[1]}`, 'cannot be read as JSON at line 1 (row 1)'],
  [`[${LINES.join()}`, 'ends in the middle of the array that starts in line 1'],
  [`2026-01-01 INFO ${LINES[0]}`, /JSON at line 1 .* or other text/],
  [`${LINES[0]}\n[2026-01-01 10:00] ${LINES[1]}`, /JSON at line 2 .* or other text/],
  [`[${'0,'.repeat(50_000)}0]`, 'limit: 50000'],
  [`[${LINES[0].slice(0, -1)},\n${LINES[1]}]`, 'cannot be read as JSON at line 2'],
  [Buffer.concat([Buffer.from('{}\n'), Buffer.from('{}', 'utf16le')]), 'not saved as UTF-8 (zero byte at line 2)'],
  [Buffer.from('fd377a585a00', 'hex'), 'compressed with xz'],
  [LINES[0].replace('samples":1', 'samples":{"toString":1}'), 'has no valid signal'],
  [LINES.join(',\n'), /JSON at line 1 .* trailing commas/],
  [`${LINES[0]}\n{"a":}`, 'cannot be read as JSON at line 2'],
  [gzipSync(LINES[0]).subarray(0, 40), 'damaged gzip'],
  [Buffer.from(LINES[0], 'latin1'), 'not saved as UTF-8'],
  [LINES[0].replace('Z', ''), 'line 1: signal timestamp: has no time zone'],
  [`[${'{},'.repeat(50_000)}{}]`, 'limit: 50000'],
])('names the cause of error %#', (content, message) => expect(read(content)).rejects.toThrow(message));

it('names a directory as the cause', () => expect(readSample([directory])).rejects.toThrow('is a directory'));

it('limits the signals of all files together', () =>
  expect(read('{}', `[${'{},'.repeat(49_999)}{}]`)).rejects.toThrow('file-1 has too many signals'));

it('limits the size of all files after decompression', () =>
  expect(read(LINES[0], gzipSync(Buffer.alloc(50e6, ' ')))).rejects.toThrow('file-1 is too large'));

it('fails only with a message for the user', () => {
  const bytes = fc.uint8Array().map((array) => Buffer.from(array));
  const contents = fc.oneof(fc.string(), fc.json(), bytes);
  return fc.assert(fc.property(contents, (content) => expect(read(content)).rejects.toThrow(CommandError)));
});
