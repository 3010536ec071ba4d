// Sends one period of a router's saved signals to each node of a local fleet.
// Usage: node send-sample.mjs FILE... --from TIME --to TIME --ports PORT,PORT,...
// `secagg check-source --signals FILE...` validates the files, and prints this command with its arguments.
// Never send a sample to a production node, because its requests would count twice.
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, TextDecoder } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { JSONParser } from '@streamparser/json';
import { createHeaders } from './trial-token.mjs';

const STARTUP_WAIT_S = 120;
const BYTE_ORDER_MARKS = { fffe: 'utf-16le', feff: 'utf-16be' };
/** A node accepts RFC 3339, and the forms of Python's `str(datetime)` and Java's `ZonedDateTime`. */
const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(Z|[+-]\d\d:\d\d)(?:\[[\w/+:-]+\])?$/;
const MAX_TIME_LENGTH = 40;
/** These errors concern a single signal, which the check's prediction also omits. */
const SIGNAL_ERROR = /"code":"(invalid|malformed|policy|too_large)"/;

const nameFile = (file) => (file === '-' ? 'standard input' : file);

/** Reads JSON Lines, arrays or joined files, with or without gzip. The name `-` selects standard input. */
async function readSignals(file) {
  const stored = await buffer(file === '-' ? process.stdin : createReadStream(file));
  const bytes = stored[0] === 0x1f ? gunzipSync(stored) : stored;
  const encoding = BYTE_ORDER_MARKS[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  const values = [];
  const parser = new JSONParser({ paths: ['$'], separator: '' });
  parser.onValue = ({ value }) => values.push(value);
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes).replaceAll('\uFEFF', '');
    // Python writes NaN and Infinity without quotes, which is not valid JSON.
    parser.write(text.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|NaN|-?Infinity/g, (word, string) => string ?? `"${word}"`));
    parser.end();
  } catch {
    throw new Error(`${nameFile(file)} is not JSON in UTF-8; save it as UTF-8, and run secagg check-source again`);
  }
  // A node rejects any other value, such as the null that jq prints for a missing field.
  return values.flat().filter((value) => typeof value === 'object' && value !== null);
}

/** Returns a time in milliseconds, and throws if a node would reject it. */
function parseTime(value, name) {
  const match = typeof value === 'string' && TIME.exec(value);
  if (match) {
    const [, date, minute, seconds = ':00', offset] = match;
    const time = `${date}T${minute}${seconds}${offset}`;
    const timeMs = Date.parse(time);
    // Date.parse would move 30 February or 24:00 to a later day.
    const exists = new Date(`${date}T${minute}Z`).toJSON()?.startsWith(date);
    if (exists && time.length <= MAX_TIME_LENGTH && !Number.isNaN(timeMs)) return timeMs;
  }
  throw new Error(
    `invalid ${name}: expected a time such as 2026-01-31T12:00:00+01:00, got ${JSON.stringify(value)}; correct or remove that signal`,
  );
}

/** Returns the signals between two times, including both, and without retries. */
async function readPeriod(files, from, to) {
  const signals = new Map();
  for (const file of files)
    for (const [index, signal] of (await readSignals(file)).entries()) {
      const position = `signal ${index + 1} of ${nameFile(file)}`;
      const timeMs = parseTime(signal.timestamp, `timestamp in ${position}`);
      parseTime(signal.period_start ?? signal.timestamp, `period_start in ${position}`);
      if (timeMs >= Date.parse(from) && timeMs <= Date.parse(to)) signals.set(JSON.stringify(signal), signal);
    }
  if (signals.size === 0) throw new Error(`the sample has no signal from ${from} to ${to}`);
  return [...signals.values()];
}

async function waitUntilReady(url) {
  for (let attempt = 0; ; attempt++) {
    const response = await fetch(`${url}/readyz`).catch(() => undefined);
    await response?.arrayBuffer();
    if (response?.ok) return;
    if (attempt === STARTUP_WAIT_S) throw new Error(`${url} is not ready; start the local fleet first`);
    if (attempt === 0) console.error(`waiting up to ${STARTUP_WAIT_S} s for ${url} to start`);
    await sleep(1000);
  }
}

/**
 * Gives each signal a new time and number, so that you can send the same period again for another round.
 * Returns the number of signals that the node accepted.
 */
async function sendSignals(url, signals) {
  const headers = await createHeaders(url);
  const rejections = [];
  let endMs = 0;
  for (const signal of signals) {
    endMs = Math.max(Date.now(), endMs + 1);
    const body = JSON.stringify({
      ...signal,
      aggregation_round: endMs,
      timestamp: new Date(endMs).toISOString(),
      period_start: signal.period_start && new Date(endMs - 1).toISOString(),
    });
    const response = await fetch(`${url}/v1/signal`, { method: 'PUT', headers, body, redirect: 'manual' });
    const reply = await response.text();
    if (response.ok) continue;
    const rejection = `the signal of ${signal.timestamp}: ${reply}`;
    if (!SIGNAL_ERROR.test(reply)) throw new Error(`${url} rejected ${rejection}`);
    rejections.push(rejection);
  }
  const summary = `${url} rejected ${rejections.length} of ${signals.length} signals, starting with ${rejections[0]}`;
  if (rejections.length === signals.length) throw new Error(summary);
  if (rejections.length > 0) console.error(`warning: ${summary}`);
  return signals.length - rejections.length;
}

try {
  const { values, positionals: files } = parseArgs({
    options: { from: { type: 'string' }, to: { type: 'string' }, ports: { type: 'string' } },
    allowPositionals: true,
  });
  if (files.length === 0 || !values.from || !values.to || !values.ports)
    throw new Error('expected files, --from, --to and --ports; secagg check-source --signals FILE prints them');
  const signals = await readPeriod(files, values.from, values.to);
  const urls = values.ports.split(',').map((port) => `http://127.0.0.1:${Number(port)}`);
  for (const url of urls) await waitUntilReady(url);
  for (const url of urls) {
    const accepted = await sendSignals(url, signals);
    console.log(`${url} accepted ${accepted} ${accepted === 1 ? 'signal' : 'signals'}`);
  }
} catch (error) {
  console.error(`cannot send the sample: ${error.cause?.message ?? error.message}`);
  process.exitCode = 1;
}
